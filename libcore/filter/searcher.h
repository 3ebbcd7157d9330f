/* searcher.h: a helper for the searches of -E that belongs to one thread of a scan.
 *
 * It only saves time, and reports nothing. An event that it does not decide keeps ES_VERDICT_ASK, so the cursor asks its own helper,
 * and reports a failure or a time-out if it really gets to that event. */
#ifndef ES_FILTER_SEARCHER_H
#define ES_FILTER_SEARCHER_H

#include "libcore/filter/filter.h"

/* {0} at first. */
struct es_searcher {
    struct es_buffer lines; /* of the next batch: es_jq_search_put() */
    struct es_jq *jq;       /* owned; NULL: not running */
    bool has_given_up;
};

/* Sends the `count` lines and waits. Returns an enum es_jq_verdict for each, valid until the next call, or NULL. */
const uint8_t *es_searcher_ask(struct es_searcher *s, const struct es_filter *f, uint32_t count);

void es_searcher_release(struct es_searcher *s);

#endif
