/* condition.h: conditions of an append: nothing that was read has changed since (esdb/decisions.h).
 *
 * A batch keeps its conditions as text, one JSON object after the other:
 *
 *     {"end_position":17,"history":"...","selector":{"all":true,"types":["Enrolled"],"tags":["course:7"]}}
 *
 * They are checked in two steps, so that the lock is held briefly however old they are: the committed events without
 * the lock, then only the later ones under it. b->searched records how far the first step came. */
#ifndef ES_APPEND_CONDITION_H
#define ES_APPEND_CONDITION_H

#include "libcore/batch/batch.h"
#include "libcore/log/recover.h"

/* Writes the condition for a query that has read everything before end_position. The caller frees *out. */
int es_condition_write(esdb *db, const struct esdb_query *q, uint64_t end_position, char **out, struct esdb_error *err);

/* Finds where the store ended before the read of one condition, as es_condition_write() wrote it. ESDB_EUSAGE: it is not one. */
int es_condition_end(struct esdb_text text, struct esdb_bookmark *out, struct esdb_error *err);

/* Checks the histories of the conditions. Errors as for esdb_bookmark_check. */
int es_conditions_check_history(esdb *db, const esdb_batch *b, struct esdb_error *err);

/* The first step. ESDB_ECONFLICT: the second step would report this conflict, too, and quickly. */
int es_conditions_search(esdb *db, esdb_batch *b, struct esdb_error *err);

/* The second step, up to the tail; append lock held, live index prepared. ESDB_EUNAVAILABLE: too much was appended since
 * the first one. */
int es_conditions_check(esdb *db, esdb_batch *b, const struct fmt_mark *tail, struct esdb_error *err);

#endif
