/* stat_options.h: the ids of the options of esdb-stat. */
#ifndef ES_REQUEST_STAT_OPTIONS_H
#define ES_REQUEST_STAT_OPTIONS_H

#include "libcore/request/tools.h"

enum { OPT_JSON = 256, OPT_WATCH, OPT_PROMETHEUS, OPT_MEMORY };

#endif
