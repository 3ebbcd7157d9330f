/* tail_options.h: the ids of the options of esdb-tail. */
#ifndef ES_REQUEST_TAIL_OPTIONS_H
#define ES_REQUEST_TAIL_OPTIONS_H

#include "libcore/request/tools.h"

enum {
    OPT_FROM = 256,
    OPT_UNTIL_END,
    OPT_HEARTBEAT,
    OPT_NAME,
    OPT_CHANGE,
    OPT_GROUP,
    OPT_WAIT,
    OPT_IF_FREE,
    OPT_LEASE,
    OPT_ONCE,
    OPT_ACK_EVERY,
    OPT_ACK,
    OPT_PULL,
    OPT_MAX_QUEUE,
    OPT_OVERFLOW,
    OPT_WARN_AT,
    OPT_CURSOR_FILE
};

/* For a command; in the order of their rows. */
enum {
    OPT_EXEC = 700,
    OPT_EXEC_LOOP,
    OPT_BATCH,
    OPT_WINDOW,
    OPT_WORKERS,
    OPT_ORDER,
    OPT_RETRIES,
    OPT_BACKOFF,
    OPT_BACKOFF_MAX,
    OPT_TIMEOUT,
    OPT_STOP_TIMEOUT,
    OPT_PARK
};

#endif
