/* pruner.h: writes events as JSON without the parts that a jq program cannot read. libjq gives the same outputs and the same
 * errors for such a text as for the whole event. README.md says why. */
#ifndef ES_FILTER_PRUNE_PRUNER_H
#define ES_FILTER_PRUNE_PRUNER_H

#include "libcore/esdb.h"
#include "libcore/filter/prune/reads.h"

struct es_pruner;

/* Accepts any text, and copies it. Returns NULL if there is no memory. */
struct es_pruner *es_pruner_open(struct esdb_text program, enum es_jq_purpose purpose);
void es_pruner_close(struct es_pruner *p); /* NULL is allowed */

/* Returns whether equal inputs certainly give equal answers. */
bool es_pruner_is_pure(const struct es_pruner *p);

/* The guard of a program that prints is its beginning, up to a `select(...)`. It is a program too, and reads less. If it gives
 * neither an output nor an error for an event, neither does the program. Returns its length, or 0 if there is none. */
size_t es_pruner_guard_len(const struct es_pruner *p);

/* Adds the event and a newline. If there is a guard, the guard's input and `separator` come first; that input is empty for an
 * event that cannot be pruned. Returns 0 or -ENOMEM. */
int es_pruner_put(const struct es_pruner *p, const struct esdb_event *e, char separator, struct es_buffer *out);

#endif
