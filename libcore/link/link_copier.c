#include "libcore/link/link_copier.h"
#include "libcore/filter/filter.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/warning.h"
#include "libcore/index/link_stream.h"
#include "libcore/link/link_program.h"
#include "libcore/os/calls.h"
#include "libcore/query/copies.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/hidden.h"
#include "libcore/schema/large_numbers.h"
#include "libcore/schema/schema.h"

#define FRAME_SIZE (1u << 20) /* a frame is written at this size, so the largest event still fits */
#define STEP_EVENTS 65536u    /* examined by the cursor at a time */
#define STEP_MS 100u          /* a link's turn ends after this time */
#define SAVE_MS 1000u         /* a checkpoint without copies is written at most this often, */
#define SAVE_POSITIONS 4096u  /* and for events that were not selected only after so many, */
#define PASSED_MS 10000u      /* or after this time */
#define SPEED_MS 1000u        /* the speed is measured over this time */
#define OUTDATED 1            /* result: something was erased, so the events that were read must be read again */

struct es_link_copier {
    esdb_link *link;
    struct es_link_watch *watch;
    esdb_cursor *cursor; /* owned */
    struct es_link_program
        jq; /* each batch ends with an entry without a note, at the position of the cursor after it */
    struct es_filter condition; /* --select, only for its doubts, since jq decides */
    struct es_buffer scratch;
    struct esdb_error bad; /* code != 0: reading pauses at a report of the cursor, at position `offset` */
    uint64_t erasures;     /* of the watch, when the oldest unsaved event was read */

    esdb_batch *frame;              /* owned */
    struct es_link_checkpoint next; /* including the frame */
    uint64_t unsaved;               /* events processed since the last checkpoint */
    uint64_t saved_ms, looked_ms;   /* the latter: by holds_events_back() */
    uint64_t speed_events, speed_since_ms;
};

/* ---- writing ---- */

static void measure_speed(struct es_link_copier *c, uint64_t now) {
    uint64_t ms = now - c->speed_since_ms;
    c->speed_events += c->unsaved;
    if (ms < SPEED_MS)
        return;
    c->next.events_per_second = c->speed_events * 1000 / ms;
    c->speed_events = 0;
    c->speed_since_ms = now;
}

/* Appends the frame with its checkpoint. Returns OUTDATED instead if it may contain what was erased since it was read.
 * Nothing is saved once a strict audience has heard a doubt, so the next runner meets it again. */
static int save(struct es_link_copier *c, struct esdb_error *err) {
    struct esdb_receipt receipt;
    struct esdb_error why = {0};
    uint64_t now = es_monotonic_ms();
    bool has_copies = esdb_batch_count(c->frame) > 0;
    int rc = es_audience_check(es_audience(), err);
    if (rc == 0)
        rc = es_link_watch_catch_up(c->watch, err);
    if (rc < 0)
        return rc;
    if (has_copies && c->watch->erasures != c->erasures)
        return OUTDATED;
    measure_speed(c, now);
    if (c->bad.code != ESDB_EINCOMPLETE) /* else that removal is not recorded yet */
        c->next.checked = es_cursor_checked(c->cursor);
    if (has_copies)
        rc = es_copies_expect_no_erasure(c->frame, c->link->db, esdb_cursor_position(c->watch->cursor), err);
    if (rc == 0)
        rc = es_link_add_checkpoint(c->frame, c->link, &c->next, err);
    if (rc < 0)
        return rc;
    rc = esdb_append(c->link->db, c->frame, 0, &receipt, &why);
    if (rc < 0)
        return es_copies_met_erasure(&why) ? OUTDATED : es_pass_on(err, rc, &why);
    c->next.version++;
    c->link->checkpoint = c->next;
    c->unsaved = 0;
    c->saved_ms = now;
    esdb_batch_clear(c->frame);
    return 0;
}

/* ESDB_END: no event follows the checkpoint that the link could hold back from retention. */
static int find_data_event(const esdb_link *l) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c = NULL;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = l->checkpoint.position;
    int rc = esdb_cursor_resume(l->db, &q, NULL, 0, &c, NULL);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, NULL)) == 0)
        if (es_is_data_stream(e.stream_id) && !fmt_text_equal(e.stream_id, l->stream[ES_LINK_COPIES]))
            break;
    esdb_cursor_close(c);
    return rc;
}

/* Retention waits for the checkpoint, also with events that were not selected. */
static bool holds_events_back(struct es_link_copier *c) {
    uint64_t now = es_monotonic_ms();
    if (now - c->saved_ms < PASSED_MS || now - c->looked_ms < PASSED_MS)
        return false;
    c->looked_ms = now;
    return c->next.position > c->link->checkpoint.position && find_data_event(c->link) == 0;
}

