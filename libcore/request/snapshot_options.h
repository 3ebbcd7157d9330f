/* snapshot_options.h: the ids of the options of esdb-snapshot. */
#ifndef ES_REQUEST_SNAPSHOT_OPTIONS_H
#define ES_REQUEST_SNAPSHOT_OPTIONS_H

#include "libcore/request/tools.h"

enum { OPT_VERSION_N = 256, OPT_RAW, OPT_AT, OPT_UPTO, OPT_JSON, OPT_KEEP, OPT_HISTORY, OPT_END };

#endif
