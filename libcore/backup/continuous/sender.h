/* sender.h: checks the files of a store, and sends what a manifest lacks of them. TARGET.md section 4. */
#ifndef ES_BACKUP_CONTINUOUS_SENDER_H
#define ES_BACKUP_CONTINUOUS_SENDER_H

#include "libcore/backup/target_manifest.h"

enum {
    ES_AGAIN = 1,     /* nothing is wrong, but the work needs another pass */
    ES_OTHER_HISTORY, /* the history at the target cannot be continued */
};

struct es_sender {
    const struct es_target *target;
    struct es_object last;              /* the latest key */
    struct es_target_manifest manifest; /* the latest one that was stored, with its runs */
    bool needs_manifest;                /* no run may be sent before the next one */
    struct es_buffer known;             /* struct es_file_part: stored pieces, which the next manifest may name */
    struct es_buffer content;           /* room for one object */
    size_t sorted;                      /* how many of the known pieces are sorted; only those can be looked up */
    uint64_t files, rewrites;           /* the sums of the last pass that looked at all files */
    uint64_t passes;                    /* how many have begun without needing a manifest */
    uint64_t sent;                      /* bytes of the store's files */
    struct es_buffer damaged; /* identities of archives that have failed their check, and need not be read again */
    uint64_t warned;          /* checksum of the latest warnings about archives, which are not repeated */
    size_t lacking_archives;
};

/* Returns the key of a new object, without offset, size and hash. No key is ever used twice. */
struct es_object es_sender_key(struct es_sender *s, enum es_object_kind kind, struct es_log_end end);

/* Forgets all pieces but those of the newest state of m. One with a fault will be sent again. 0 or -ENOMEM. */
int es_sender_know(struct es_sender *s, const struct es_target_manifest *m);

/* Returns whether an earlier state is older than the target keeps them, so that the next manifest drops it. */
bool es_state_has_expired(const struct es_sender *s, const struct es_state *past);

/* Sends what is new as a run; or as pieces, sets needs_manifest, and fills *next but for its key and id. Release that in
 * any case. ES_AGAIN: compaction has overtaken us. ES_OTHER_HISTORY: the log does not continue what was sent. */
int es_send(struct es_sender *s, esdb *db, struct es_target_manifest *next, struct esdb_error *err);

#endif
