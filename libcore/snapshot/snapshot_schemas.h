/* snapshot_schemas.h: whether the state in a snapshot was made from events in the form that the schemas give them now. The
 * snapshot's metadata says how its events were upcast (FORMAT.md, "Snapshots"). Only their types are compared, because the
 * snapshot may be all that is left of them. */
#ifndef ES_SNAPSHOT_SCHEMAS_H
#define ES_SNAPSHOT_SCHEMAS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* ---- of a fold, which records a checksum for each type in the member "schemas" ---- */

#define ES_SNAPSHOT_ALL_TYPES "*" /* no schema has this name */
#define ES_SCHEMA_CHECKSUM_ROOM 17

struct esdb_text es_snapshot_schema_checksum(const esdb_schemas *schemas, struct esdb_text type,
                                             char out[ES_SCHEMA_CHECKSUM_ROOM]);

/* `recorded` is the value of that member. */
bool es_snapshot_schemas_are_unchanged(const esdb_schemas *schemas, struct esdb_text recorded);

/* Writes that member into the empty `out`, for the same types. A state that was made without upcasting lists none, and may contain any. */
void es_snapshot_schemas_renew(const esdb_schemas *schemas, struct esdb_text recorded, struct es_buffer *out);

/* A state that is corrected by hand names its fold, but not the schemas, without which a fold that upcasts would pass over it. This
 * adds the present ones, for the types of that fold's latest snapshot up to its version. s->metadata then points into `room`. */
int es_snapshot_add_schemas(esdb *db, struct esdb_text stream, struct esdb_new_snapshot *s, struct es_buffer *room,
                            struct esdb_error *err);

/* ---- of a program, which records when it has read the schemas. These return 1 if the snapshot fits, 0, or an error. ---- */

/* upcasts: the load does so, with the current schemas. */
int es_aggregate_snapshot_fits(esdb *db, const struct esdb_snapshot *s, bool upcasts, struct esdb_error *err);

/* The same for a load that upcasts with `now`; NULL: it does not upcast. */
int es_aggregate_snapshot_fits_schemas(esdb *db, const struct esdb_snapshot *s, const esdb_schemas *now,
                                       struct esdb_error *err);

#endif
