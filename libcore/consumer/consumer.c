/* consumer.c: cursor and checkpoint of a subscription. See consumer.h. */
#include "libcore/consumer/consumer.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/base/error.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/moved.h"
#include "libcore/observe/pressure_level.h"
#include "libcore/os/calls.h"
#include "libcore/query/hidden.h"
#include "libcore/subscription/subscription.h"

#define LOOK_MS 2     /* less than it takes to replace a store, and to erase an event in the new one */
#define TRUST_MS 1000 /* appenders may know the store by its new path: their checks replace ours only so long */

static void tell(const struct es_consumer *c, const char *name, const char *format, va_list args) {
    char text[1024];
    int len = name ? snprintf(text, sizeof text, "%s: ", name) : 0;

    if (!c->o->tell || len < 0 || (size_t)len >= sizeof text)
        return;
    vsnprintf(text + len, sizeof text - (size_t)len, format, args);
    c->o->tell(c->o->tell_context, text);
}

void es_consumer_tell(const struct es_consumer *c, const char *format, ...) {
    va_list args;

    va_start(args, format);
    tell(c, c->o->name, format, args);
    va_end(args);
}

void es_consumer_say(const struct es_consumer *c, const char *format, ...) {
    va_list args;

    va_start(args, format);
    tell(c, NULL, format, args);
    va_end(args);
}

static void tell_warning(void *consumer, const char *text) {
    es_consumer_tell(consumer, "%s", text);
}

void es_consumer_warn(struct es_consumer *c, enum es_warning w, const char *format, ...) {
    char text[ES_WARNING_ROOM];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (c->o->tell)
        es_warn_to(tell_warning, c, w, "%s", text);
    else if (c->o->name)
        es_warn(w, "%s: %s", c->o->name, text);
    else
        es_warn(w, "%s", text);
}

int es_consumer_stop_if_in_doubt(struct es_consumer *c, uint64_t position) {
    if (!es_consumer_is_strict(c) || es_audience_check(es_audience(), NULL) == 0)
        return 0;
    if (c->stuck.code != 0 && c->stuck.code != ESDB_ECORRUPT && c->stuck.offset < position)
        position = c->stuck.offset;
    c->err = (struct esdb_error){0};

    int rc = es_audience_check(es_audience(), &c->err);

    c->stuck = c->err;
    c->stuck.offset = position;
    return rc;
}

int es_consumer_result(struct es_consumer *c, int rc, struct esdb_error *err) {
    if (rc < 0)
        c->failure = rc == ES_NOT_WRITTEN ? -EIO : rc;
    if (c->err.code != 0) {
        es_pass_on(err, rc, &c->err);
        c->err = (struct esdb_error){0};
    }
    return rc;
}

/* ---- the cursor ---- */

int es_consumer_take_selector(struct es_consumer *c, const struct esdb_subscription_info *info) {
    char *selector = strndup(info->selector.at, info->selector.len);

    if (!selector)
        return -ENOMEM;
    free(c->selector);
    c->selector = selector;
    es_retries_rewind(&c->retries);
    return 0;
}

int es_consumer_check_store(struct es_consumer *c) {
    uint64_t now = es_monotonic_ms();

    if (now < c->look_ms || (now < c->look_ms + TRUST_MS && es_checked_by_appender(c->db, LOOK_MS)))
        return 0;

    int rc = es_check_directory(c->db, &c->err);

    if (rc == 0)
        rc = es_check_read(c->db, &c->err);
    if (rc == 0)
        c->look_ms = now + LOOK_MS;
    return rc;
}

unsigned es_consumer_archive_flag(const struct es_consumer *c) {
    if (es_consumer_seek_flags(c) & ESDB_NO_ARCHIVE)
        return 0;
    return c->sub && !es_consumer_seeks(c) ? es_sub_archive_flag(c->sub) : ESDB_WITH_ARCHIVES;
}

