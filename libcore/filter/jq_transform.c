/* jq_transform.c: passes events through a jq program. A program of a common form is evaluated here, and libjq is started
 * only when an event needs it. The outputs of later events then wait in the queue, as notes, to keep their order. */
#include "libcore/filter/jq_transform.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/base/pool.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/os/tiny_sizes.h"

/* The entries in a batch, most of which may only wait for an earlier one. */
#define WAITING_MAX ES_SIZE(4096, ES_TINY_JQ_BATCHES, 2)
#define NOTES_MAX (1u << 20) /* bytes of their output */

struct esdb_jq {
    struct es_jq_queue queue;
    struct es_jq_native native;
    struct es_pool memory;   /* the program and its arguments */
    size_t waiting;          /* entries in the open batch */
    struct es_buffer output; /* output not taken yet, or what was last taken: see `taken` */
    struct es_buffer silent; /* u64 positions of events without output, likewise */
    bool taken;
    bool keeps_failed;       /* then the note of an entry with a line is its event, from es_event_save() */
    struct es_buffer failed; /* for each failure: struct failed_header, the reason, that note */
    size_t dropped;          /* bytes at the beginning of `failed` */
};

struct failed_header {
    size_t reason_len;
    bool has_output;
};

/* Only libjq checks arguments, and explains syntax errors. */
static int compile(struct esdb_jq *t, struct esdb_error *err) {
    struct es_jq_queue *q = &t->queue;
    struct esdb_text *arguments = &q->options.arguments;
    if (es_pool_keep(&t->memory, &q->program) < 0 || (arguments->at && es_pool_keep(&t->memory, arguments) < 0))
        return es_fail(err, -ENOMEM, "jq");
    if (!arguments->at)
        es_jq_native_init(&t->native, q->program, ES_KEEPS_LONG_INTEGERS);
    return t->native.program ? 0 : es_jq_queue_start(q, err);
}

int esdb_jq_open(struct esdb_text program, const struct esdb_jq_options *o, esdb_jq **out, struct esdb_error *err) {
    struct esdb_jq *t = calloc(1, sizeof *t);
    if (!t)
        return es_fail(err, -ENOMEM, "jq");
    t->queue.program = program;
    t->queue.takes_events = true;
    t->queue.options = (struct es_jq_options){
        .transform = true, .timeout_ms = o->timeout_ms, .arguments = o->arguments, .timeout_option = o->timeout_option};
    int rc = compile(t, err);
    if (rc < 0) {
        esdb_jq_close(t);
        return rc;
    }
    *out = t;
    return 0;
}

void esdb_jq_close(esdb_jq *t) {
    if (!t)
        return;
    es_jq_queue_release(&t->queue);
    es_jq_native_release(&t->native);
    es_pool_release(&t->memory);
    es_buffer_release(&t->output);
    es_buffer_release(&t->silent);
    es_buffer_release(&t->failed);
    free(t);
}

void es_jq_stop(esdb_jq *t) {
    es_jq_queue_release(&t->queue);
}

/* ---- native evaluation ---- */

bool es_jq_is_native(const esdb_jq *t) {
    return t->native.program != NULL;
}

struct esdb_text es_jq_at_once(esdb_jq *t, const struct esdb_event *e, char *room, size_t size) {
    return es_jq_print_natively(t->native.program, e, room, size, NULL);
}

/* ---- events on which the program has failed ---- */

void es_jq_keep_failed(esdb_jq *t) {
    assert(es_jq_is_idle(t));
    t->keeps_failed = true;
}

static void save_without_contents(struct esdb_event e, struct es_buffer *notes) {
    e.data = e.metadata = (struct esdb_text){NULL, 0};
    es_event_save(&e, notes);
}

static int add_failed(struct esdb_jq *t, const struct es_jq_reply *r) {
    struct failed_header header = {.reason_len = r->failure.len, .has_output = r->output.len > 0};
    es_buffer_add(&t->failed, &header, sizeof header);
    es_buffer_add_text(&t->failed, r->failure);
    es_buffer_add_text(&t->failed, r->note);
    return es_buffer_check(&t->failed);
}

