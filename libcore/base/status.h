/* status.h: the exit statuses of the tools (esdb(7)), which the server's problem documents repeat. */
#ifndef ES_BASE_STATUS_H
#define ES_BASE_STATUS_H

enum es_status {
    ES_EXIT_OK = 0,
    ES_EXIT_SYSTEM = 1,
    ES_EXIT_USAGE = 2,
    ES_EXIT_CONFLICT = 3,
    ES_EXIT_NOT_FOUND = 4,
    ES_EXIT_DAMAGED = 5,
    ES_EXIT_UNAVAILABLE = 6,
    ES_EXIT_DENIED = 7,
    ES_EXIT_INVALID = 8,
    ES_EXIT_INCOMPLETE = 9, /* or a negative result */
    ES_EXIT_UNKNOWN = 10,   /* whether the events were written */
    /* Of delivering to a command, as in xargs(1). */
    ES_EXIT_EVENTS_FAILED = 123,
    ES_EXIT_COMMAND_STOPPED = 124,
    ES_EXIT_CANNOT_RUN = 126,
    ES_EXIT_NO_COMMAND = 127,
};

#endif
