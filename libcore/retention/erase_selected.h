/* erase_selected.h: esdb-scavenge --erase-selected. Events are taken by stream and version, since others may have the same ids. */
#ifndef ES_RETENTION_ERASE_SELECTED_H
#define ES_RETENTION_ERASE_SELECTED_H

#include "libcore/archive/archive_missed.h"
#include "libcore/base/buffer.h"
#include "libcore/base/pool.h"
#include "libcore/esdb.h"

/* Begins as all zeros. */
struct es_erasing {
    struct esdb_event *events; /* in order of position; without data and metadata */
    size_t count;
    size_t erased;         /* so many of them, from the first on */
    struct esdb_error gap; /* why there may be more; code 0: there are not */
    struct es_archive_pass pass;
    struct es_coverage versions; /* of the events, by the hashes of their streams */
    struct es_buffer states; /* struct es_saved_state: those that would keep a text of the filters (erase_states.h) */
    bool has_old_states;     /* such a text is in copies of states that only await a compaction */
    size_t given_up;         /* so many of `states` were discarded */
    struct es_buffer list;
    struct es_pool texts;
};

/* Finds the selected events, deleted and truncated ones too, in the log, in the store's own archives, in the directories of its
 * archive policies, and in `other`, which may be NULL. An event is selected if it passes the filters as it is stored, or after
 * upcasting. Erases nothing. */
int es_erasing_find(struct es_erasing *x, esdb *db, const struct esdb_query *q, esdb_archive *other,
                    struct esdb_error *err);

/* For a dry run: adds the events that esdb_event_erase_from() would erase, apart from those in the quarantine. They have no
 * position, type or order, since only a copy may be left of them. */
int es_erasing_find_id(struct es_erasing *x, esdb *db, struct esdb_text id, struct esdb_text source,
                       esdb_archive *other, struct esdb_error *err);

/* For a dry run: refuses as the erasure would (only_copies.h), or names the saved states that it would give up. q == NULL: the
 * events were found by their ids and `source`. */
int es_erasing_preview(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_text source,
                       const struct esdb_consent *consent, struct esdb_error *err);

/* Before an erasure by ids, whose archives are in db->archives: asks the guard about its events, and checks it. */
struct es_erasure_request;
struct es_state_guard;
int es_erasing_ask_of_ids(esdb *db, const struct es_erasure_request *request, struct es_state_guard *guard,
                          struct esdb_error *err);

/* Erases them, from the locations that are open for writing too. The caller reports the others: esdb_archive_places().
 * ESDB_ENEEDED: as for esdb_event_erase_with(). */
int es_erasing_apply(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_text reason,
                     const struct esdb_consent *consent, struct esdb_error *err);

void es_erasing_release(struct es_erasing *x);

#endif
