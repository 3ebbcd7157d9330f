/* continuous_backup.h: keeps a backup of a store up to date at a target, and restores from there. format/TARGET.md. */
#ifndef ES_BACKUP_CONTINUOUS_CONTINUOUS_BACKUP_H
#define ES_BACKUP_CONTINUOUS_CONTINUOUS_BACKUP_H

#include "libcore/backup/backup_reader.h"
#include "libcore/backup/ordinary_backup.h"
#include "libcore/backup/restore.h"

/* A history at a target. */
struct es_history {
    uint64_t id, incarnation, written_us;
    uint64_t end_position, last_epoch_us;
    uint64_t objects, bytes; /* uncompressed */
    bool is_complete;        /* it has a manifest; in a list, also all of its log */
    bool is_newest;
    bool lacks_archives;  /* from a follower: neither the store nor the target has them */
    const char *record;   /* from a follower: its name in esdb-stat, valid as long as that follower */
    uint64_t replaced_us; /* not 0: this is a state from before a scavenge */
};

/* ---- backup_follower.c ---- */

struct es_backup_follower;

/* Borrows `store` and `t`. It never sends archives that are outside the store; `outside` goes into its record. NULL: no memory. */
struct es_backup_follower *es_backup_follower_new(const char *store, const struct es_target *t,
                                                  enum es_outside_archives outside);
void es_backup_follower_free(struct es_backup_follower *f);

/* Backs up what is committed. Returns 1 if the target does not show it yet: call again. Errors may pass, except for
 * ESDB_EUSAGE, ESDB_ECONFLICT (the target is another store's, or has its follower) and ESDB_ECORRUPT (of the store). */
int es_backup_follower_send(struct es_backup_follower *f, struct es_history *out, struct esdb_error *err);

/* After a success: returns whether the store is a node that may lack events of its cluster. The pass was then not recorded as a
 * success, and this warning was given, with the reason. */
bool es_backup_follower_is_stale(const struct es_backup_follower *f);
#define ES_STALE_BACKUP_WARNING \
    "the backup may lack the newest events of the cluster, and does not count for --check: %s"

/* After a success, deletes unneeded objects: a few, and more until es_monotonic_ms() reaches the deadline. */
int es_backup_follower_tidy(struct es_backup_follower *f, uint64_t deadline, struct esdb_error *err);

/* Names the next step in a notice, if a pass has failed with this error because the target may be full. */
void es_backup_follower_advise(const struct es_backup_follower *f, const struct esdb_error *err);

/* ---- backup_target.c: each missing or damaged object is named in a notice ---- */

/* Adds struct es_history to `out`: each history, followed by its earlier states. */
int es_continuous_list(const struct es_target *t, struct es_buffer *out, struct esdb_error *err);

/* t->where may also be an ordinary backup, or a store. After ESDB_EINCOMPLETE the new store exists. */
int es_restore_from(const struct es_target *t, const char *directory, const struct es_restoring *how,
                    struct esdb_backup_result *out, struct esdb_error *err);

/* Reads every object of a history. With a store, checks its history, which must have all that was reported to it;
 * ESDB_EINCOMPLETE: it lacks archives. */
int es_continuous_verify(const struct es_target *t, esdb *db, struct es_history *out, struct esdb_error *err);

/* ESDB_ECONFLICT: it is the newest one, or that is incomplete or ends earlier. */
int es_continuous_forget(const struct es_target *t, struct es_history *out, struct esdb_error *err);

/* es_check_outside_archives_covered(), unless the backup to that target was made with --no-archive. */
int es_continuous_check_outside(esdb *db, const char *where, struct esdb_error *err);

/* Returns whether the store has begun a history at a target, which is incomplete until its first manifest is sent. */
bool es_continuous_is_in_first_pass(const esdb *db, const char *where);

#endif
