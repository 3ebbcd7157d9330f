/* trace_options.h: the ids of the options of esdb-trace. */
#ifndef ES_REQUEST_TRACE_OPTIONS_H
#define ES_REQUEST_TRACE_OPTIONS_H

#include "libcore/request/tools.h"

enum { OPT_ALL = 256, OPT_BY, OPT_MAX, OPT_JSON, OPT_SYSTEM, OPT_EXIT_STATUS };

#endif
