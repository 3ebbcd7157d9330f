/* Retention, erasure and compaction. Include esdb.h, not this file.
 *
 * Old events are removed in two steps. Applying a plan (esdb_plan_apply) appends truncation events to "$meta:STREAM",
 * which hide the old events from all readers. Compaction (esdb_compact) then reclaims their space in this machine's
 * sealed segments. Positions and versions never change. */
#ifndef ESDB_COMPACTION_H
#define ESDB_COMPACTION_H

/* Which events to remove: those that every rule given here allows to be removed. Without any rule, the streams'
 * policies (esdb_policy_set) apply. Call esdb_retention_init() first, then set members. Pointers are borrowed. */
struct esdb_retention {
    const struct esdb_text *streams; /* names or patterns; none: all except system streams */
    size_t stream_count;
    unsigned flags;            /* ESDB_LITERAL */
    uint64_t before_us;        /* events older than this; 0: not set. ESDB_EUSAGE: later than tomorrow */
    uint64_t before_version;   /* versions below this; UINT64_MAX: not set */
    uint64_t keep;             /* all but this many of the newest events; UINT64_MAX: not set */
    bool without_snapshot;     /* include versions that no snapshot covers, or that a saved state needs */
    bool ignore_subscriptions; /* include events that a subscription has not processed yet */
    bool with_bytes;           /* measure the removed events, which means reading them */
    bool with_own;             /* list superseded system events too; such a plan is for information only */
    bool require_snapshot;     /* policies, too, keep what no snapshot covers, even without any snapshot */
    bool to_directory;         /* the plan will get an archive that is a directory; applying it checks that */
};
ESDB_API void esdb_retention_init(struct esdb_retention *r);

enum esdb_held {
    ESDB_HELD_NOT,
    ESDB_HELD_BY_SNAPSHOT,     /* no snapshot covers the events, or none of the holder's kind does */
    ESDB_HELD_BY_SUBSCRIPTION, /* it has not processed them */
    ESDB_HELD_BY_PROJECTION    /* its state would be lost without them */
};

/* What is removed from one stream: versions from .. before - 1. Superseded events of system streams are removed by
 * compaction and never part of a plan that is written or applied. */
struct esdb_cut {
    struct esdb_text stream_id;
    uint64_t from, before;   /* equal: nothing is removed, because all of it is held */
    uint64_t bytes;          /* stored size; 0 if not measured */
    uint64_t wanted;         /* `before` according to the rules alone */
    enum esdb_held held;     /* why the rest is kept */
    struct esdb_text holder; /* the name of the subscription, the projection or the kind of snapshot; or empty */
};

typedef struct esdb_plan esdb_plan;

/* Determines what would be removed, without modifying anything. Close *out with esdb_plan_close(). */
ESDB_API int esdb_plan_make(esdb *db, const struct esdb_retention *r, esdb_plan **out, struct esdb_error *err);
ESDB_API void esdb_plan_close(esdb_plan *p); /* NULL is allowed */

/* Returns the cuts in byte order of stream names. Valid until the plan is applied or closed. */
ESDB_API const struct esdb_cut *esdb_plan_cuts(const esdb_plan *p, size_t *count);

/* Saves a plan as JSON, and loads it again, so that it can be reviewed before it is applied. Free *json with free().
 * ESDB_EINVALID: not a plan, or a plan for another store. */
ESDB_API int esdb_plan_write(const esdb_plan *p, char **json, struct esdb_error *err);
ESDB_API int esdb_plan_read(esdb *db, struct esdb_text json, esdb_plan **out, struct esdb_error *err);

/* Plans applied after this call archive events before they remove them, and verify the archive by reading it back. If
 * that fails, nothing is removed. If the location refuses only some streams, as for their names, the others are cut, and
 * the error has the first one's stream_id. `a` (NULL: none) is borrowed until the plan is closed. */
ESDB_API void esdb_plan_set_archive(esdb_plan *p, esdb_archive *a);

/* Applies a plan. Snapshots and subscriptions that hold events are checked again. Streams deleted since the plan was
 * made are skipped, as are those where older events became visible again and would be removed too. Afterwards the plan
 * contains what was actually removed: skipped cuts have wanted > before and ESDB_HELD_NOT. Errors as for esdb_append():
 * the plan may have been applied in part, and can safely be applied again.
 *
 * Unless esdb_plan_set_archive() has named a location, a stream with an archive policy (esdb-stream set --archive) is
 * first archived where that says; erasures and compactions reach those directories too. Any other stream whose last removal
 * was archived is archived in the same directory. ESDB_EINCOMPLETE: such a location cannot be used, so its streams keep their
 * events; the others are cut.
 *
 * A node of a cluster removes nothing if a majority has not confirmed its log (ESDB_EUNAVAILABLE), or if the plan follows
 * a policy or a size limit that has changed since (ESDB_ECONFLICT). */
