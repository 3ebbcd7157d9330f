/* jq_transform.c: passes events through a jq program: the public interface to jq_queue.h. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/base/event_json.h"
#include "libcore/filter/jq_queue.h"

struct esdb_jq {
    struct es_jq_queue queue;
    struct es_buffer output; /* output not taken yet, or what was last taken: see `taken` */
    struct es_buffer silent; /* u64 positions of events without output, likewise */
    bool taken;
};

int esdb_jq_open(struct esdb_text program, const struct esdb_jq_options *o, esdb_jq **out, struct esdb_error *err) {
    struct esdb_jq *t = calloc(1, sizeof *t);
    if (!t)
        return es_fail(err, -ENOMEM, "jq");
    t->queue.program = program;
    t->queue.options = (struct es_jq_options){
        .transform = true, .timeout_ms = o->timeout_ms, .arguments = o->arguments, .timeout_option = o->timeout_option};
    int rc = es_jq_queue_start(&t->queue, err);
    if (rc < 0) {
        free(t);
        return rc;
    }
    *out = t;
    return 0;
}

void esdb_jq_close(esdb_jq *t) {
    if (!t)
        return;
    es_jq_queue_release(&t->queue);
    es_buffer_release(&t->output);
    es_buffer_release(&t->silent);
    free(t);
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
    int rc = r->output_count > 0 ? es_buffer_add_text(&t->output, r->output)
                                 : es_buffer_add(&t->silent, &r->position, sizeof r->position);
    return rc < 0 ? es_fail(err, rc, "jq") : 0;
}

int esdb_jq_put(esdb_jq *t, const struct esdb_event *e, struct esdb_error *err) {
    es_event_json(e, &t->queue.open.lines);
    int rc = es_jq_queue_add(&t->queue, e->position, err);
    return rc < 0 ? rc : es_jq_queue_run(&t->queue, false, keep, t, err);
}

int esdb_jq_take(esdb_jq *t, bool all, struct esdb_text *output, struct esdb_error *err) {
    clear_taken(t);
    int rc = all ? es_jq_queue_run(&t->queue, true, keep, t, err) : 0;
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
