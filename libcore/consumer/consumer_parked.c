/* consumer_parked.c: parks events, and delivers parked events again. See consumer.h. */
#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/base/shell_word.h"
#include "libcore/consumer/consumer.h"
#include "libcore/consumer/rereader.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"
#include "libcore/subscription/failing.h"
#include "libcore/subscription/parked.h"

/* Returns the index of the first open retry that is not before the position. */
static size_t find_retry(const struct es_retries *r, uint64_t position) {
    size_t from = 0, to = r->count;

    while (from < to) {
        size_t middle = from + (to - from) / 2;

        if (r->open[middle] < position)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

static bool is_retry(const struct es_consumer *c, uint64_t position) {
    size_t at = find_retry(&c->retries, position);

    return at < c->retries.count && c->retries.open[at] == position;
}

static int note_retry(struct es_retries *r, uint64_t position) {
    size_t at = find_retry(r, position);

    if (r->count == r->room) {
        uint64_t *open = realloc(r->open, (2 * r->room + 1) * sizeof *open);

        if (!open)
            return -ENOMEM;
        r->open = open;
        r->room = 2 * r->room + 1;
    }
    memmove(r->open + at + 1, r->open + at, (r->count++ - at) * sizeof *r->open);
    r->open[at] = position;
    return 0;
}

static void forget_retry(struct es_consumer *c, uint64_t position) {
    struct es_retries *r = &c->retries;
    size_t at = find_retry(r, position);

    es_replay_end(&c->replay, position);
    if (is_retry(c, position))
        memmove(r->open + at, r->open + at + 1, (--r->count - at) * sizeof *r->open);
}

static void close_filter(struct es_retries *r) {
    esdb_cursor_close(r->filter);
    r->filter = NULL;
}

void es_retries_rewind(struct es_retries *r) {
    close_filter(r);
    r->next = 0;
    r->is_ahead = false;
}

void es_retries_release(struct es_retries *r) {
    close_filter(r);
    free(r->open);
}

int es_consumer_record_parked(struct es_consumer *c, const struct esdb_parked *p) {
    int rc = es_parked_add(c->sub, p, &c->err);

    if (rc == ESDB_END) {
        es_consumer_tell(c, "position %llu is not parked: the event no longer exists", (unsigned long long)p->position);
        rc = es_consumer_retried(c, p->position); /* it may have been parked before */
        return rc != 0 ? rc : ESDB_END;
    }
    if (rc != 0)
        return rc;
    es_consumer_tell(c, "position %llu (%.*s, version %llu) is parked: %.*s", (unsigned long long)p->position,
                     (int)p->stream_id.len, p->stream_id.at, (unsigned long long)p->version, (int)p->reason.len,
                     p->reason.at);
    if (c->hooks.parked && !fmt_text_is(p->reason, ES_RETRY_IS_GONE))
        c->hooks.parked(c->hooks.context);
    forget_retry(c, p->position);
    es_consumer_counts(c, p->stream_id)->parked++;
    return 0;
}

int es_consumer_park(struct es_consumer *c, const struct esdb_parked *p) {
    int rc = c->sub ? es_consumer_record_parked(c, p) : 0;

    if (!c->sub)
        es_consumer_say(c, "position %llu (%.*s, version %llu) failed after %u attempt%s: %.*s",
                        (unsigned long long)p->position, (int)p->stream_id.len, p->stream_id.at,
                        (unsigned long long)p->version, p->attempts, p->attempts == 1 ? "" : "s", (int)p->reason.len,
                        p->reason.at);
    if (rc == 0)
        c->parked++;
    return rc;
}

static void advise_parking(const struct es_consumer *c, const struct esdb_parked *p) {
    struct es_buffer command = {0};

    es_failing_add_command(&command, c->parking.store ? c->parking.store : esdb_path(c->db), c->sub, p);
    if (!command.failed)
        es_consumer_tell(c, "if it can never succeed, park it while the consumer is stopped: %.*s", (int)command.len,
                         command.chars);
    es_buffer_release(&command);
}

int es_consumer_report_failing(struct es_consumer *c, const struct esdb_parked *p, bool is_new) {
    int rc = c->sub ? es_parked_note_failing(c->sub, p, &c->err) : 0;

    if (rc != 0)
        return rc == ESDB_END ? 0 : rc; /* it was erased, and is not delivered again */
    es_consumer_tell(
        c, "position %llu (%.*s, version %llu) has failed %u times, and %s: %.*s", (unsigned long long)p->position,
        (int)p->stream_id.len, p->stream_id.at, (unsigned long long)p->version, p->attempts,
        c->o->once ? "this run stops before it" : "is retried until it succeeds", (int)p->reason.len, p->reason.at);
    if (is_new && c->sub)
        advise_parking(c, p);
    else if (is_new)
        es_consumer_say(c, "to skip events that keep failing, add --retries 5");
    return 0;
}

/* Parking writes such records. A program that fails on one would fail on the next, too, until the disk is full. The records of
 * other subscriptions count as well, because two of them could park each other's. */
bool es_follows_from_parking(struct esdb_text stream_id) {
    return es_is_progress_stream(stream_id) || fmt_name_has_prefix(stream_id, FMT_PARKED_PREFIX);
}

int es_consumer_park_undelivered(struct es_consumer *c, const struct esdb_event *e, struct esdb_text reason) {
    struct esdb_parked p = {.position = e->position,
                            .version = e->version,
                            .epoch_us = e->epoch_us,
                            .stream_id = e->stream_id,
                            .event_type = e->event_type,
                            .event_id = e->event_id,
                            .reason = reason,
                            .exit_status = -1};

    if (is_retry(c, e->position) || !es_follows_from_parking(e->stream_id))
        return es_consumer_record_parked(c, &p);
    es_consumer_warn(c, ES_WARN_SKIPPED_EVENTS, "position %llu (%.*s) is skipped: %.*s",
                     (unsigned long long)e->position, (int)e->stream_id.len, e->stream_id.at, (int)reason.len,
                     reason.at);
    if (es_consumer_stop_if_in_doubt(c, e->position) != 0)
        return ESDB_EINCOMPLETE;
    return ESDB_END;
}

int es_consumer_park_unprinted(struct es_consumer *c, const struct esdb_event *e, struct esdb_text reason) {
    struct esdb_subscription_counts *counts = es_consumer_counts(c, e->stream_id);
    bool was_counted = !is_retry(c, e->position);
    int rc = es_consumer_park_undelivered(c, e, reason);

    if (rc < 0)
        return rc;
    if (was_counted && counts->delivered > 0) /* a record of dropped events may have taken the count along */
        counts->delivered--;
    return 0;
}

int es_consumer_note_parked(struct es_consumer *c) {
    struct esdb_parked_entry *list;
    size_t count;
    int rc = esdb_parked_list(c->db, es_consumer_name(c), &list, &count, &c->err);

    if (rc != 0)
        return rc;
    c->is_standby = true;
    for (size_t i = 0; i < count; i++)
        if (list[i].version >= c->known_parked)
            c->known_parked = list[i].version + 1;
    free(list);
    return 0;
}

static bool is_in_partition(const struct es_consumer *c, struct esdb_text stream_id) {
    return c->o->partitions == 0 || esdb_partition(stream_id, c->o->partitions) == c->o->partition;
}

/* Counts the events that are still parked, and were parked in a standby's own partition while it waited. */
static int count_parked_meanwhile(struct es_consumer *c, size_t *out) {
    struct esdb_parked_entry *list;
    size_t count;
    int rc = esdb_parked_list(c->db, es_consumer_name(c), &list, &count, &c->err);

    if (rc != 0)
        return rc;
    *out = 0;
    for (size_t i = 0; i < count && rc >= 0; i++) {
        struct esdb_parked p;
        char *texts = NULL;

        if (list[i].retry || list[i].version < c->known_parked)
            continue;
        if ((rc = esdb_parked_get(c->db, es_consumer_name(c), &list[i], &p, &texts, &c->err)) == 0)
            *out += is_in_partition(c, p.stream_id);
        free(texts);
    }
    free(list);
    return rc < 0 ? rc : 0;
}

static int warn_of_overtaking(struct es_consumer *c) {
    size_t left = 0;
    int rc = c->has_warned_of_overtaking ? 0 : es_parked_count_undecided(c->sub, &left, &c->err);

    if (left == 0)
        return rc;
    c->has_warned_of_overtaking = true;
    es_consumer_warn(c, ES_WARN_PARKED_EVENTS,
                     "%zu event%s still parked, and later events go first; see: esdb-sub parked list -S %s %s", left,
                     left == 1 ? " is" : "s are", ES_SHELL_WORD(esdb_path(c->db)), ES_SHELL_OPERAND(c->o->name));
    return 0;
}

int es_consumer_check_overtaking(struct es_consumer *c, bool *must_stop) {
    size_t obstacles = 0;
    int rc = 0;

    if (c->parking.mode != ES_PARK_STOP || c->parked > 0 || *must_stop)
        return 0;
    if (c->parking.stays_stopped)
        rc = es_parked_count_undecided(c->sub, &obstacles, &c->err);
    else if (c->is_standby)
        rc = count_parked_meanwhile(c, &obstacles);
    c->is_standby = false;
    if (obstacles == 0)
        return rc != 0 ? rc : warn_of_overtaking(c);
    es_consumer_tell(c,
                     "stays stopped until its parked events are retried or dropped; see: esdb-sub parked list -S %s %s",
                     ES_SHELL_WORD(esdb_path(c->db)), ES_SHELL_OPERAND(c->o->name));
    *must_stop = true;
    return 0;
}

/* Somebody may have dropped the record meanwhile. */
static int settle_record(struct es_consumer *c, uint64_t position, enum esdb_parked_mark mark) {
    int rc = esdb_parked_mark(c->db, es_consumer_name(c), position, mark, &c->err);

    forget_retry(c, position);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    c->err = (struct esdb_error){0};
    return 0;
}

int es_consumer_retried(struct es_consumer *c, uint64_t position) {
    return settle_record(c, position, ESDB_PARKED_DONE);
}

int es_consumer_retried_all(struct es_consumer *c) {
    struct es_retries *r = &c->retries;

    for (size_t i = 0; i < es_untaken_count(&c->untaken); i++) /* these stay marked for a retry */
        forget_retry(c, es_untaken_at(&c->untaken, i)->position);
    if (r->count == 0)
        return 0;

    int rc = es_parked_mark_all(c->db, es_consumer_name(c), r->open, r->count, ESDB_PARKED_DONE, &c->err);

    while (r->count > 0)
        forget_retry(c, r->open[r->count - 1]);
    return rc;
}

bool es_consumer_serves(const struct es_consumer *c, struct esdb_text stream_id) {
    if (c->group)
        return es_group_wants(c, esdb_partition(stream_id, ESDB_GROUP_PARTS), UINT64_MAX);
    return is_in_partition(c, stream_id);
}

static int open_filter(struct es_consumer *c, uint64_t position, unsigned flags) {
    esdb_selector *selector;
    int rc = esdb_selector_read(fmt_text(c->selector), &selector, &c->err);

    if (rc != 0)
        return rc;

    struct esdb_query q = *esdb_selector_query(selector);

    q.flags |= ESDB_FOLLOW | ES_OMITS_SILENTLY | flags;
    q.from_position = q.to_position = position;
    rc = esdb_cursor_resume(c->db, &q, NULL, ESDB_IGNORE_REMOVALS, &c->retries.filter, &c->err);
    esdb_selector_close(selector);
    return rc;
}

/* Returns as es_cursor_test(), which only knows the log. */
static int select_archived(struct es_consumer *c, uint64_t position) {
    struct esdb_error why = {0};
    struct esdb_event e;

    close_filter(&c->retries);

    int rc = open_filter(c, position, ESDB_WITH_ARCHIVES);

    if (rc == 0 && (rc = esdb_cursor_next(c->retries.filter, &e, &why)) != ESDB_ESELECT)
        es_pass_on(&c->err, rc, &why);
    close_filter(&c->retries);
    return rc;
}

/* 0: the event matches, or the selector fails on it again. ES_UNSELECTED: it does not match. */
static int select_again(struct es_consumer *c, uint64_t position) {
    int rc = c->retries.filter ? 0 : open_filter(c, position, 0);

    if (rc == 0)
        rc = es_cursor_test(c->retries.filter, position, &c->err);
    if (rc == ESDB_END && es_consumer_may_find_archived(c, position))
        rc = select_archived(c, position);
    if (rc == 0 || rc == ESDB_ESELECT)
        return 0;
    if (rc == ESDB_END)
        return ES_UNSELECTED;
    close_filter(&c->retries);
    return rc;
}

int es_consumer_read_retry(struct es_consumer *c, struct es_rereader *reader, const struct esdb_parked *p,
                           struct esdb_event *e) {
    int verdict = es_is_select_failure(p->reason, p->stream_id) ? select_again(c, p->position) : 0;

    if (verdict < 0)
        return verdict;

    /* In this order, an event that was just deleted does not count as rejected. */
    int rc = es_reread(reader, c, p->position, e);

    if (rc == 0 && fmt_is_meta(e->stream_id) && !fmt_is_meta(p->stream_id)) /* a notice, which it no longer selects */
        return ESDB_END;
    return rc != 0 ? rc : verdict;
}

bool es_consumer_has_passed_retry(const struct es_consumer *c) {
    return c->sub && c->retries.next < es_consumer_position(c);
}

/* Somebody may have dropped it since the search. It is then an event like any other. */
bool es_consumer_awaits_retry(struct es_consumer *c, uint64_t position) {
    struct esdb_parked_entry entry;

    if (!c->retries.is_ahead || position != c->retries.next)
        return false;
    c->retries.is_ahead = false;
    return es_parked_find(c->db, es_consumer_name(c), position, &entry, NULL) == 0 && entry.retry;
}

/* Delivers a parked event again; `p` is its record. */
static int give_one(struct es_consumer *c, struct esdb_parked *p, const struct es_retry_taker *taker) {
    struct esdb_event e;
    int rc;

    if (!es_consumer_serves(c, p->stream_id) || es_replay_is_delivering(&c->replay, p->position))
        return 0;
    if (taker->prepare && (rc = taker->prepare(taker->context, p)) != 0)
        return rc;
    rc = es_consumer_read_retry(c, taker->reader, p, &e);
    if (rc == ES_UNSELECTED)
        return settle_record(c, p->position, ESDB_PARKED_DROPPED);
    if (rc == ESDB_END) {
        p->reason = FMT_TEXT(ES_RETRY_IS_GONE);
        rc = es_consumer_park(c, p);
        return rc == ESDB_END ? 0 : rc;
    }
    if (rc != 0 || (rc = note_retry(&c->retries, p->position)) != 0)
        return rc;
    if ((rc = taker->take(taker->context, &e)) != 0) {
        forget_retry(c, p->position);
        return rc;
    }
    c->taken++;
    return 0;
}

static int give_entry(struct es_consumer *c, const struct esdb_parked_entry *entry,
                      const struct es_retry_taker *taker) {
    struct esdb_parked p;
    char *texts;
    int rc = is_retry(c, entry->position) ? ESDB_END
                                          : esdb_parked_get(c->db, es_consumer_name(c), entry, &p, &texts, &c->err);

    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    rc = give_one(c, &p, taker);
    free(texts);
    return rc;
}

/* Lowers `next` to the events that were marked since the last call. */
static int note_new_marks(struct es_consumer *c) {
    struct es_retries *r = &c->retries;
    uint64_t end;
    int rc = esdb_end_position(c->db, &end, &c->err);

    if (rc == 0 && r->next > 0 && end != r->checked)
        rc = es_parked_lowest_marked(c->db, es_consumer_name(c), r->checked, &r->next, &c->err);
    if (rc == 0)
        r->checked = end;
    return rc;
}

/* ESDB_END: there is none left before the cursor. */
static int give_next(struct es_consumer *c, const struct es_retry_taker *taker) {
    struct es_retries *r = &c->retries;
    struct esdb_parked_entry entry;
    int rc = note_new_marks(c);

    if (rc != 0)
        return rc;
    if (r->next == UINT64_MAX)
        return ESDB_END;
    if ((rc = es_parked_next_marked(c->db, es_consumer_name(c), r->next, &entry, &c->err)) != 0)
        return rc;
    if (entry.position >= es_consumer_position(c)) {
        r->next = entry.position;
        r->is_ahead = true;
        return ESDB_END;
    }
    if (!taker->has_room(taker->context))
        return ESDB_PAUSED;
    if ((rc = give_entry(c, &entry, taker)) != 0)
        return rc;
    r->next = entry.position + 1;
    return es_consumer_must_pause(c) ? ESDB_PAUSED : 0;
}

int es_consumer_give_retries(struct es_consumer *c, const struct es_retry_taker *taker) {
    struct es_retries *r = &c->retries;
    int rc = 0;

    r->is_ahead = false;
    while (rc == 0 && !es_consumer_is_at_limit(c))
        rc = give_next(c, taker);
    if (rc != ESDB_END)
        return rc;
    if (!r->is_ahead) {
        close_filter(r);
        r->next = UINT64_MAX;
    }
    return 0;
}