/* Checkpoints are events too: if every event that passes called for one, links would keep each other busy for ever. */
static bool is_due(const struct es_link_copier *c) {
    uint64_t ms = es_monotonic_ms() - c->saved_ms;
    if (esdb_batch_count(c->frame) > 0 || (c->next.lease_ms > 0 && ms >= c->next.lease_ms / 4))
        return true;
    return ms >= SAVE_MS && (c->unsaved > 0 || c->next.position - c->link->checkpoint.position >= SAVE_POSITIONS);
}

/* ---- the answers of jq ---- */

/* The note of an event in the queue is its native answer, if it has one, the texts of its es_link_source, and then that structure,
 * of which the lengths count. */
static void put_note(struct es_buffer *b, const struct esdb_event *e) {
    struct es_link_source s = {.position = e->position,
                               .epoch_us = e->epoch_us,
                               .event_id = e->event_id,
                               .event_type = e->event_type,
                               .schema_version = es_link_schema_version(e->metadata)};
    es_buffer_add_text(b, s.event_id);
    es_buffer_add_text(b, s.event_type);
    es_buffer_add_text(b, s.schema_version);
    size_t begin = b->len;
    es_link_put_origin(b, e);
    s.origin.len = b->len - begin;
    es_large_numbers_note(e, b);
    s.large_numbers.len = b->len - begin - s.origin.len;
    es_buffer_add(b, &s, sizeof s);
}

static struct es_link_source source_of(struct esdb_text note) {
    struct es_link_source s;
    memcpy(&s, note.at + note.len - sizeof s, sizeof s);
    s.large_numbers.at = note.at + note.len - sizeof s - s.large_numbers.len;
    s.origin.at = s.large_numbers.at - s.origin.len;
    s.schema_version.at = s.origin.at - s.schema_version.len;
    s.event_type.at = s.schema_version.at - s.event_type.len;
    s.event_id.at = s.event_type.at - s.event_id.len;
    return s;
}

/* Records the outcome for one event. The runner reports skips once they are saved, which is too late for a strict audience. */
static int settle(struct es_link_copier *c, const struct es_link_source *s, int outcome, const char *reason,
                  struct esdb_error *err) {
    int rc = outcome == ES_LINK_FAILED ? es_link_add_skip(c->frame, c->link, s, reason, &c->scratch, err) : outcome;
    if (rc < 0)
        return rc;
    if (outcome == ES_LINK_FAILED && es_audience()->is_strict)
        es_warn(ES_WARN_SKIPPED_EVENTS, "%s: the event at position %llu cannot be copied", c->link->name,
                (unsigned long long)s->position);
    if ((rc = es_audience_check(es_audience(), err)) < 0)
        return rc;
    c->next.next_skip += outcome == ES_LINK_FAILED;
    if (outcome == ES_LINK_COPIED) {
        c->next.next_copy++;
        c->next.last_position = s->position;
        c->next.last_epoch_us = s->epoch_us;
    }
    c->next.position = s->position + 1;
    c->unsaved++;
    return esdb_batch_size(c->frame) >= FRAME_SIZE ? save(c, err) : 0;
}

/* An event is skipped for a crash, or for lack of time or memory, only if it was alone in jq. */
static int take_reply(struct es_link_copier *c, const struct es_jq_reply *r, struct esdb_error *err) {
    char reason[ES_LINK_REASON_SIZE];
    if (r->note.len == 0) {
        c->next.position = r->position;
        return 0;
    }
    struct es_link_source s = source_of(r->note);
    const struct esdb_text native_answer = {r->note.at, (size_t)(s.event_id.at - r->note.at)};
    struct esdb_text output = r->was_asked ? r->output : native_answer;
    int outcome = ES_LINK_FAILED;
    if (r->verdict != ES_JQ_FAILED && output.len == 0) /* -E found nothing, so the wrapper did not run */
        outcome = ES_LINK_NOTHING;
    else if (r->verdict != ES_JQ_FAILED)
        outcome = es_link_add_copy(c->frame, c->link, &s, es_take_line(&output), &c->scratch, reason, err);
    else /* beyond the wrapper's reach */
        snprintf(reason, sizeof reason, "%.*s", (int)r->failure.len, r->failure.at);
    return settle(c, &s, outcome, reason, err);
}

/* Waits for the oldest batch. Of one that is being retried, takes a single event, so that the link's turn can end. */
static int receive(struct es_link_copier *c, struct esdb_error *err) {
    struct es_jq_reply r;
    int rc;
    while ((rc = es_jq_queue_next(&c->jq.queue, &r, err)) == 0) {
        rc = take_reply(c, &r, err);
        if (rc != 0 || r.was_alone)
            return rc;
    }
    return rc == ESDB_END ? 0 : rc;
}

