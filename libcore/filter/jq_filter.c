#include "libcore/filter/jq_filter.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/libjq/jq_search.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/os/tiny_sizes.h"

#define SIZE_FIRST ES_SIZE(8u, ES_TINY_JQ_BATCHES, 1u)
#define SIZE_MAX_EVENTS ES_SIZE(4096u, ES_TINY_JQ_BATCHES, 2u)
#define BYTES_MAX (1u << 20) /* size of the waiting events if few of them need jq */

void es_select_init(struct es_select *s, const struct es_filter *f) {
    *s = (struct es_select){.filter = f, .size = SIZE_FIRST, .queue.takes_events = true};
}

void es_select_release(struct es_select *s) {
    es_jq_queue_release(&s->queue);
}

/* The filter may be compiled after es_select_init(). */
static void set_program(struct es_select *s) {
    const struct es_filter *f = s->filter;
    s->queue.program = f->rest;
    s->queue.follows = f->follows;
    s->queue.options = (struct es_jq_options){.timeout_ms = f->timeout_ms, .timeout_option = "--select-timeout"};
    s->queue.options.reports_mixed_types = !f->is_silent || f->follows;
    if (f->searches) {
        s->queue.options.searches = f->program;
        s->queue.options.compiles_late = !f->asks_always;
    }
}

int es_select_start(struct es_select *s, struct esdb_error *err) {
    set_program(s);
    return es_jq_queue_start(&s->queue, err);
}

/* The note is the event, its logged time, and its doubt if it has one. */
static int add(struct es_select *s, const struct esdb_event *e, bool ask, struct esdb_error *err) {
    struct es_jq_queue *q = &s->queue;
    uint64_t logged_us = es_logged_us(e);
    es_event_save(e, &q->open.notes);
    es_buffer_add(&q->open.notes, &logged_us, sizeof logged_us);
    if (ask && s->filter->doubt[0])
        es_buffer_add_string(&q->open.notes, s->filter->doubt);
    else if (ask && s->filter->searches && es_filter_judge_found(s->filter, e) != ES_VERDICT_ASK)
        es_jq_search_put(&q->open.lines, e); /* it passes the rest, or nobody would ask */
    else if (ask)
        es_jq_queue_put_event(q, e);
    return es_jq_queue_add(q, e->position, err);
}

/* Takes candidates from the source until a batch is full, or the source returns a non-zero code. */
static int fill(struct es_select *s, const struct esdb_event *first, es_select_source source, void *context,
                struct esdb_error *err) {
    struct es_jq_queue *q = &s->queue;
    set_program(s);
    s->err = (struct esdb_error){0};
    int rc = first ? add(s, first, true, err) : 0;
    while (rc == 0 && s->rc == 0 && q->open.asked < s->size && !es_jq_queue_is_full(q) &&
           q->open.notes.len < BYTES_MAX) {
        struct esdb_event e;
        enum es_verdict verdict;
        s->rc = source(context, &e, &verdict, &s->err);
        if (s->rc == 0)
            rc = add(s, &e, verdict == ES_VERDICT_ASK, err);
    }
    if (s->size < SIZE_MAX_EVENTS)
        s->size *= 2;
    return rc < 0 ? rc : es_jq_queue_send(q, err);
}

#define FAILURE "--select: the expression failed" /* records of parked events keep these words, so they must stay */

bool es_is_select_failure(struct esdb_text text, struct esdb_text stream_id) {
    return text.len > stream_id.len &&
           fmt_text_begins((struct esdb_text){text.at + stream_id.len, text.len - stream_id.len}, ": " FAILURE);
}

static int report(const struct esdb_event *e, struct esdb_text failure, struct esdb_error *err) {
    if (err && err->code == 0) {
        es_fail_stream(err, ESDB_ESELECT, e->stream_id, FAILURE " at position %llu%s%.*s",
                       (unsigned long long)e->position, failure.len ? ": " : "",
                       failure.len < ES_DOUBT_ROOM ? (int)failure.len : ES_DOUBT_ROOM, failure.len ? failure.at : "");
        err->offset = e->position;
    }
    return ESDB_ESELECT;
}

/* Returns the next event of the oldest batch that passes, or that must be reported. ESDB_END: none. */
static int take(struct es_select *s, struct esdb_event *out, struct esdb_error *err) {
    struct es_jq_reply r;
    int rc;
    while ((rc = es_jq_queue_next(&s->queue, &r, err)) == 0) {
        uint64_t logged_us;
        if (r.was_asked && r.verdict != ES_JQ_FAILED && !es_filter_decide(s->filter, r.verdict == ES_JQ_YES))
            continue;
        const char *after_event = es_event_restore(r.note.at, out), *doubt = after_event + sizeof logged_us;
        if (doubt < r.note.at + r.note.len)
            es_jq_queue_fail(&s->queue, &r, (struct esdb_text){doubt, (size_t)(r.note.at + r.note.len - doubt)});
        if (r.verdict == ES_JQ_FAILED && !s->reports)
            continue;
        memcpy(&logged_us, after_event, sizeof logged_us);
        es_logged_us_note(out, logged_us);
        return r.verdict == ES_JQ_FAILED ? report(out, r.failure, err) : 0;
    }
    return rc;
}

int es_select_next(struct es_select *s, const struct esdb_event *e, es_select_source source, void *context,
                   struct esdb_event *out, struct esdb_error *err) {
    int rc;
    while (s->rc == 0 || !es_jq_queue_is_empty(&s->queue)) {
        if (!e && es_jq_queue_is_empty(&s->queue)) { /* an event that is decided has nothing to wait for */
            enum es_verdict verdict;
            rc = source(context, out, &verdict, err);
            if (rc != 0 || verdict != ES_VERDICT_ASK)
                return rc;
            e = out;
        }
        if (s->rc == 0 && s->queue.failed == 0 && es_jq_queue_has_room(&s->queue)) {
            rc = fill(s, e, source, context, err);
            e = NULL;
            if (rc < 0)
                return rc;
        } else if ((rc = take(s, out, err)) != ESDB_END) {
            return rc;
        }
    }
    rc = s->rc;
    s->rc = 0;
    return es_pass_on(err, rc, &s->err);
}

void es_select_explain(const struct es_select *s, struct esdb_explain *x) {
    const struct es_jq_queue *q = &s->queue;
    x->asked_jq = q->asked;
    x->failed = q->failures.count;
    x->failed_position = q->failures.position;
    memcpy(x->failure, q->failures.text, sizeof x->failure);
}

const char *es_select_method(const struct es_select *s) {
    if (s->filter->asks_always)
        return "jq";
    return s->queue.asked > 0 ? "native, else jq" : "native";
}
