/* sub_options.h: the ids of the options of esdb-sub. */
#ifndef ES_REQUEST_SUB_OPTIONS_H
#define ES_REQUEST_SUB_OPTIONS_H

#include "libcore/request/tools.h"

enum { OPT_JSON = 256, OPT_FORCE, OPT_ALL_PARKED, OPT_NAGIOS, OPT_MAX, OPT_WARN, OPT_EXIT_STATUS, OPT_FROM, OPT_GROUP };

#endif