/* The cursor may serve several checkpoints, so earlier removals are left to es_consumer_check_removals(). */
int es_consumer_open_cursor(struct es_consumer *c, uint64_t from_position) {
    struct esdb_bookmark from = {.position = from_position, .checked = UINT64_MAX};
    esdb_selector *selector;
    esdb_cursor *cursor;
    int rc = 0;

    if (c->o->once && c->until == 0)
        rc = esdb_end_position(c->db, &c->until, &c->err);
    if (rc != 0 || (rc = esdb_selector_read(fmt_text(c->selector), &selector, &c->err)) != 0)
        return rc;

    struct esdb_query q = *esdb_selector_query(selector);

    q.flags |= ESDB_FOLLOW | ES_STOPS_BEFORE_DOUBT | es_consumer_archive_flag(c);
    q.from_position = from_position;
    if (c->until > 0)
        q.to_position = c->until - 1;
    q.step_max = ES_CONSUMER_STEP_MAX;
    q.partition = c->o->partition;
    q.partitions = c->o->partitions;
    if ((rc = esdb_cursor_resume(c->db, &q, &from, 0, &cursor, &c->err)) == 0) {
        c->may_be_overtaken = true;
        c->stuck.code = 0;
        c->put_back.position = 0;
        c->examined = from_position;
        if (c->written > from_position)
            c->written = from_position;
        esdb_cursor_close(c->cursor);
        c->cursor = cursor;
        rc = es_queue_open(c, &q);
    }
    esdb_selector_close(selector);
    return rc;
}

/* A queue is never postponed: it would drop the events that wait. */
static void check_memory(struct es_consumer *c) {
    if (c->queue && es_queue_empty(c) && es_pressure_was_low_lately())
        return;
    if (c->cursor && !c->is_served)
        c->postponed = esdb_memory_tend(c->db, c->queue ? UINT64_MAX : esdb_cursor_position(c->cursor), &c->memory_ms);
}

int es_consumer_fetch(struct es_consumer *c, struct esdb_event *e) {
    if (es_consumer_is_at_limit(c))
        return ESDB_END;
    if (c->postponed || c->memory_ms == 0)
        check_memory(c);
    if (c->postponed) {
        es_sleep_ms(ES_PRESSURE_NAP_MS);
        return ESDB_PAUSED;
    }
    if (c->stuck.code != 0) {
        c->err = c->stuck;
        return c->stuck.code;
    }

    int rc = es_consumer_check_removals(c);

    if (rc != 0)
        return rc;
    rc = c->group ? es_group_next(c, e) : es_queue_next(c, e);
    if (rc != 0)
        return rc;

    const bool awaits_retry = es_consumer_awaits_retry(c, e->position);

    if (c->failed_select.code != 0 && (awaits_retry || es_recorded_of(&c->recorded, e) == ES_RECORDED_SETTLED)) {
        c->failed_select.code = 0;
        c->unselected_earlier++;
    }
    if (awaits_retry) {
        es_consumer_settle(c, e->stream_id, e->position);
        return ESDB_PAUSED;
    }
    es_replay_begin(&c->replay, e->position);
    return 0;
}

int es_consumer_next(struct es_consumer *c, struct esdb_event *e) {
    int rc = es_consumer_fetch(c, e);

    return rc == 0 && c->failed_select.code != 0 ? es_consumer_pass_unselected(c, e) : rc;
}

bool es_consumer_pass_answered(struct es_consumer *c, const struct esdb_event *e) {
    if (es_recorded_of(&c->recorded, e) != ES_RECORDED_SETTLED)
        return false;
    es_consumer_settle(c, e->stream_id, e->position);
    return true;
}

void es_consumer_nap(int timeout_ms) {
    es_sleep_ms(timeout_ms < ES_CONSUMER_BUSY_MS ? timeout_ms : ES_CONSUMER_BUSY_MS);
}

bool es_consumer_again(struct es_consumer *c) {
    bool again = c->again;

    c->again = false;
    if (again)
        es_retries_rewind(&c->retries);
    return again;
}

int es_consumer_finished(struct es_consumer *c) {
    return c->o->once && c->group ? es_group_finished(c) : !es_consumer_follows(c);
}

/* ---- the checkpoint ---- */

bool es_is_progress_stream(struct esdb_text stream_id) {
    return fmt_name_has_prefix(stream_id, FMT_SUB_PREFIX) || fmt_name_has_prefix(stream_id, FMT_SUB_PART_PREFIX) ||
           fmt_name_has_prefix(stream_id, FMT_SUB_ACKS_PREFIX);
}

