/* restore.h: every kind of restore, with the choices that the public functions lack. */
#ifndef ES_BACKUP_RESTORE_H
#define ES_BACKUP_RESTORE_H

#include "libcore/esdb.h"

/* What a restore has done about the erasures and revocations that came after its end. */
struct es_repeated {
    bool knows_original;  /* es_restoring.original is the original of the backup, or may be */
    uint64_t erasures;    /* of events, and permanent deletions of streams */
    uint64_t revocations; /* and withdrawals of trust */
};

struct es_restoring {
    struct esdb_restore_options o;
    const struct esdb_verify_options *salvage; /* receives the losses; NULL: damage is an error */
    bool checks_past;    /* ESDB_EINCOMPLETE also if events that the store had at that end were removed since */
    bool names_erased;   /* notices name the streams that lack events because of later erasures */
    bool skips_erasures; /* and revocations, that the backup has recorded after that end */
    bool is_fetched;     /* from a continuous backup: its sealed segments are checked and durable */
    const char *newer;   /* a later state of that, whose erasures and revocations apply; NULL: none */
    const char *archive; /* a directory whose archives the store need not get (restore_omitted.h); NULL: none */
    /* A directory that takes the place of o.erasures if it has the store of which the backup was made. Whatever it holds, the
     * restore goes on; ESDB_EINCOMPLETE: it could not be read whole. NULL: none. */
    const char *original;
    struct es_repeated *repeated; /* is set together with the result; may be NULL */
};

int es_restore(const char *backup, const char *target, const struct es_restoring *how, struct esdb_backup_result *out,
               struct esdb_error *err);

bool es_is_restored_file(const char *folder, const char *name); /* es_is_store_file(), and archives */

#endif
