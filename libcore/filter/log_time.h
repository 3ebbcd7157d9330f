/* log_time.h: --log-time, the time that an event has in its own data or metadata. A query has the paths, and the inclusive
 * bounds of that time, in its `match` (union.h):
 *
 *     {"$log_time":{"paths":[".data.time","DMY .data"],"since_us":1700000000000000,"until_us":1800000000000000}}
 *
 * It may also have "format", the value of --log-time-format, and with it "only":true for --log-time-only. */
#ifndef ES_FILTER_LOG_TIME_H
#define ES_FILTER_LOG_TIME_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"
#include "libcore/filter/logged_time.h"

#define ES_LOG_TIME_PATHS_MAX 16u /* bounds what a request can cost for each event */

/* A flag of struct esdb_query, like those of query/hidden.h: an event without a time passes, for a reader that only shows the times. */
#define ES_KEEPS_UNTIMED (1u << 20)

struct es_log_time;

/* ESDB_EUSAGE: the text is not a path, with or without the order of a date before it. */
int es_log_time_check(struct esdb_text path, struct esdb_error *err);

/* ESDB_EUSAGE: no time can be read with this format. */
int es_log_time_check_format(struct esdb_text format, struct esdb_error *err);

/* Writes the value of "$log_time". The format may be absent. */
void es_log_time_put(struct es_buffer *b, const struct esdb_text *paths, size_t count, struct esdb_text format,
                     bool is_format_only, uint64_t since_us, uint64_t until_us);

/* Writes a copy of such a value without its bounds. */
void es_log_time_put_unbounded(struct es_buffer *b, struct esdb_text json);

/* Compiles such a value, which is valid JSON without white space. Close *out. ESDB_EUSAGE, -ENOMEM. */
int es_log_time_open(struct esdb_text json, struct es_log_time **out, struct esdb_error *err);
void es_log_time_close(struct es_log_time *t); /* NULL is allowed */

/* For --parse: makes the path .data stand for the line, which has moved to .data.line. */
void es_log_time_follow_line(struct es_log_time *t);

/* Writes for each path a jq program that reads at least its value, and returns their number. It owns them. */
size_t es_log_time_paths(const struct es_log_time *t, struct esdb_text *out);

/* Reads the time at the first path that has one. Several threads may call this at once. */
enum es_logged es_log_time_read(struct es_log_time *t, const struct esdb_event *e, uint64_t *epoch_us);

/* What one thread remembers of the lines that it has judged last. A *jump* is a step of more than a day between two times.
 * {0} at first. */
struct es_recent_times {
    uint64_t stream;                  /* its hash */
    uint64_t last_us, before_jump_us; /* 0: none */
    uint64_t jump_position;           /* of the line that made the last jump */
    unsigned jump_words;              /* before the clock of that line */
    unsigned times_since_jump;
    bool is_after_untimed, is_jump_in_trace;
};

/* Takes note of what es_log_time_read() has found in the next line, in order to warn of a date inside a trace. */
void es_log_time_watch(struct es_log_time *t, struct es_recent_times *recent, const struct esdb_event *e,
                       enum es_logged found, uint64_t epoch_us);

/* Takes note of a line that has inherited its time. Only for the thread that warns. */
void es_log_time_note_inherited(struct es_log_time *t, const struct esdb_event *e);

/* Takes note of an event that was left out, in order to say if only a path or the order of its date is missing. For the reader's
 * thread. */
void es_log_time_note_untimed(struct es_log_time *t, const struct esdb_event *e);

/* Warns of each doubt about the times so far, once. It costs next to nothing if there is no new one. */
void es_log_time_warn(struct es_log_time *t);

/* For a follower, which reads the times in one thread. The first returns whether a time was doubtful in itself, whatever the
 * other lines say. After the second, the next such time is warned of again. */
bool es_log_time_has_doubted_event(const struct es_log_time *t);
void es_log_time_forget_event(struct es_log_time *t);

/* Returns the time that the filter has just found or inherited for the event, or else that of the append. `t` may be NULL. */
uint64_t es_log_time_or_epoch(struct es_log_time *t, const struct esdb_event *e);

/* Returns whether the time of this event, or of one that was read before, is a date without a time of day. */
bool es_log_time_is_date_alone(struct es_log_time *t, const struct esdb_event *e);

bool es_log_time_has_read_any(const struct es_log_time *t);

/* Returns whether many events were left out only because the order of their dates is missing. */
bool es_log_time_lacks_order(const struct es_log_time *t);

/* Returns whether an event was left out only because it has its time at another path. */
bool es_log_time_lacks_path(const struct es_log_time *t);

/* Returns whether a time that was read had no zone, and was taken as local. A Unix time needs none. */
bool es_log_time_has_assumed_zone(const struct es_log_time *t);

bool es_log_time_is_before_bounds(const struct es_log_time *t, uint64_t epoch_us);
bool es_log_time_is_in_bounds(const struct es_log_time *t, uint64_t epoch_us);

#endif
