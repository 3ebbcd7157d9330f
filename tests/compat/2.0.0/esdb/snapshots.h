/* Snapshots: saved states of streams. Include esdb.h, not this file.
 *
 * A snapshot is the state computed from a stream's events up to a version, stored in the system stream
 * "$snapshot:STREAM". A later snapshot of the same version replaces the earlier one. Deleting a stream also deletes its
 * snapshots, and undeleting it restores them. ESDB_EUSAGE: a system stream other than that of a link. */
#ifndef ESDB_SNAPSHOTS_H
#define ESDB_SNAPSHOTS_H

struct esdb_new_snapshot {
    uint64_t version;          /* of the last event included in the state */
    struct esdb_text state;    /* at most 64 MiB, and 16 MiB as stored (compressed if that helps) */
    bool json;                 /* state is JSON: it is checked, and its white space is removed */
    struct esdb_text metadata; /* a JSON object, likewise; at == NULL: none */
};

struct esdb_snapshot {
    uint64_t version;
    uint64_t position, epoch_us; /* of the event that saved it */
    uint64_t size, stored_size;  /* of the state, in bytes */
    bool json;
    struct esdb_text metadata; /* at == NULL: none */
    struct esdb_text state;    /* at == NULL: not requested */
    void *memory;              /* internal: owns the strings */
};
ESDB_API void esdb_snapshot_release(struct esdb_snapshot *s);

/* Saves a snapshot. ESDB_ENOTFOUND: no such stream; ESDB_ECONFLICT: the stream has not reached the version, or the
 * version was deleted; ESDB_EINVALID: the state is too large; ESDB_EINCOMPLETE: it would replace the only copy of a
 * fold's state, which the metadata {"kind":"program"} avoid; ESDB_EUNAVAILABLE: too much contention; other errors as for
 * esdb_append(). out may be NULL; its list of streams is empty. */
ESDB_API int esdb_snapshot_save(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s,
                                struct esdb_receipt *out, struct esdb_error *err);

/* Like esdb_snapshot_save(), for a state whose events were read when the store ended at end_position or later (see
 * esdb_end_position()). ESDB_ECONFLICT also if events of the stream were erased, deleted or undeleted since, because the
 * state may contain them. UINT64_MAX: now. */
ESDB_API int esdb_snapshot_save_of(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s,
                                   uint64_t end_position, struct esdb_receipt *out, struct esdb_error *err);

struct esdb_snapshot_query {
    uint64_t min_version, max_version; /* inclusive; the highest is loaded. 0 and UINT64_MAX: any */
    uint64_t as_of;                    /* the store as it was when this position was the newest; UINT64_MAX: now */
    bool no_state;                     /* do not load the state */
};

/* Loads a snapshot. If a program saves snapshots of the stream, those of folds are passed over, with two exceptions for a
 * query of one version: as_of is the position of the fold's snapshot, or the version is above 0 and no program has saved it.
 * Release *out with esdb_snapshot_release(). ESDB_ENOTFOUND: no such snapshot. ESDB_ECORRUPT: its event is damaged, it
 * cannot be decompressed, or its state should be JSON but is not. */
ESDB_API int esdb_snapshot_load(esdb *db, struct esdb_text stream_id, const struct esdb_snapshot_query *q,
                                struct esdb_snapshot *out, struct esdb_error *err);

/* What a command needs to decide. */
struct esdb_aggregate {
    struct esdb_snapshot snapshot; /* the latest one that no fold has saved; all zero: none */
    char *events;                  /* the later events as a JSON array, each as by esdb_event_json() */
    int64_t version;               /* to expect when appending; ESDB_NO_STREAM: no such stream, or it is deleted */
};
ESDB_API void esdb_aggregate_release(struct esdb_aggregate *a);

enum esdb_aggregate_flags {
    ESDB_AGGREGATE_UPCAST = 1,       /* as ESDB_UPCAST */
    ESDB_AGGREGATE_SKIP_ERASED = 2,  /* erased events are left out, and do not count as missing */
    ESDB_AGGREGATE_WITH_ARCHIVE = 4, /* events that retention has removed are taken from `archive` */
};

/* Loads a stream as it was at one moment, for bindings to other languages. A stream that was deleted and appended to begins
 * after the deletion. archive: as for esdb_archive_open(), whose flag ESDB_SEARCH_ARCHIVES may be added to `flags`; it is
 * opened only if it is needed. Release *out with esdb_aggregate_release().
 * ESDB_EINCOMPLETE: an event that the snapshot does not cover is missing. ESDB_EUNAVAILABLE:
 * events of the stream kept being removed until the lock timeout. ESDB_EUSAGE: a system stream. Whatever the cursor of
 * esdb_cursor_resume() would report is an error too. */
ESDB_API int esdb_aggregate_load(esdb *db, struct esdb_text stream_id, unsigned flags, const char *archive,
                                 struct esdb_aggregate *out, struct esdb_error *err);

/* Returns all snapshots of a stream without their states, highest version first. Free *out, an array of *count, with
 * esdb_snapshots_free(). Returns 0 even if there are none. */
ESDB_API int esdb_snapshots_list(esdb *db, struct esdb_text stream_id, uint64_t as_of, struct esdb_snapshot **out,
                                 size_t *count, struct esdb_error *err);
ESDB_API void esdb_snapshots_free(struct esdb_snapshot *list, size_t count);

/* Deletes the snapshots of versions first .. last (UINT64_MAX: no upper bound). *count (may be NULL): number deleted.
 * Their events stay in the log. ESDB_ENOTFOUND: no such snapshots. Other errors as for esdb_snapshot_save(). */
ESDB_API int esdb_snapshot_delete(esdb *db, struct esdb_text stream_id, uint64_t first, uint64_t last, size_t *count,
                                  struct esdb_error *err);

/* Deletes the snapshots of one kind from all streams that match a pattern, so that this kind holds no events back until it saves again.
 * `kind` is the field "fold" of their metadata, "aggregate" for those of loaded aggregates, or "program" for all others. *streams (may
 * be NULL): from how many it was deleted. ESDB_ENOTFOUND: none has it. ESDB_EINCOMPLETE: it stays in the streams of which it has the
 * newest state, because older events are gone; `without_snapshot` gives those states up. After other errors, as for
 * esdb_snapshot_save(), the call can be repeated. */
ESDB_API int esdb_snapshot_delete_kind(esdb *db, struct esdb_text pattern, struct esdb_text kind, bool without_snapshot,
                                       size_t *streams, struct esdb_error *err);

/* Deletes all but the newest `keep` (>= 1) snapshots and those that esdb-state(7) spares. *count as above; it may be 0. */
ESDB_API int esdb_snapshot_prune(esdb *db, struct esdb_text stream_id, uint64_t keep, size_t *count,
                                 struct esdb_error *err);

#endif
