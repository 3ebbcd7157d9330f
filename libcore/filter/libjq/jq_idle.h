/* jq_idle.h: helpers that have compiled a program and wait for its next user, since compiling takes as long as hundreds of events.
 *
 * They belong to the process, and serve all its threads and stores. A helper is found by a key that contains the text of its
 * program, so it is never out of date; and jq remembers nothing from one input to the next. They end when the last store is
 * closed, and at exit. A forked child begins without any. */
#ifndef ES_FILTER_LIBJQ_JQ_IDLE_H
#define ES_FILTER_LIBJQ_JQ_IDLE_H

#include "libcore/base/buffer.h"
#include "libcore/os/child.h"

#define ES_JQ_IDLE_MAX 64u /* each takes two descriptors */

/* Gives the caller a living helper with this key. False: there is none. */
bool es_jq_idle_take(struct esdb_text key, struct es_process *out);

/* Takes over a helper that owes no answer, and its key, if a store is open. The caller releases both in any case. */
void es_jq_idle_offer(struct es_buffer *key, struct es_process *process);

void es_jq_idle_end_all(void);

void es_jq_idle_store_opened(void);
void es_jq_idle_store_closed(void);

#endif
