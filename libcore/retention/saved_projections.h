/* saved_projections.h: what the next run of a projection will find (fold/fold_named.c), read without taking its lock. */
#ifndef ES_RETENTION_SAVED_PROJECTIONS_H
#define ES_RETENTION_SAVED_PROJECTIONS_H

#include "format/limits.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/query/projection.h"

/* It owns all its members. */
struct es_saved_projection {
    char name[FMT_STREAM_ID_MAX + 1];
    esdb_selector *selector;
    struct es_stream_filter streams;
    struct es_projection made; /* position 0: its state is gone */
    uint64_t made_since;       /* this and the next: as in struct es_sub_record */
    bool accepts_removals;
    bool must_rebuild;
    bool is_discarded;             /* its state is gone, or an erasure has made it stale */
    bool has_had_state;            /* known although the state is gone */
    bool is_checked, lacks_events; /* see es_saved_projection_check() */
};

/* Appends all projections that have had a state to *out, which must be released after a failure too. */
int es_saved_projections_load(esdb *db, struct es_buffer *out, struct esdb_error *err);
void es_saved_projections_release(struct es_buffer *all);

/* Sets p->lacks_events if the log and the archives no longer have all the events that its state was made from. */
int es_saved_projection_check(esdb *db, struct es_saved_projection *p, struct esdb_error *err);

/* Sets *out if they would not have them either once a stream is permanently deleted. */
int es_saved_projection_lacks_others(esdb *db, const struct es_saved_projection *p, struct esdb_text stream, bool *out,
                                     struct esdb_error *err);

/* Returns whether a fold would find every removed event of the query in archives. */
bool es_archives_complete(esdb *db, const struct esdb_query *q);

/* Sets *out if the subscription is a projection that lacks events, either to go on or to be rebuilt. The caller knows
 * that it has had a state, of which a restore can leave no sign. */
int es_projection_is_stranded(esdb *db, struct esdb_text name, bool *out, struct esdb_error *err);

/* Sets *out if the subscription is a projection that was begun without its first events, and nobody has accepted that. */
int es_projection_began_late(esdb *db, struct esdb_text name, bool *out, struct esdb_error *err);

#endif
