/* fold_count.c: counts the events for which an expression is true. Most are decided immediately; the others are sent to
 * jq in batches. */
#include <stdio.h>

#include "libcore/filter/mistakes.h"
#include "libcore/filter/native/predicate.h"
#include "libcore/fold/fold.h"

/* What an answer needs of its event. */
struct note {
    uint32_t state;
    uint64_t version;
};

int es_fold_count_open(esdb_fold *f, struct esdb_error *err) {
    f->jq.program = f->program;
    f->jq.takes_events = true;
    f->jq.options.reports_mixed_types = true;
    es_warn_of_mistakes(&(struct esdb_query){.select = f->program});
    int rc = es_predicate_compile(f->program, &f->predicate, err);
    return rc == ESDB_END ? es_jq_queue_start(&f->jq, err) : rc;
}

static int take(void *context, const struct es_jq_reply *r, struct esdb_error *err) {
    esdb_fold *f = context;
    char what[324];
    struct note n;
    memcpy(&n, r->note.at, sizeof n);
    f->state[n.state].count += r->verdict == ES_JQ_YES;
    if (r->verdict != ES_JQ_FAILED)
        return 0;
    snprintf(what, sizeof what, "the expression failed: %.*s", (int)r->failure.len, r->failure.at);
    return es_fold_invalid(f, es_fold_name(f, &f->state[n.state]), n.version, r->position, what, err);
}

int es_fold_count_put(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err) {
    int answer = f->predicate ? es_predicate_eval_noting(f->predicate, e, &f->mixed_types) : ES_PREDICATE_ASK;
    if (answer != ES_PREDICATE_ASK) {
        f->state[state].count += answer == ES_PREDICATE_YES;
        return 0;
    }
    struct note n = {state, e->version};
    es_jq_queue_put_event(&f->jq, e);
    es_buffer_add(&f->jq.open.notes, &n, sizeof n);
    int rc = es_jq_queue_add(&f->jq, e->position, err);
    return rc < 0 ? rc : es_jq_queue_run(&f->jq, false, take, f, err);
}

int es_fold_count_flush(esdb_fold *f, struct esdb_error *err) {
    if (f->mixed_types.is_found)
        es_mixed_types_warn(&f->mixed_types);
    return es_jq_queue_run(&f->jq, true, take, f, err);
}
