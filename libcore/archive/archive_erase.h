/* archive_erase.h: esdb_archive_erase_all() as one step of an erasure from the whole store. */
#ifndef ES_ARCHIVE_ERASE_H
#define ES_ARCHIVE_ERASE_H

#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_hashed_ids.h"

/* The members without a comment are the arguments of esdb_archive_erase_all(). */
struct es_archive_erasure {
    const struct esdb_text *event_ids;
    size_t id_count;
    struct esdb_text source, reason;
    uint64_t *counts;
    void (*failed)(void *context, const char *key, const struct esdb_error *why);
    void *context;

    const struct es_hashed_id *hashed_ids; /* sorted; if not NULL, they replace event_ids, source and reason */

    /* Each id was found in events that had never left the log. An older copy of an archive cannot have those, so the index
     * is believed without a look at every file. */
    bool were_unarchived;
    bool *is_current; /* with that: set if esdb_archive_forget() would have no work, by the index; may be NULL */
    struct es_coverage *listed;                                /* gets the versions of all keys; may be NULL */
    void (*spared)(void *context, const struct esdb_event *e); /* it has a wanted id but not the source; may be NULL */
};

int es_archive_erase_ids(esdb_archive *a, const struct es_archive_erasure *request, struct esdb_error *err);

/* Lists the erasures of an archive's stream for es_archive_is_erased(). */
int es_archive_erasures(esdb_archive *a, const struct es_archive_entry *entry, struct es_buffer *out,
                        struct esdb_error *err);

#endif
