#include "libcore/filter/searcher.h"

#include "libcore/filter/libjq/jq_search.h"

#define BATCH_MS_MAX 250u /* of processor time: a cursor that is closed must wait for its threads */

static int start(struct es_searcher *s, const struct es_filter *f) {
    const uint32_t timeout_ms = f->timeout_ms > 0 && f->timeout_ms < BATCH_MS_MAX ? f->timeout_ms : BATCH_MS_MAX;
    return s->jq ? 0 : es_jq_search_open(f->program, timeout_ms, &s->jq, NULL);
}

const uint8_t *es_searcher_ask(struct es_searcher *s, const struct es_filter *f, uint32_t count) {
    struct es_jq_results results;
    if (!s->lines.failed && start(s, f) == 0 && es_jq_send(s->jq, &s->lines, count, NULL) == 0 &&
        es_jq_receive(s->jq, &results, NULL) == 0)
        return results.verdict;
    es_searcher_release(s);
    s->has_given_up = true;
    return NULL;
}

void es_searcher_release(struct es_searcher *s) {
    es_jq_close(s->jq);
    s->jq = NULL;
    es_buffer_release(&s->lines);
}
