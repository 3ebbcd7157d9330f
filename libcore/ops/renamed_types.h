/* renamed_types.h: a reader is left behind by a renaming if its filters know a former name of the type, but not the current one. */
#ifndef ES_OPS_RENAMED_TYPES_H
#define ES_OPS_RENAMED_TYPES_H

#include "libcore/esdb.h"

/* Warns of each reader that a registered schema leaves behind. Names that were former ones already `before` do not count.
 * Also names the readers that select a former name and upcast, because their programs now see another name. */
void es_warn_of_renaming(esdb *db, const struct esdb_schema *def, const esdb_schemas *before);

/* The texts are valid during the call. */
typedef void es_left_behind_fn(void *context, const char *problem, const char *advice);

/* Calls `tell` for each schema that has left this link, or else this subscription or projection, behind. */
int es_check_renamed_types(esdb *db, struct esdb_text name, bool is_link, es_left_behind_fn *tell, void *context,
                           struct esdb_error *err);

#endif
