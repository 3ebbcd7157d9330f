/* own_time.h: finds where an event holds a time of its own, in order to advise --log-time.
 *
 * A path holds the time of the event if --log-time can read one there, and either its name says so or the value shows a time of
 * day. Under any other name, a number may be an id, and a date a birthday. */
#ifndef CMD_SELECT_OWN_TIME_H
#define CMD_SELECT_OWN_TIME_H

#include "libcore/esdb.h"

/* A smaller distance between two times may be due to a wrong time zone. */
#define CMD_DAY_US UINT64_C(86400000000)

enum cmd_own_time_kind {
    CMD_NO_OWN_TIME,
    CMD_OWN_TIME_IS_NEAR, /* some time in the event is within a day of the append */
    CMD_OWN_TIME_IS_OLD,
};

struct cmd_own_time {
    enum cmd_own_time_kind kind;
    uint64_t appended_us;
    uint64_t logged_us; /* of an old time */
    char path[200];     /* likewise; the argument of --log-time */
    bool is_date_alone; /* likewise */
};

/* Times after the append are ignored, because they cannot say when the event was logged. */
struct cmd_own_time cmd_find_own_time(const struct esdb_event *e);

#endif
