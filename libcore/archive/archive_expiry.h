/* archive_expiry.h: deletes the archives that are older than a time. ARCHIVE.md section 12.
 *
 * An archive expires if and only if it was verified to its end, is of this store and history, and all its events have left the log
 * and were appended before that time. */
#ifndef ES_ARCHIVE_EXPIRY_H
#define ES_ARCHIVE_EXPIRY_H

#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/locations/archive_policy.h"

struct es_old_archive {
    const struct es_archive_entry *entry; /* valid as long as the expiry */
    uint64_t last_position, last_epoch_us;
    bool is_deleted;
    bool is_needed; /* by a reader; see retention/needed_archives.h */
};

struct es_expiry {
    /* Set by the caller; the rest begins as zeros. */
    esdb_archive *location;
    uint64_t before_us;
    bool may_be_empty;     /* other locations have the archives, so this one is not suspected of having lost them */
    bool follows_policies; /* only the streams whose policy names this location expire */
    bool is_named;         /* by the user, who may mean only this copy of the events */
    void (*on_unread)(void *context, const char *key, const struct esdb_error *why); /* such an archive is kept */
    void *context;

    struct es_buffer old;                /* struct es_old_archive, by stream and version */
    struct es_buffer of_other_history;   /* the same; they are as old, but are kept */
    bool has_spared;                     /* an old archive, because of follows_policies */
    bool is_in_store;                    /* the location is the store's own folder, by whatever name */
    struct es_archive_policies policies; /* empty without follows_policies */
    struct es_archive_rules rules;
    struct es_archive_entry *entries;
    size_t entry_count;
};

/* Fails if one of the query's streams has archives, and the directory of its policy cannot be used, so that an expiry would pass
 * over them. ESDB_EUNAVAILABLE: its disk is not mounted. ESDB_EINCOMPLETE: any other reason. */
int es_expiry_check_directories(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Finds the old archives of the query's streams, and changes nothing. Fails if they may be mere copies of archives in a
 * directory that is away (archive_successor.h). The caller releases *x in any case. */
int es_expiry_plan(struct es_expiry *x, const struct esdb_query *q, struct esdb_error *err);

/* Instead, takes the versions of one archive that have left the log, whatever their age, and only if it is intact and of this store.
 * Such a plan is for asking who needs them, and must not be applied. */
int es_expiry_plan_one(struct es_expiry *x, const struct es_archive_entry *wanted, struct esdb_error *err);

/* Clears is_needed of the old archives whose events another verified archive keeps. */
int es_expiry_excuse_copies(struct es_expiry *x, struct esdb_error *err);

/* Records that they have expired, and then deletes them. Planning and applying again finishes an interrupted call. */
int es_expiry_apply(struct es_expiry *x, struct esdb_error *err);

void es_expiry_release(struct es_expiry *x);

/* Returns whether expiry explains that a place is empty: archives have expired, the store expects none outside its own folder, and
 * no erasure has yet to reach the place. False if in doubt. */
bool es_expiry_has_emptied(const esdb_archive *a);

#endif