ESDB_API int esdb_plan_apply(esdb *db, esdb_plan *p, struct esdb_error *err);

/* The result of a compaction. */
struct esdb_compaction {
    uint64_t segments;            /* rewritten segments */
    uint64_t compressed;          /* of these, newly compressed */
    uint64_t decompressed;        /* of these, decompressed */
    uint64_t events;              /* removed events */
    uint64_t bytes_before, bytes; /* sizes of the rewritten segments */
    uint64_t left;                /* segments not rewritten for lack of space or because they are damaged */
    uint64_t forgotten;           /* permanently deleted streams whose names were removed, too */
};

/* Reclaims the space of events that can never be read again: truncated events, and those of permanently deleted
 * streams. No cursor or list may be open on the handle. *out is always set. -ENOSPC, ESDB_ECORRUPT: some segments were
 * not rewritten; ESDB_EUNAVAILABLE: another process is compacting.
 *
 * Also calls esdb_archive_forget() for the store's own archives and for the locations that are open for writing on this
 * handle; its errors are returned after the log was compacted. ESDB_EINCOMPLETE, likewise: another location of
 * esdb_archive_places() has not been examined since an erasure or a permanent deletion. */
ESDB_API int esdb_compact(esdb *db, struct esdb_compaction *out, struct esdb_error *err);

/* Like esdb_compact(), and compresses sealed segments if that makes them smaller. They stay compressed when a later
 * compaction rewrites them. Reading them is slower, and versions of esdb without support for them refuse to open the
 * store. */
ESDB_API int esdb_compress(esdb *db, struct esdb_compaction *out, struct esdb_error *err);

/* zstd makes smaller files; lz4 is faster to write and to read. Levels: zstd 1 .. 19, lz4 1 .. 12; 0: the default. */
enum esdb_codec_kind { ESDB_ZSTD, ESDB_LZ4 };
struct esdb_codec {
    enum esdb_codec_kind kind;
    unsigned level;
};

/* Parses "lz4" or "zstd", optionally followed by ":LEVEL". ESDB_EUSAGE: anything else. */
ESDB_API int esdb_codec_parse(const char *text, struct esdb_codec *out, struct esdb_error *err);
ESDB_API const char *esdb_codec_name(enum esdb_codec_kind kind); /* NULL: no such codec */

/* Like esdb_compress(), which uses zstd, but also rewrites segments that have another codec or, if codec->level is not
 * 0, another level. ESDB_EUSAGE: no such codec or level. */
ESDB_API int esdb_compress_with(esdb *db, const struct esdb_codec *codec, struct esdb_compaction *out,
                                struct esdb_error *err);

struct esdb_compression {
    uint64_t segments, bytes_before, bytes;
};

/* Estimates what esdb_compress_with() would do, from at most 2 MiB of each segment: how many it would rewrite, and the
 * size of all sealed segments before and after. Events that it would remove are not considered. Modifies nothing. */
ESDB_API int esdb_compress_estimate(esdb *db, const struct esdb_codec *codec, struct esdb_compression *out,
                                    struct esdb_error *err);

/* Counts the segments that are compressed with a codec, with their sizes before and after compression. */
ESDB_API int esdb_codec_usage(esdb *db, enum esdb_codec_kind kind, struct esdb_compression *out,
                              struct esdb_error *err);

/* Like esdb_compact(), and decompresses all segments. */
ESDB_API int esdb_decompress(esdb *db, struct esdb_compaction *out, struct esdb_error *err);

/* The retention policy of a stream, or of all streams that match a pattern: events older than max_age_us, or not among
 * the newest max_count, may be removed. 0: no such limit; both 0: no policy. If several patterns match a stream, an
 * exact name wins, then the pattern with the most literal characters. Policies are stored in "$meta:$policy:PATTERN". */
struct esdb_policy {
    struct esdb_text pattern;
    uint64_t max_age_us, max_count;
};

/* ESDB_EUSAGE: both limits are 0, which would not exempt the streams, because a broader policy applies to them. */
ESDB_API int esdb_policy_set(esdb *db, const struct esdb_policy *p, struct esdb_error *err);

/* Records that those of the matching streams which have no snapshot are logs. Policies and size limits then remove their
 * events even if similar streams have snapshots. */
ESDB_API int esdb_policy_declare_logs(esdb *db, struct esdb_text pattern, struct esdb_error *err);

/* Drops the policy, the size limit and the declaration of logs that were set for exactly this pattern, so that those of broader
 * patterns apply. An archive policy stays. ESDB_ENOTFOUND: the pattern has none of the three. */
