#include "libcore/link/link_copier.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/event_json.h"
#include "libcore/link/link_program.h"
#include "libcore/os/calls.h"
#include "libcore/query/copies.h"
#include "libcore/query/hidden.h"
#include "libcore/schema/large_numbers.h"

#define BATCH_EVENTS 4096u    /* for jq */
#define FRAME_SIZE (1u << 20) /* a frame is written at this size, so the largest event still fits */
#define STEP_EVENTS 65536u    /* examined by the cursor at a time */
#define STEP_MS 100u          /* a link's turn ends after this time */
#define SAVE_MS 1000u         /* a checkpoint without copies is written at most this often, */
#define SAVE_POSITIONS 4096u  /* and for events that were not selected only after so many */
#define SPEED_MS 1000u        /* the speed is measured over this time */
#define OUTDATED 1            /* result: something was erased, so the events that were read must be read again */

/* An event in jq. Its id, type, origin, schema version and large numbers are in the batch's `texts`. */
struct pending {
    uint64_t position, epoch_us;
    size_t at, id_len, type_len, origin_len, version_len, numbers_len;
};

/* A batch in jq. */
struct in_jq {
    struct es_buffer events; /* struct pending */
    struct es_buffer texts;
    uint64_t end; /* position of the cursor after it */
};

struct es_link_copier {
    esdb_link *link;
    struct es_link_watch *watch;
    esdb_cursor *cursor; /* owned */
    struct es_jq *jq;    /* owned */
    struct in_jq ring[ES_JQ_IN_FLIGHT];
    unsigned first, count;
    struct es_buffer lines, scratch;
    uint64_t single_until; /* events before this position go to jq one at a time, to find the one that kills it */
    struct esdb_error bad; /* code != 0: reading pauses at a report of the cursor, at position `offset` */
    bool was_overtaken;    /* see es_link_copier_was_overtaken() */
    uint64_t erasures;     /* of the watch, when the oldest unsaved event was read */