/* ---- reading ---- */

static int check_condition(struct es_link_copier *c, const struct esdb_event *e) {
    if (!c->condition.select)
        return 0;
    es_filter_confirm(&c->condition, ES_VERDICT_IF_SELECT, e);
    if (!c->condition.doubt[0])
        return 0;
    es_fail(&c->bad, ESDB_ESELECT, "--select: %s", c->condition.doubt);
    c->bad.offset = e->position;
    return ESDB_ESELECT;
}

/* An event that cannot be upcast or is in doubt ends the batch, since it must be recorded after those before it. So do events
 * that retention has removed. */
static int next_event(struct es_link_copier *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = esdb_cursor_next(c->cursor, out, &c->bad);
    if (rc == 0)
        rc = check_condition(c, out);
    if (rc == ESDB_EINCOMPLETE)
        c->bad.offset = esdb_cursor_position(c->cursor);
    if (rc == ESDB_EINVALID || rc == ESDB_ESELECT || rc == ESDB_EINCOMPLETE)
        return ESDB_END;
    es_pass_on(err, rc, &c->bad);
    c->bad.code = 0;
    return rc;
}

/* Records removed events as one that was skipped, once jq has nothing left. */
static int skip_removed(struct es_link_copier *c, struct esdb_error *err) {
    if (es_audience()->is_strict)
        es_warn(ES_WARN_REMOVED_EVENTS, "%s: %s", c->link->name, c->bad.text);
    int rc = es_link_add_removal(c->frame, c->link, &c->bad, c->bad.offset, &c->scratch, err);
    if (rc < 0)
        return rc;
    c->bad.code = 0;
    c->next.next_skip++;
    c->next.checked = es_cursor_checked(c->cursor);
    c->link->removals++;
    return 0;
}

/* Likewise an event that cannot be upcast, or is in doubt. It may have been hidden meanwhile. */
static int skip_bad(struct es_link_copier *c, struct esdb_error *err) {
    struct es_buffer note = {0};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *stored = NULL;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = q.to_position = c->bad.offset;
    c->bad.code = 0;
    int rc = esdb_cursor_resume(c->link->db, &q, NULL, 0, &stored, err);
    if (rc == 0)
        rc = esdb_cursor_next(stored, &e, err);
    if (rc == ESDB_END && es_cursor_query_archives_again(c->cursor, &q)) {
        esdb_cursor_close(stored);
        stored = NULL;
        rc = esdb_cursor_resume(c->link->db, &q, NULL, 0, &stored, err);
        if (rc == 0)
            rc = esdb_cursor_next(stored, &e, err);
    }
    if (rc == 0)
        put_note(&note, &e);
    esdb_cursor_close(stored);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (note.failed) {
        rc = es_fail(err, -ENOMEM, "%s", c->link->name);
    } else {
        struct es_link_source s = source_of(es_buffer_text(&note));
        rc = settle(c, &s, ES_LINK_FAILED, c->bad.text, err);
    }
    es_buffer_release(&note);
    return rc;
}

/* A native answer waits in the queue too, so that the copies keep their order. */
static int enqueue(struct es_link_program *p, const struct esdb_event *e, struct esdb_error *err) {
    struct es_jq_entries *batch = &p->queue.open;
    const struct esdb_text answer = es_jq_native_value(&p->native, e);
    if (answer.at) {
        es_buffer_add_text(&batch->notes, answer);
        batch->whole_size += es_jq_whole_size(e);
    } else {
        es_jq_queue_put_event(&p->queue, e);
    }
    put_note(&batch->notes, e);
    return es_jq_queue_add(&p->queue, e->position, err);
}

/* Reads a batch and sends it to jq. *more: the cursor may have further events right now. */
static int send_batch(struct es_link_copier *c, bool *more, struct esdb_error *err) {
    struct es_jq_queue *q = &c->jq.queue;
    struct esdb_event e;
    int rc = 0;
    while (rc == 0 && !es_jq_queue_is_full(q) && (rc = next_event(c, &e, err)) == 0)
        rc = enqueue(&c->jq, &e, err);
    if (rc < 0) /* also for damage: a link never passes over an event */
        return rc;
    *more = rc == 0 || c->bad.code != 0;
    uint64_t end = c->bad.code != 0 ? c->bad.offset : esdb_cursor_position(c->cursor);
    const bool has_events = q->open.entries.len > 0;
    if (!has_events && es_jq_queue_is_empty(q))
        c->next.position = end;
    if (!has_events)
        return 0;
    rc = es_jq_queue_add(q, end, err);
    return rc < 0 ? rc : es_jq_queue_send(q, err);
}

