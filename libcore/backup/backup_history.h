/* backup_history.h: tells whether the log of a backup is the beginning of a store's log. FORMAT.md section 2. */
#ifndef ES_BACKUP_BACKUP_HISTORY_H
#define ES_BACKUP_BACKUP_HISTORY_H

#include <inttypes.h>

#include "libcore/backup/backup_reader.h"
#include "libcore/index/backup_ends.h"

/* The first line of store.yaml in a tar archive: the index and checksum of the last frame. FORMAT.md section 2. */
#define ES_END_NOTE "# backup end: %016" PRIx64 " %016" PRIx64 "\n"
#define ES_END_NOTE_SIZE sizeof "# backup end: 0123456789abcdef 0123456789abcdef\n"
/* Its second line: no_archive of the manifest, as one digit. */
#define ES_OPTION_NOTE "# no archive: %1d\n"
#define ES_OPTION_NOTE_SIZE sizeof "# no archive: 0\n"

enum es_backup_relation {
    ES_BACKUP_OF_STORE,  /* the store has every event of it, or records its removal */
    ES_BACKUP_AHEAD,     /* it ends after the store's log, which on a node that lags is no fault */
    ES_BACKUP_FORGOTTEN, /* the store has lost its record of it, and has removed what would tell whose events it has */
    ES_BACKUP_OF_OTHER_HISTORY,
    ES_BACKUP_OF_OTHER_STORE,
};

/* Compares the chosen history of a backup with the store. Reads segments of the backup only if the store has removed the backup's
 * last frame together with later ones. */
int es_compare_with_backup(esdb *db, struct es_backup_reader *b, enum es_backup_relation *out, struct esdb_error *err);

/* The same for the backup at t->where, or its history t->history. */
int es_compare_with_backup_at(esdb *db, const struct es_target *t, enum es_backup_relation *out,
                              struct esdb_error *err);

/* The same for a damaged store, in which `at` has the backup's last frame. Such a store may have lost its records of removals,
 * so only frames are compared. */
struct es_frame_at;
int es_compare_frames_with_backup(esdb *db, struct es_backup_reader *b, const struct es_frame_at *at, bool *is_same,
                                  struct esdb_error *err);

/* Returns whether the store has a backup's last frame, or has removed it and remembers making that backup. False proves nothing. */
bool es_store_confirms_end(esdb *db, struct es_listed_end end);

/* Returns the error with which esdb_backup() would refuse to replace the backup at a path, apart from its history. Changes
 * nothing. In backup.c. */
int es_check_backup_replaceable(esdb *db, const char *path, struct esdb_error *err);

/* Says why the backup at `where` must not be replaced. `kind` is "directory" or "file". Returns ESDB_ECONFLICT. */
int es_refuse_backup(const char *where, enum es_backup_relation relation, const char *kind, struct esdb_error *err);

/* A restore to a time inside a hole keeps the hole's checksum, but drops its later events. Returns whether the frame may be such a
 * hole. A backup that ends with it may have those events, so its checksum does not suffice. */
bool es_restore_may_have_dropped(const esdb *db, const struct es_frame_at *at);

#endif
