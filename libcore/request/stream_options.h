/* stream_options.h: the ids of the options of esdb-stream. */
#ifndef ES_REQUEST_STREAM_OPTIONS_H
#define ES_REQUEST_STREAM_OPTIONS_H

#include "libcore/request/tools.h"

enum {
    OPT_JSON = 256,
    OPT_SYSTEM,
    OPT_LITERAL,
    OPT_REGEX,
    OPT_COUNT,
    OPT_EXIT_STATUS,
    OPT_AT,
    OPT_HARD,
    OPT_CONFIRM,
    OPT_MAX_AGE,
    OPT_MAX_COUNT,
    OPT_UPDATE,
    OPT_LINK,
    OPT_BEFORE
};

#endif
