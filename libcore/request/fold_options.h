/* fold_options.h: the ids of the options of esdb-fold. */
#ifndef ES_REQUEST_FOLD_OPTIONS_H
#define ES_REQUEST_FOLD_OPTIONS_H

#include "libcore/request/tools.h"

enum {
    OPT_RIGHT = 256,
    OPT_INIT,
    OPT_DEEP,
    OPT_NO_FINALIZE,
    OPT_FINALIZE_ONLY,
    OPT_MERGE,
    OPT_REDUCE,
    OPT_SUM,
    OPT_COUNT,
    OPT_STATS,
    OPT_JQ_TIMEOUT,
    OPT_SKIP_INVALID,
    OPT_PER_STREAM,
    OPT_UPTO,
    OPT_SAVE,
    OPT_NO_SNAPSHOT,
    OPT_EXIT_STATUS,
    OPT_REDUCE_FILE,
    OPT_ABSENT,
    OPT_NAME,
    OPT_CHANGE,
    OPT_WITH_ARCHIVE,
    OPT_SEEN
};

#endif
