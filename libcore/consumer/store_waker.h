/* store_waker.h: a descriptor that becomes readable when events are appended, for poll() together with other
 * descriptors. A thread with its own handle waits for them. */
#ifndef ES_CONSUMER_STORE_WAKER_H
#define ES_CONSUMER_STORE_WAKER_H

#include "libcore/query/interest.h"

struct es_waker;

int es_waker_start(const esdb *db, struct es_waker **out); /* 0 or a code */
void es_waker_stop(struct es_waker *w);                    /* NULL is fine */
/* Makes the descriptor readable, once, when there is an event at or after `position`. An event outside the interest does so
 * only after up to a second. */
void es_waker_arm(struct es_waker *w, uint64_t position, struct es_interest interest);
void es_waker_rest(struct es_waker *w); /* clears the descriptor */
int es_waker_fd(const struct es_waker *w);

#endif
