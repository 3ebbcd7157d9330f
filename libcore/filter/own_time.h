/* own_time.h: finds where an event holds a time of its own, in order to advise --log-time.
 *
 * A path holds the time of the event if --log-time can read one there, and either its name says so or the value shows a time of
 * day. Under any other name, a number may be an id, and a date a birthday. */
#ifndef ES_FILTER_OWN_TIME_H
#define ES_FILTER_OWN_TIME_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_HOUR_US UINT64_C(3600000000) /* an import within this time is prompt */
#define ES_DAY_US (24 * ES_HOUR_US)     /* a smaller distance between two times may be due to a wrong time zone */

#define ES_TIME_PATH_ROOM 200
#define ES_BANNER_LINES_MAX 10

enum es_own_time_kind {
    ES_NO_OWN_TIME,
    ES_OWN_TIME_IS_NEAR,   /* some time in the event may be that of the append */
    ES_OWN_TIME_IS_RECENT, /* it lies between an hour and a day before the append, in any time zone */
    ES_OWN_TIME_IS_OLD,
};

struct es_own_time {
    enum es_own_time_kind kind;
    uint64_t appended_us;
    uint64_t logged_us;           /* of the time at `path` */
    char path[ES_TIME_PATH_ROOM]; /* the argument of --log-time; a near time may have none */
    bool is_date_alone;
};

/* Times after the append are ignored, because they cannot say when the event was logged. `is_parsed`: by --parse. */
struct es_own_time es_find_own_time(const struct esdb_event *e, bool is_parsed);

/* Returns whether the last name of a path is one that logs give to the time of an entry, such as time or ts. */
bool es_ends_in_time_name(struct esdb_text path);

/* A log may begin with an empty line or a banner. */
bool es_may_be_banner(const struct esdb_event *e, const struct es_own_time *own);

/* Adds --log-time with this path as it is typed into a shell, or as a parameter of a URL. */
void es_add_log_time_option(struct es_buffer *b, const char *path);

#endif
