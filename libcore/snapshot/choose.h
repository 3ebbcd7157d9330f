/* choose.h: the snapshot from which a fold, an aggregate or another program continues.
 *
 * A reader gets the highest snapshot that concerns it and fits. If another program has saved that one, its state may have another
 * form, so it gives way to the reader's own highest one, provided that the events between them are there. A snapshot whose saver is
 * unnamed still replaces the reader's own of the same version, which is how users remove data from a state. */
#ifndef ES_SNAPSHOT_CHOOSE_H
#define ES_SNAPSHOT_CHOOSE_H

#include "libcore/snapshot/identity.h"

/* The functions that return an int return 1 for yes, 0 for no, or an error. */
struct es_snapshot_reader {
    void *context;
    es_snapshot_filter_fn *is_concerned; /* is asked about the last saved snapshot first */
    es_snapshot_filter_fn *is_own;
    int (*fits)(void *context, const struct esdb_snapshot *s, struct esdb_error *err); /* NULL: all do */
    int (*has_events)(void *context, uint64_t first_version, uint64_t last_version,
                      struct esdb_error *err); /* NULL: yes */
};

/* Chooses among the wanted snapshots. *out must be empty, and stays so if there is none. */
int es_snapshot_choose(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                       const struct es_snapshot_reader *reader, struct esdb_snapshot *out, struct esdb_error *err);

/* Chooses for a caller that does not say who it is. If a program saves snapshots of the stream, the caller may be that program, so it
 * gets none that a fold has saved, except by asking for exactly that one. Otherwise it gets the highest. *out is set only on success.
 * ESDB_ENOTFOUND: there is none; `err` then has a message only if a fold's was passed over. */
int es_snapshot_choose_for_program(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                                   struct esdb_snapshot *out, struct esdb_error *err);

#endif
