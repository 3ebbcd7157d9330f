/* append_options.h: the ids of the options of esdb-append. */
#ifndef ES_REQUEST_APPEND_OPTIONS_H
#define ES_REQUEST_APPEND_OPTIONS_H

#include "libcore/request/tools.h"

enum {
    OPT_LINES = 256,
    OPT_RAW,
    OPT_CONTENT_TYPE,
    OPT_IGNORE_UNKNOWN,
    OPT_PRESERVE,
    OPT_SYSTEM,
    OPT_ATOMIC,
    OPT_IDEMPOTENT,
    OPT_SOURCE,
    OPT_RESUME,
    OPT_CREATE,
    OPT_BATCH,
    OPT_LINGER,
    OPT_ON_ERROR,
    OPT_TIMEOUT,
    OPT_CSV,
    OPT_TSV,
    OPT_MAP,
    OPT_SEEN,
    OPT_CHECK,
    OPT_TEXT,
    OPT_DATA_JSON,
    OPT_NO_DATA,
    OPT_EVENT_ID,
    OPT_TAG,
    OPT_CAUSED_BY
};

#endif
