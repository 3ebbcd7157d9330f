/* own_time.h: finds where an event holds a time of its own, in order to advise --log-time.
 *
 * A path holds the time of the event if --log-time can read one there, and either its name says so or the value shows a time of
 * day. Under any other name, a number may be an id, and a date a birthday. */
#ifndef CMD_SELECT_OWN_TIME_H
#define CMD_SELECT_OWN_TIME_H

#include "libcore/esdb.h"

#define CMD_HOUR_US UINT64_C(3600000000) /* an import within this time is prompt */
#define CMD_DAY_US (24 * CMD_HOUR_US)    /* a smaller distance between two times may be due to a wrong time zone */

#define CMD_TIME_PATH_ROOM 200

enum cmd_own_time_kind {
    CMD_NO_OWN_TIME,
    CMD_OWN_TIME_IS_NEAR,   /* some time in the event may be that of the append */
    CMD_OWN_TIME_IS_RECENT, /* it lies between an hour and a day before the append, in any time zone */
    CMD_OWN_TIME_IS_OLD,
};

struct cmd_own_time {
    enum cmd_own_time_kind kind;
    uint64_t appended_us;
    uint64_t logged_us;            /* of a recent or old time */
    char path[CMD_TIME_PATH_ROOM]; /* likewise; the argument of --log-time */
    bool is_date_alone;            /* also of a near time */
};

/* Times after the append are ignored, because they cannot say when the event was logged. */
struct cmd_own_time cmd_find_own_time(const struct esdb_event *e);

#endif