/* Streams of subscriptions do not count, or each checkpoint would cause the next one. */
void es_consumer_settle(struct es_consumer *c, struct esdb_text stream_id, uint64_t position) {
    c->settled++;
    if (position >= c->settled_end)
        c->settled_end = position + 1;
    es_replay_end(&c->replay, position);
    if (c->group)
        es_group_settle(c, stream_id, position, !es_is_progress_stream(stream_id));
    if (!es_is_progress_stream(stream_id) && c->unsaved++ == 0)
        c->since_ms = es_monotonic_ms();
}

int es_consumer_write_out(struct es_consumer *c) {
    return c->hooks.write_out ? c->hooks.write_out(c->hooks.context) : 0;
}

/* Saves the checkpoint without first writing out what was printed. */
static int write_checkpoint(struct es_consumer *c, uint64_t position) {
    assert(c->sub && !c->group);

    struct esdb_subscription_counts more = c->more;
    const uint64_t untaken = es_consumer_hold_back(c, 0, &position, &more);
    const bool lazy = c->unsaved == 0 && c->more.warned == 0;

    if (untaken > 0)
        c->since_ms = es_monotonic_ms();
    if (untaken > 0 && position <= c->saved && more.warned + more.parked + more.retried == 0 &&
        !es_queue_dropped_of(c, 0))
        return esdb_subscription_look(c->sub, &c->err); /* the reader has taken nothing new */

    int rc = es_queue_save(c, c->sub, 0, position, &more, lazy ? ESDB_SAVE_LAZY : 0);

    if (rc != 0)
        return rc;
    c->saved = position > c->saved ? position : c->saved;
    c->unsaved = untaken;
    c->recorded_ms = es_monotonic_ms();
    c->more = (struct esdb_subscription_counts){.delivered = c->more.delivered - more.delivered};
    return 0;
}

int es_consumer_save(struct es_consumer *c, uint64_t position) {
    int rc = es_consumer_write_out(c);

    if (rc != 0 || !c->sub)
        return rc;
    return c->group ? es_group_save(c) : write_checkpoint(c, position);
}

static int save_when_due(struct es_consumer *c, uint64_t position, int *timeout_ms) {
    bool full, dropped = es_queue_dropped(c, &full);
    int rc = es_consumer_check_store(c);

    if (rc == 0)
        rc = es_consumer_stop_if_in_doubt(c, position);
    es_release_replaced(c->db);
    check_memory(c);
    if (rc != 0 || !c->sub)
        return rc;
    if (c->group) {
        c->unsaved = 0;
        rc = es_consumer_save_passed(c, position);
        return rc != 0 ? rc : es_group_save_when_due(c, timeout_ms);
    }
    if (full)
        return es_consumer_save(c, position);
    if (dropped && c->unsaved++ == 0)
        c->since_ms = es_monotonic_ms();
    if (c->unsaved > 0 && (position > c->saved || dropped)) {
        uint64_t age = es_monotonic_ms() - c->since_ms;

        if (c->unsaved >= c->o->save_events || age >= c->o->save_ms)
            return es_consumer_save(c, position);
        es_wait_at_most(timeout_ms, c->o->save_ms - age);
    } else if (position >= c->saved + ES_CONSUMER_STEP_MAX) {
        return es_consumer_save(c, position);
    } else {
        return es_consumer_save_passed(c, position);
    }
    return 0;
}

int es_consumer_attend(struct es_consumer *c, uint64_t position, int *timeout_ms) {
    c->attended_ms = es_monotonic_ms();
    es_consumer_show_alive(c, timeout_ms);
    return save_when_due(c, position, timeout_ms);
}

bool es_consumer_must_pause(const struct es_consumer *c) {
    return es_consumer_stopped(c) || es_monotonic_ms() - c->attended_ms >= ES_CONSUMER_BUSY_MS;
}

int es_consumer_save_written(struct es_consumer *c) {
    if (c->group)
        return es_group_save_until(c, c->written, true);
    return write_checkpoint(c, c->written > c->saved ? c->written : c->saved);
}

int es_consumer_record_dropped(struct es_consumer *c) {
    bool full, dropped = es_queue_dropped(c, &full);
    uint64_t unsaved = c->unsaved;
    int rc;

    if (!full && (!dropped || es_monotonic_ms() - c->recorded_ms < c->o->save_ms))
        return 0;
    rc = c->group ? es_group_save_until(c, c->written, false) : es_consumer_save_written(c);
    c->unsaved = unsaved;
    return rc;
}
