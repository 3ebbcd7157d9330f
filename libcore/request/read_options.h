/* read_options.h: the ids of the options of esdb-read. */
#ifndef ES_REQUEST_READ_OPTIONS_H
#define ES_REQUEST_READ_OPTIONS_H

#include "libcore/request/tools.h"

enum {
    OPT_FROM = 256,
    OPT_TO,
    OPT_VERSIONS,
    OPT_FIRST,
    OPT_COUNT,
    OPT_ANY,
    OPT_EXIT_STATUS,
    OPT_EXPLAIN,
    OPT_WITH_ARCHIVE,
    OPT_NO_PAGER,
    OPT_COUNT_BY,
    OPT_SUM,
    OPT_SEEN
};

#endif