ESDB_API int esdb_policy_remove(esdb *db, struct esdb_text pattern, struct esdb_error *err);

/* Returns all policies in byte order of their patterns. Free *out, a single allocation, with free(). */
ESDB_API int esdb_policies(esdb *db, struct esdb_policy **out, size_t *count, struct esdb_error *err);

/* A limit for the disk space of the log and its indexes: the sum of log_size, index_size and table_size of esdb_stat(),
 * without the indexes of archives. While the store takes more than max_size bytes, esdb-scavenge removes the oldest
 * events of the streams that match the pattern; esdb_plan_make() does not. 0: no limit. A size limit applies in addition to
 * any policy, and neither replaces the other. ESDB_EUSAGE: the pattern is that of system streams other than links, or
 * the limit is 0 and that of a broader pattern would still apply. */
struct esdb_size_limit {
    struct esdb_text pattern;
    uint64_t max_size;
};
ESDB_API int esdb_size_limit_set(esdb *db, const struct esdb_size_limit *limit, struct esdb_error *err);

/* Returns all size limits in byte order of their patterns. Free *out, a single allocation, with free(). */
ESDB_API int esdb_size_limits(esdb *db, struct esdb_size_limit **out, size_t *count, struct esdb_error *err);

/* Erases the events with the given id from all user streams. They become invisible at once; the next compaction removes
 * everything but their stream, version and time. "$meta:STREAM" records the time, the versions and the reason (UTF-8;
 * len 0: none). They are also removed from the store's own archives, and from the locations that are open for writing on
 * this handle (esdb_archive_open). *count (may be NULL): number of events. ESDB_ENOTFOUND: none has this id.
 * ESDB_EINCOMPLETE: all this was done, but a missing archive, another location of esdb_archive_places(), or a copy that
 * does not tell its source may still hold some. ESDB_EUNKNOWN: it may have begun, and is unfinished. ESDB_ENEEDED: see
 * esdb_event_erase_with(). Other errors as for esdb_archive_open() and esdb_archive_erase(); the call can be repeated. */
ESDB_API int esdb_event_erase(esdb *db, struct esdb_text event_id, struct esdb_text reason, uint64_t *count,
                              struct esdb_error *err);

/* Like esdb_event_erase(), but only events whose metadata member `source` is the given string, as of CloudEvents, which are
 * identified by both. at == NULL: any. */
ESDB_API int esdb_event_erase_from(esdb *db, struct esdb_text event_id, struct esdb_text source,
                                   struct esdb_text reason, uint64_t *count, struct esdb_error *err);

/* Like esdb_event_erase_from(), for many ids, but reads each archive once. Sets counts[i], also after an error, to the
 * number of events with event_ids[i]; 0 is no error. */
ESDB_API int esdb_event_erase_all(esdb *db, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                                  struct esdb_text reason, uint64_t *counts, struct esdb_error *err);

/* What the caller of a truncation, an erasure or a permanent deletion accepts. All zero, or NULL in its place: no loss. These
 * calls then change nothing and return ESDB_ENEEDED, with the names of the readers in the text. Pointers are borrowed. */
struct esdb_consent {
    bool without_snapshot;     /* saved states may lose their events, or be lost, unless they are kept */
    bool ignore_subscriptions; /* a truncation may take events that a subscription or link has not processed yet */

    /* The only copies of saved states that hold nothing which must be erased. They go on unchanged. */
    bool keeps_all_states;
    /* Each is a projection's name, STREAM:KIND for snapshots, or KIND for all streams. */
    const struct esdb_text *kept_states;
    size_t kept_state_count;
};

/* Like esdb_stream_truncate(). ESDB_ENEEDED: a saved state, or a subscription or link that is not running, needs the events. */
ESDB_API int esdb_stream_truncate_with(esdb *db, struct esdb_text stream_id, uint64_t before,
                                       const struct esdb_consent *consent, struct esdb_receipt *out,
                                       struct esdb_error *err);

/* Like esdb_stream_delete() with `hard`, and like esdb_event_erase_all(). ESDB_ENEEDED: a saved state would be discarded that
 * cannot be computed again. ESDB_EUSAGE: a state is to be kept, but a node of the cluster runs version 1.5. */
ESDB_API int esdb_stream_delete_with(esdb *db, struct esdb_text stream_id, int64_t expected,
                                     const struct esdb_consent *consent, struct esdb_receipt *out,
                                     struct esdb_error *err);
ESDB_API int esdb_event_erase_with(esdb *db, const struct esdb_text *event_ids, size_t id_count,
                                   struct esdb_text source, struct esdb_text reason, const struct esdb_consent *consent,
                                   uint64_t *counts, struct esdb_error *err);

#endif
