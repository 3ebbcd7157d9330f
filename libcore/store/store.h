/* store.h: what the library uses of this folder besides esdb.h. */
#ifndef ES_STORE_STORE_H
#define ES_STORE_STORE_H

#include "format/event.h"
#include "libcore/files/handle.h"
#include "libcore/os/calls.h"

/* Creates a store as esdb_create does. state: the store belongs to a node from the beginning, with this incarnation;
 * NULL: it is standalone. */
struct es_raft_state;
int es_create(const char *path, const struct esdb_settings *settings, uint64_t incarnation, struct es_raft_state *state,
              struct esdb_error *err);

/* Opens a directory with a log but without settings. The append lock is not taken yet. */
int es_open_bare(const char *path, const struct esdb_settings *settings, esdb **out, struct esdb_error *err);

/* Appends a single event, whatever the version of its stream. */
int es_append_one(esdb *db, const struct esdb_new_event *e, unsigned flags, struct esdb_error *err);

/* For whoever is about to remove events by the tombstones that are visible by now: sets *out if proofs were requested.
 * A node learns that from its log, and store.yaml then follows if it can be written. */
int es_has_proofs(esdb *db, bool *out, struct esdb_error *err);

/* Erases events in quarantine too: overwrites those that `goes` selects. In a file with such an event, or with `text`,
 * also overwrites everything else but complete events and headers of frames. Adds the number of erased events to
 * *count. Needs no lock. */
int es_quarantine_erase(esdb *db, bool (*goes)(void *context, const struct fmt_event *e), void *context,
                        struct esdb_text text, uint64_t *count, struct esdb_error *err);

/* Steps shared by opening and creating. */
esdb *es_new_handle(const char *path, unsigned flags); /* NULL: out of memory */
int es_open_store_directory(esdb *db, struct esdb_error *err);
int es_learn_owner(esdb *db, struct esdb_error *err); /* new files get the directory's owner and group */
int es_open_lock(esdb *db, struct esdb_error *err);
int es_check_file_system(const esdb *db, enum es_fs fs, struct esdb_error *err); /* ESDB_EDENIED: not for appends */
int es_check_settings(const struct esdb_settings *s, struct esdb_error *err);

/* Like esdb_open(), for the library's own handles, whose cursors cannot read archives. */
[[nodiscard]] int es_open(const char *path, unsigned flags, esdb **out, struct esdb_error *err);

#endif