    esdb_batch *frame;              /* owned */
    struct es_link_checkpoint next; /* including the frame */
    uint64_t unsaved;               /* events processed since the last checkpoint */
    uint64_t saved_ms;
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

/* Appends the frame with its checkpoint. Returns OUTDATED instead if it may contain what was erased since it was read. */
static int save(struct es_link_copier *c, struct esdb_error *err) {
    struct esdb_receipt receipt;
    struct esdb_error why = {0};
    uint64_t now = es_monotonic_ms();
    bool has_copies = esdb_batch_count(c->frame) > 0;
    int rc = es_link_watch_catch_up(c->watch, err);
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

/* Checkpoints are events too: if every event that passes called for one, links would keep each other busy for ever. */
static bool is_due(const struct es_link_copier *c) {
    uint64_t ms = es_monotonic_ms() - c->saved_ms;
    if (esdb_batch_count(c->frame) > 0 || (c->next.lease_ms > 0 && ms >= c->next.lease_ms / 4))
        return true;
    return ms >= SAVE_MS && (c->unsaved > 0 || c->next.position - c->link->checkpoint.position >= SAVE_POSITIONS);
}

/* ---- the answers of jq ---- */

static struct in_jq *batch_at(struct es_link_copier *c, unsigned nth) {
    return &c->ring[(c->first + nth) % ES_JQ_IN_FLIGHT];
}

static struct es_link_source source_at(const struct in_jq *b, size_t i) {
    const struct pending *p = (const struct pending *)(const void *)b->events.at + i;
    const char *at = (const char *)b->texts.at + p->at, *version = at + p->id_len + p->type_len + p->origin_len;
    return (struct es_link_source){.position = p->position,
                                   .epoch_us = p->epoch_us,
                                   .event_id = {at, p->id_len},
                                   .event_type = {at + p->id_len, p->type_len},
                                   .origin = {at + p->id_len + p->type_len, p->origin_len},
                                   .schema_version = {version, p->version_len},
                                   .large_numbers = {version + p->version_len, p->numbers_len}};
}

/* Records the outcome for one event. */
static int settle(struct es_link_copier *c, const struct es_link_source *s, int outcome, const char *reason,
                  struct esdb_error *err) {
    int rc = outcome == ES_LINK_FAILED ? es_link_add_skip(c->frame, c->link, s, reason, &c->scratch, err) : outcome;
    if (rc < 0)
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

/* Takes `count` lines from the output, and returns the first. */
static struct esdb_text take_lines(struct esdb_text *output, uint32_t count) {
    struct esdb_text first = {"", 0};
    for (uint32_t i = 0; i < count && output->len > 0; i++) {
        const char *end = memchr(output->at, '\n', output->len);
        size_t len = end ? (size_t)(end - output->at) : output->len - 1;
        if (i == 0)
            first = (struct esdb_text){output->at, len};
        *output = (struct esdb_text){output->at + len + 1, output->len - len - 1};
    }
    return first;
}

static int take_results(struct es_link_copier *c, const struct in_jq *b, const struct es_jq_results *r,
                        struct esdb_error *err) {
    struct esdb_text output = r->output;
    char reason[ES_LINK_REASON_SIZE] = "";
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < r->count; i++) {
        struct es_link_source s = source_at(b, i);
        struct esdb_text answer = take_lines(&output, r->output_count[i]);
        int outcome = ES_LINK_FAILED;
        if (r->verdict[i] != ES_JQ_FAILED)
            outcome = es_link_add_copy(c->frame, c->link, &s, answer, &c->scratch, reason, err);
        else if (i == r->first_failed) /* beyond the wrapper's reach; only the first has a message */
            snprintf(reason, sizeof reason, "%.*s", (int)r->failure.len, r->failure.at);
        else
            snprintf(reason, sizeof reason, "the program halted, or the event is nested too deeply for jq");
        rc = settle(c, &s, outcome, reason, err);
    }
    return rc;
}

/* Waits for the oldest batch. Errors of jq go to `jq_err`. */
static int receive(struct es_link_copier *c, struct esdb_error *jq_err, struct esdb_error *err) {
    const struct in_jq *b = batch_at(c, 0);
    struct es_jq_results r;
    int rc = es_jq_receive(c->jq, &r, jq_err);
    if (rc < 0)
        return rc;
    c->first = (c->first + 1) % ES_JQ_IN_FLIGHT;
    c->count--;
    rc = take_results(c, b, &r, err);
    if (rc == 0)
        c->next.position = b->end;
    return rc;
}

/* ---- reading ---- */

static int add_event(struct es_link_copier *c, struct in_jq *b, const struct esdb_event *e) {
    struct pending p = {e->position, e->epoch_us, b->texts.len, e->event_id.len, e->event_type.len, 0, 0, 0};
    struct esdb_text version = es_link_schema_version(e->metadata);
    es_buffer_add_text(&b->texts, e->event_id);
    es_buffer_add_text(&b->texts, e->event_type);
    es_link_put_origin(&b->texts, e);
    p.origin_len = b->texts.len - p.at - p.id_len - p.type_len;
    p.version_len = version.len;
    es_buffer_add_text(&b->texts, version);
    size_t numbers_at = b->texts.len;
    if (es_event_json(e, &c->lines) || es_large_numbers_note(e, &b->texts) || es_buffer_check(&b->texts))
        return -ENOMEM;
    p.numbers_len = b->texts.len - numbers_at;
    return es_buffer_add(&b->events, &p, sizeof p);
}

static bool is_single(const struct es_link_copier *c) {
    return c->next.position < c->single_until;
}

/* An event that cannot be upcast ends the batch, since it must be recorded after those before it. So do events that
 * retention has removed. */
static int next_event(struct es_link_copier *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = esdb_cursor_next(c->cursor, out, &c->bad);
    if (rc == ESDB_EINCOMPLETE)
        c->bad.offset = esdb_cursor_position(c->cursor);
    if (rc == ESDB_EINVALID || rc == ESDB_EINCOMPLETE)
        return ESDB_END;
    es_pass_on(err, rc, &c->bad);
    c->bad.code = 0;
    return rc;
}

/* Records removed events as one that was skipped, once jq has nothing left. */
static int skip_removed(struct es_link_copier *c, struct esdb_error *err) {
    int rc = es_link_add_removal(c->frame, c->link, &c->bad, c->bad.offset, &c->scratch, err);
    if (rc < 0)
        return rc;
    c->bad.code = 0;
    c->next.next_skip++;
    c->next.checked = es_cursor_checked(c->cursor);
    c->was_overtaken = true;
    return 0;
}

/* Likewise an event that cannot be upcast. It may have been hidden meanwhile. */
static int skip_bad(struct es_link_copier *c, struct esdb_error *err) {
    struct in_jq *b = batch_at(c, 0);
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *stored = NULL;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = q.to_position = c->bad.offset;
    b->events.len = b->texts.len = c->lines.len = 0;
    c->bad.code = 0;
    int rc = esdb_cursor_resume(c->link->db, &q, NULL, 0, &stored, err);
    if (rc == 0 && (rc = esdb_cursor_next(stored, &e, err)) == 0 && add_event(c, b, &e) < 0)
        rc = es_fail(err, -ENOMEM, "%s", c->link->name);
    esdb_cursor_close(stored);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    struct es_link_source s = source_at(b, 0);
    return settle(c, &s, ES_LINK_FAILED, c->bad.text, err);
}

/* Reads a batch and sends it to jq. *more: the cursor may have further events right now. */
static int send_batch(struct es_link_copier *c, bool *more, struct esdb_error *jq_err, struct esdb_error *err) {
    struct in_jq *b = batch_at(c, c->count);
    uint32_t count = 0, most = is_single(c) ? 1 : BATCH_EVENTS;
    struct esdb_event e;
    int rc = 0;
    b->events.len = b->texts.len = c->lines.len = 0;
    for (; count < most && c->lines.len < ES_JQ_BATCH_SIZE && (rc = next_event(c, &e, err)) == 0; count++)
        if (add_event(c, b, &e) < 0)
            return es_fail(err, -ENOMEM, "%s", c->link->name);
    if (rc < 0) /* also for damage: a link never passes over an event */
        return rc;
    *more = rc == 0 || c->bad.code != 0;
    b->end = c->bad.code != 0 ? c->bad.offset : esdb_cursor_position(c->cursor);
    if (count == 0 && c->count == 0)
        c->next.position = b->end;
    if (count == 0)
        return 0;
    c->count++;
    return es_jq_send(c->jq, &c->lines, count, jq_err);
}

/* Forgets the batches in jq, and reads on from c->next.position. */
static int rewind_cursor(struct es_link_copier *c, struct esdb_error *err) {
    if (c->count > 0) {
        es_jq_close(c->jq);
        c->jq = NULL;
        c->count = 0;
    }
    esdb_cursor_close(c->cursor);
    c->cursor = NULL;
    c->bad.code = 0;
    int rc = c->jq ? 0 : es_link_program_open(c->link, &c->jq, err);
    return rc == 0 ? es_link_open_sources(c->link, &c->next, STEP_EVENTS, &c->cursor, err) : rc;
}

/* Forgets the frame too. */
static int read_again(struct es_link_copier *c, struct esdb_error *err) {
    if (esdb_batch_count(c->frame) > 0) {
        esdb_batch_clear(c->frame);
        c->next = c->link->checkpoint;
        c->unsaved = 0;
    }
    c->erasures = c->watch->erasures;
    return rewind_cursor(c, err);
}

/* The program ran out of time or memory, or crashed. An event is skipped for that only if it was alone in jq. */
static int survive_program(struct es_link_copier *c, const char *reason, struct esdb_error *err) {
    int rc = 0;
    if (is_single(c) && c->count == 1 && batch_at(c, 0)->events.len == sizeof(struct pending)) {
        struct es_link_source s = source_at(batch_at(c, 0), 0);
        rc = settle(c, &s, ES_LINK_FAILED, reason, err);
    } else {
        c->single_until = esdb_cursor_position(c->cursor);
    }
    return rc == 0 ? rewind_cursor(c, err) : rc;
}

/* Keeps jq busy, and takes one batch from it. */
static int advance(struct es_link_copier *c, bool *more, struct esdb_error *err) {
    struct esdb_error jq_err = {0};
    int rc = 0;
    if (c->bad.code != 0 && c->count == 0)
        rc = c->bad.code == ESDB_EINCOMPLETE ? skip_removed(c, err) : skip_bad(c, err);
    while (rc == 0 && *more && c->bad.code == 0 && (is_single(c) ? c->count == 0 : es_jq_room(c->jq) > 0))
        rc = send_batch(c, more, &jq_err, err);
    if (rc == 0 && c->count > 0)
        rc = receive(c, &jq_err, err);
    if (jq_err.code == ESDB_EUSAGE || jq_err.code == ESDB_EDENIED) {
        *more = true;
        return survive_program(c, jq_err.text, err);
    }
    es_pass_on(err, jq_err.code, &jq_err);
    return rc;
}

int es_link_copier_step(struct es_link_copier *c, struct esdb_error *err) {
    uint64_t until = es_monotonic_ms() + STEP_MS;
    bool more = true;
    int rc = c->watch->erasures != c->erasures ? read_again(c, err) : 0;
    while (rc == 0 && (more || c->count > 0)) {
        rc = advance(c, &more, err);
        if (es_monotonic_ms() >= until)
            break;
    }
    if (rc == 0 && is_due(c))
        rc = save(c, err);
    return rc == OUTDATED ? read_again(c, err) : rc;
}

uint64_t es_link_copier_position(const struct es_link_copier *c) {
    return c->next.position;
}

bool es_link_copier_was_overtaken(struct es_link_copier *c) {
    bool was = c->was_overtaken;
    c->was_overtaken = false;
    return was;
}

/* ---- beginning and end ---- */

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
    int rc = esdb_batch_open(&c->frame) < 0 ? es_fail(err, -ENOMEM, "%s", l->name) : read_again(c, err);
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
    for (unsigned i = 0; i < ES_JQ_IN_FLIGHT; i++) {
        es_buffer_release(&c->ring[i].events);
        es_buffer_release(&c->ring[i].texts);
    }
    es_buffer_release(&c->lines);
    es_buffer_release(&c->scratch);
    esdb_batch_close(c->frame);
    es_jq_close(c->jq);
    esdb_cursor_close(c->cursor);
    free(c);
}
