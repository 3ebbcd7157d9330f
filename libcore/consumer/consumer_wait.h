/* consumer_wait.h: which commits wake a consumer. */
#ifndef ES_CONSUMER_WAIT_H
#define ES_CONSUMER_WAIT_H

#include "libcore/consumer/consumer.h"
#include "libcore/query/interest.h"

/* The members of a group also wait for each other's checkpoints. */
static inline struct es_interest es_consumer_interest(const struct es_consumer *c) {
    const struct es_interest every_commit = {0};

    return c->group ? every_commit : es_cursor_interest(es_consumer_cursor(c));
}

/* Like esdb_cursor_wait() for es_consumer_cursor(). */
static inline int es_consumer_wait_for_events(struct es_consumer *c, int timeout_ms) {
    const struct es_interest interest = es_consumer_interest(c);

    return es_cursor_wait_for(es_consumer_cursor(c), &interest, timeout_ms, &c->err);
}

#endif