/* Returns the offset of the next one. */
static size_t read_oldest_failed(const struct esdb_jq *t, struct es_jq_failed_event *out) {
    assert(t->dropped < t->failed.len);
    const char *at = t->failed.chars + t->dropped;
    struct failed_header header;
    memcpy(&header, at, sizeof header);
    at += sizeof header;
    out->reason = (struct esdb_text){at, header.reason_len};
    out->has_output = header.has_output;
    at = es_event_restore(at + header.reason_len, &out->event);
    return (size_t)(at - t->failed.chars);
}

bool es_jq_oldest_failed(const esdb_jq *t, struct es_jq_failed_event *out) {
    if (t->failed.len == 0)
        return false;
    read_oldest_failed(t, out);
    return true;
}

void es_jq_drop_oldest_failed(esdb_jq *t) {
    struct es_jq_failed_event oldest;
    t->dropped = read_oldest_failed(t, &oldest);
    if (t->dropped == t->failed.len)
        t->dropped = t->failed.len = 0;
}

/* ---- events in order ---- */

bool es_jq_is_idle(const esdb_jq *t) {
    return t->waiting == 0 && es_jq_queue_is_empty(&t->queue);
}

/* Discards what was taken last. */
static void clear_taken(struct esdb_jq *t) {
    if (t->taken)
        t->output.len = t->silent.len = 0;
    t->taken = false;
}

static int keep(void *context, const struct es_jq_reply *r, struct esdb_error *err) {
    struct esdb_jq *t = context;
    clear_taken(t);
    struct esdb_text lines = r->was_asked ? r->output : r->note;
    int rc = es_buffer_add_text(&t->output, lines);
    if (rc == 0 && t->keeps_failed && r->verdict == ES_JQ_FAILED)
        rc = add_failed(t, r);
    else if (rc == 0 && lines.len == 0)
        rc = es_buffer_add(&t->silent, &r->position, sizeof r->position);
    return rc < 0 ? es_fail(err, rc, "jq") : 0;
}

static int run(struct esdb_jq *t, bool all, struct esdb_error *err) {
    int rc = es_jq_queue_run(&t->queue, all, keep, t, err);
    if (t->queue.open.entries.len == 0)
        t->waiting = 0;
    return rc;
}

int esdb_jq_put(esdb_jq *t, const struct esdb_event *e, struct esdb_error *err) {
    struct es_jq_entries *batch = &t->queue.open;
    struct esdb_text lines = es_jq_native_lines(&t->native, e);
    if (lines.at && es_jq_is_idle(t))
        return keep(t, &(struct es_jq_reply){.position = e->position, .note = lines}, err);
    if (lines.at)
        es_buffer_add_text(&batch->notes, lines);
    else
        es_jq_queue_put_event(&t->queue, e);
    if (!lines.at && t->keeps_failed)
        save_without_contents(*e, &batch->notes);
    int rc = es_jq_queue_add(&t->queue, e->position, err);
    t->waiting++;
    return rc < 0 ? rc : run(t, t->waiting == WAITING_MAX || batch->notes.len > NOTES_MAX, err);
}

int esdb_jq_take(esdb_jq *t, bool all, struct esdb_text *output, struct esdb_error *err) {
    clear_taken(t);
    int rc = all ? run(t, true, err) : 0;
    if (rc < 0)
        return rc;
    t->taken = true;
    *output = es_buffer_text(&t->output);
    return 0;
}

size_t esdb_jq_without_output(const esdb_jq *t, const uint64_t **positions) {
    *positions = (const uint64_t *)(const void *)t->silent.at;
    return t->taken ? t->silent.len / sizeof **positions : 0;
}

void esdb_jq_get_failures(const esdb_jq *t, struct esdb_jq_failures *out) {
    *out = t->queue.failures;
}