/* Forgets the frame and the batches in jq, and reads on from c->next.position. */
static int read_again(struct es_link_copier *c, struct esdb_error *err) {
    if (esdb_batch_count(c->frame) > 0) {
        esdb_batch_clear(c->frame);
        c->next = c->link->checkpoint;
        c->unsaved = 0;
    }
    c->erasures = c->watch->erasures;
    if (!es_jq_queue_is_empty(&c->jq.queue))
        es_jq_queue_release(&c->jq.queue);
    esdb_cursor_close(c->cursor);
    c->cursor = NULL;
    c->bad.code = 0;
    return es_link_open_sources(c->link, &c->next, STEP_EVENTS, &c->cursor, err);
}

/* Keeps jq busy, and takes one batch from it. */
static int advance(struct es_link_copier *c, bool *more, struct esdb_error *err) {
    int rc = 0;
    if (c->bad.code != 0 && es_jq_queue_is_empty(&c->jq.queue))
        rc = c->bad.code == ESDB_EINCOMPLETE ? skip_removed(c, err) : skip_bad(c, err);
    while (rc == 0 && *more && c->bad.code == 0 && es_jq_queue_has_room(&c->jq.queue))
        rc = send_batch(c, more, err);
    return rc == 0 && !es_jq_queue_is_empty(&c->jq.queue) ? receive(c, err) : rc;
}

int es_link_copier_step(struct es_link_copier *c, struct esdb_error *err) {
    uint64_t until = es_monotonic_ms() + STEP_MS;
    bool more = true;
    int rc = c->watch->erasures != c->erasures ? read_again(c, err) : 0;
    while (rc == 0 && (more || !es_jq_queue_is_empty(&c->jq.queue))) {
        rc = advance(c, &more, err);
        if (es_monotonic_ms() >= until)
            break;
    }
    if (rc == 0 && (is_due(c) || holds_events_back(c)))
        rc = save(c, err);
    return rc == OUTDATED ? read_again(c, err) : rc;
}

uint64_t es_link_copier_position(const struct es_link_copier *c) {
    return c->next.position;
}

/* ---- beginning and end ---- */

bool es_link_is_idle(const esdb_link *l) {
    struct esdb_event e;
    esdb_cursor *sources;
    uint64_t end;
    if (esdb_end_position(l->db, &end, NULL) < 0 || end >= l->checkpoint.position + SAVE_POSITIONS)
        return false;
    if (find_data_event(l) != ESDB_END || es_link_open_sources(l, &l->checkpoint, 0, &sources, NULL) < 0)
        return false;
    const int rc = esdb_cursor_next(sources, &e, NULL);
    esdb_cursor_close(sources);
    return rc == ESDB_END;
}

int es_link_copier_open(esdb_link *l, struct es_link_watch *watch, uint64_t node, uint64_t lease_ms,
                        struct es_link_copier **out, struct esdb_error *err) {
    struct es_link_copier *c = malloc(sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "%s", l->name);
    *c = (struct es_link_copier){.link = l, .watch = watch, .next = l->checkpoint, .speed_since_ms = es_monotonic_ms()};
    es_host_name(c->next.host, sizeof c->next.host);
    c->next.pid = (uint64_t)es_pid();
    c->next.node = node;
    c->next.lease_ms = lease_ms;
    c->next.events_per_second = 0;
    const struct esdb_query condition = {.flags = ESDB_FOLLOW, .select = esdb_selector_query(l->selector)->select};
    int rc = es_filter_init(&c->condition, &condition, err);
    if (rc == 0)
        rc = es_link_program_init(&c->jq, l, err);
    if (rc == 0)
        rc = esdb_batch_open(&c->frame) < 0 ? es_fail(err, -ENOMEM, "%s", l->name) : read_again(c, err);
    if (rc == 0)
        rc = save(c, err);
    if (rc < 0) {
        es_link_copier_close(c);
        return rc;
    }
    *out = c;
    return 0;
}

int es_link_copier_finish(struct es_link_copier *c, struct esdb_error *err) {
    bool due = c->unsaved > 0 || c->next.lease_ms > 0 || c->next.position > c->link->checkpoint.position;
    c->next.lease_ms = 0;
    int rc = due ? save(c, err) : 0;
    return rc == OUTDATED ? 0 : rc; /* the next runner reads those events again */
}

void es_link_copier_close(struct es_link_copier *c) {
    if (!c)
        return;
    es_link_program_release(&c->jq);
    es_filter_release(&c->condition);
    es_buffer_release(&c->scratch);
    esdb_batch_close(c->frame);
    esdb_cursor_close(c->cursor);
    free(c);
}
