/* named_texts.h: the texts by which an erasure selects its events, and whether a saved state still contains one of them.
 *
 * A text counts only as a whole. So "ann@example.org" is in "Ann <ann@example.org>", but neither in "joann@example.org" nor in
 * "ann@example.org.uk". In JSON, only strings and keys are searched, since a number there says nothing about a person. */
#ifndef ES_RETENTION_NAMED_TEXTS_H
#define ES_RETENTION_NAMED_TEXTS_H

#include "libcore/base/buffer.h"
#include "libcore/base/pool.h"
#include "libcore/esdb.h"

/* Begins as all zeros. */
struct es_named_texts {
    struct es_buffer list; /* struct esdb_text */
    struct es_pool texts;
    struct es_buffer decoded;
};

/* Takes the tags, the values of `where`, and the strings of `match` that an event must have. Borrows from q. 0 or -ENOMEM. */
int es_named_texts_take(struct es_named_texts *n, const struct esdb_query *q);
void es_named_texts_release(struct es_named_texts *n);

/* Returns 1 if the state contains one of them, 0, or -ENOMEM. */
int es_named_texts_find(struct es_named_texts *n, struct esdb_text state, bool is_json);

#endif
