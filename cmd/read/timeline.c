/* timeline.c: see timeline.h. */
#include "cmd/read/timeline.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "format/checksum.h"
#include "libcore/base/advice.h"
#include "libcore/base/error.h"
#include "libcore/base/warning.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/native/logged_us.h"

#define DISORDER_US UINT64_C(60000000) /* a log may be out of order by so much at any time */
#define HOUR_US UINT64_C(3600000000)

enum { FIELDS = ES_EVENT_TEXTS, TEXTS }; /* the texts of a record are those of its event, and its fields */

/* There is no padding, which would be written too. */
struct __attribute__((packed)) fields {
    uint64_t version, epoch_us, logged_us;
    uint8_t kind; /* of es_event_split() */
    bool is_context;
};

int cmd_timeline_init(struct cmd_timeline *t, struct cmd_order order, const char *purpose, const char *advice,
                      struct esdb_error *err) {
    const struct es_sorter_options o = {ES_SORT_MEMORY, TEXTS, order.limit, purpose, advice};

    *t = (struct cmd_timeline){.order = order, .sorter = es_sorter_open(&o)};
    return t->sorter ? 0 : es_fail(err, -ENOMEM, "%s", purpose);
}

void cmd_timeline_release(struct cmd_timeline *t) {
    es_sorter_close(t->sorter);
    *t = (struct cmd_timeline){0};
}

/* Turns a time or position into a part of the key, and back. */
static uint64_t in_direction(const struct cmd_timeline *t, uint64_t number) {
    return t->order.reverse ? UINT64_MAX - number : number;
}

static long local_offset(uint64_t epoch_us) {
    const time_t seconds = (time_t)(epoch_us / 1000000);
    struct tm local;

    return localtime_r(&seconds, &local) ? local.tm_gmtoff : 0;
}

/* When the clocks go back, local times are taken for their first occurrence, which mixes the lines of two hours. That shows where
 * the time of a log goes back too. */
static void watch_for_repeated_hour(struct cmd_timeline *t, const struct esdb_event *e, uint64_t time_us) {
    const uint64_t stream = fmt_checksum(e->stream_id.at, e->stream_id.len);
    struct cmd_last_line *slot = &t->last_lines[stream % CMD_TIMELINE_STREAMS];
    const struct cmd_last_line now = {stream, e->position, time_us}, before = *slot;
    const uint64_t earlier_us = now.position > before.position ? before.time_us : now.time_us,
                   later_us = now.position > before.position ? now.time_us : before.time_us;

    *slot = now;
    if (before.stream == stream && later_us + DISORDER_US < earlier_us && earlier_us < later_us + HOUR_US &&
        local_offset(later_us + HOUR_US) < local_offset(later_us))
        es_failure_once(ES_WARN_TIME_ZONE,
                        "--log-time: the clocks went back, so the lines of the repeated hour would be out of order; %s",
                        ES_ADVICE("--order position keeps the order of each log"));
}

int cmd_timeline_add(struct cmd_timeline *t, const struct esdb_event *e, bool is_context, struct esdb_error *err) {
    struct esdb_text texts[TEXTS];
    struct esdb_event kept = *e;

    if (t->order.needs_no_ids)
        kept.event_id = (struct esdb_text){0};

    const struct fields fields = {e->version, e->epoch_us, es_logged_us(e), es_event_split(&kept, texts), is_context};
    const uint64_t time_us = fields.logged_us > 0 ? fields.logged_us : e->epoch_us;
    const struct es_sort_key key = {t->order.by_time ? in_direction(t, time_us) : 0, in_direction(t, e->position)};

    if (t->order.by_time)
        watch_for_repeated_hour(t, e, time_us);
    texts[FIELDS] = (struct esdb_text){(const char *)&fields, sizeof fields};
    return es_sorter_add(t->sorter, key, texts, err);
}

int cmd_timeline_finish(struct cmd_timeline *t, struct esdb_error *err) {
    return es_sorter_finish(t->sorter, err);
}

int cmd_timeline_next(struct cmd_timeline *t, struct esdb_event *out, struct esdb_error *err) {
    struct esdb_text texts[TEXTS];
    struct es_sort_key key;
    struct fields fields;
    int rc = t->has_given ? es_sorter_remove(t->sorter, err) : 0;

    if (rc == 0)
        rc = es_sorter_left(t->sorter) > 0 ? es_sorter_first(t->sorter, &key, texts, err) : ESDB_END;
    t->has_given = rc == 0;
    if (rc != 0)
        return rc;
    memcpy(&fields, texts[FIELDS].at, sizeof fields);
    *out = (struct esdb_event){
        .position = in_direction(t, key.minor), .version = fields.version, .epoch_us = fields.epoch_us};
    es_event_join(texts, fields.kind, out);
    t->is_context = fields.is_context;
    es_logged_us_note(out, fields.logged_us);
    return 0;
}
