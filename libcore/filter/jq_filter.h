/* jq_filter.h: filters events with jq if --select has no native form. Undecided events are queued in order with the
 * others, so that reading and filtering overlap. jq only decides; it would print numbers above 2^53 inexactly. */
#ifndef ES_FILTER_JQ_FILTER_H
#define ES_FILTER_JQ_FILTER_H

#include "libcore/base/error.h"
#include "libcore/filter/filter.h"
#include "libcore/filter/libjq/jq_queue.h"

struct es_select {
    const struct es_filter *filter; /* borrowed */
    bool reports;             /* an event on which jq fails is ESDB_ESELECT, and not just counted; set by the caller */
    struct es_jq_queue queue; /* its notes are the events */
    uint32_t size;            /* number of events for jq in the next batch: few at first, for an early result */
    int rc;                   /* the code that the source returned after the queued events; 0: it has more */
    struct esdb_error err;
};

/* Returns the next candidate: 0 and *verdict yes or ask, or any other result of esdb_cursor_next(). */
typedef int (*es_select_source)(void *context, struct esdb_event *e, enum es_verdict *verdict, struct esdb_error *err);

void es_select_init(struct es_select *s, const struct es_filter *f);
void es_select_release(struct es_select *s);

/* Starts jq immediately, so that errors in the expression are reported at once. ESDB_EUSAGE and other errors of
 * es_jq_open. */
int es_select_start(struct es_select *s, struct esdb_error *err);

/* Returns whether events are queued: then the source must not be read directly. */
static inline bool es_select_waiting(const struct es_select *s) {
    return !es_jq_queue_is_empty(&s->queue);
}

/* Returns the next event that passes. e: a first candidate that was already taken from the source and must be decided
 * by jq, or NULL. Returns 0 (*out is valid until the next call), ESDB_ESELECT, or the source's result. */
int es_select_next(struct es_select *s, const struct esdb_event *e, es_select_source source, void *context,
                   struct esdb_event *out, struct esdb_error *err);

/* Returns whether this is the text of ESDB_ESELECT for an event of the stream. */
bool es_is_select_failure(struct esdb_text text, struct esdb_text stream_id);

/* Sets what jq was asked and where it failed. The second returns the value for x->select. */
void es_select_explain(const struct es_select *s, struct esdb_explain *x);
const char *es_select_method(const struct es_select *s);

#endif
