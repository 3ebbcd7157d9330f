/* compact_system_streams.h: finds obsolete events of system streams. Unlike user events, they need no recorded
 * decision: compaction removes those that it finds in closed segments. The newest event of a stream is never removed.
 * format/system_streams.c says what is kept of each. Compaction first has subscriptions restate their selectors
 * (es_subs_restate), so that only their newest events remain. */
#ifndef ES_RETENTION_COMPACT_SYSTEM_STREAMS_H
#define ES_RETENTION_COMPACT_SYSTEM_STREAMS_H

#include "libcore/base/hash_index.h"
#include "libcore/files/handle.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/retention/policy.h"
#include "libcore/snapshot/kinds.h"

/* Zero-initialized. Has the result for the last stream. Finding that of a stream with a policy can take all its records, and the events
 * of many streams alternate in a segment, so such results are also cached as long as end_position stays the same. */
struct es_superseded {
    bool restated;               /* treat subscriptions as es_subs_restate would leave them: set by the caller */
    struct es_policies policies; /* `all` is NULL until they are loaded */
    struct es_time_cache times;
    bool are_policies_doubtful; /* this node may have missed a change of them */
    uint64_t now_us;            /* by the leader's clock; 0: not needed yet */
    char name[FMT_STREAM_NAME_MAX];
    size_t len; /* 0: nothing is cached */
    uint64_t before;
    bool empties_last; /* version `before` is a copy whose owner is gone: only its place is needed */

    /* Of a stream of snapshots. Its versions have no gaps, so those that follow a spared one are emptied instead of removed. */
    uint64_t emptied_before;
    struct es_buffer spared;        /* struct es_snapshot_place */
    struct es_buffer corrected;     /* likewise: those that may have been corrected */
    struct es_snapshot_kinds kinds; /* room for finding these */

    uint64_t end_position; /* of all results */
    struct es_buffer results, result_data;
    struct es_hash_index results_by_name;
};

/* Versions of a stream below *before are obsolete, considering events before end_position. 0: none are, or the newest
 * event is invalid or damaged. Other errors are returned. */
int es_superseded_before(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                         uint64_t *before, struct esdb_error *err);

/* Returns whether an event of the last stream, from version *before on, is to be emptied. */
bool es_superseded_empties(const struct es_superseded *s, const struct fmt_event *e);

/* Warns if an obsolete event of the last stream is the only snapshot from which a fold can continue. */
void es_superseded_warn_of_loss(struct es_superseded *s, const struct fmt_event *e);

/* Returns the nth name prefix of such streams; false: there is none. */
bool es_superseded_prefix(size_t nth, struct esdb_text *out);

/* Adds the number of a stream's events in a segment that are below `before` to *count. *first_version: of the stream
 * there; UINT64_MAX: it has no event there. */
int es_view_count_before(struct es_view *v, struct esdb_text stream, uint64_t before, uint64_t *count,
                         uint64_t *first_version, struct esdb_error *err);

/* Adds the number of obsolete events in a segment to *count, considering events before end_position. */
int es_superseded_count(struct es_superseded *s, struct es_view *v, uint64_t end_position, uint64_t *count,
                        struct esdb_error *err);
void es_superseded_release(struct es_superseded *s);

/* Returns whether a stream goes with a permanently deleted stream. Its $meta: stream counts only with_meta: that one is
 * removed last, because until then it hides the remaining events. */
bool es_is_about_closed(const struct es_tombstones *tombstones, bool with_meta, struct esdb_text name);

#endif
