/* compact_choice.h: decides which events and segments a compaction changes. */
#ifndef ES_RETENTION_COMPACT_CHOICE_H
#define ES_RETENTION_COMPACT_CHOICE_H

#include "libcore/index/point_read.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/query/copies.h"
#include "libcore/retention/compact_system_streams.h"
#include "libcore/retention/replaced_truncations.h"
#include "libcore/snapshot/deleted_kinds.h"
#include "libcore/stream/late_events.h"

enum es_fate { ES_KEEP, ES_BLANK /* keep only stream, version and time */, ES_REMOVE };
enum es_rewrite_form { ES_AS_IT_WAS, ES_COMPRESSED, ES_PLAIN };

/* State of one compaction. */
struct es_compaction {
    esdb *db;
    struct es_horizon visible;
    struct es_view active;
    struct es_tombstones *tombstones; /* owned */
    uint64_t rolled; /* the segment that was closed for this compaction, so it must be rewritten; 0: none */
    bool unrolled;   /* the disk was too full to close the active segment */
    bool may_merge;  /* no earlier merge is unfinished, and nothing else reads through the handle */
    bool has_proofs; /* removed events leave their entries */
    enum es_rewrite_form form;
    const struct esdb_codec *codec; /* for ES_COMPRESSED; NULL: that of the segment, or else zstd */
    bool forgets;                   /* final pass: also remove the $meta: streams of permanently deleted streams */
    bool has_kept_names;            /* of such streams, in emptied events, which that pass removes as well */
    /* Decides instead of es_compaction_fate, and then no ids are recorded. clock_us: of the frame. May be NULL. */
    int (*fate)(struct es_compaction *c, const struct fmt_event *e, uint64_t clock_us);
    /* Called when a rewritten segment is complete, before it replaces the old one. Returns 0 or -errno. May be NULL. */
    int (*before_rename)(struct es_compaction *c);
    void *context; /* for these two */
    struct es_unexpired unexpired;
    struct es_superseded superseded;
    struct es_replaced_truncations replaced;
    struct es_copies copies;
    struct es_deleted_kinds deleted_kinds;
    struct es_late_streams late;
    struct es_window window;
    struct esdb_compaction *out;
    struct esdb_error problem; /* first error that left a segment unchanged */
};

/* Returns an enum es_fate, or an error. */
int es_compaction_fate(struct es_compaction *c, const struct fmt_event *e);

/* The same for an event of a permanently deleted stream. */
int es_closed_stream_fate(struct es_compaction *c, struct esdb_text stream, uint64_t version, struct esdb_error *err);

/* Sets *out if compaction would change a sealed segment. */
int es_compaction_changes(struct es_compaction *c, uint64_t name, bool *out, struct esdb_error *err);

/* Sets *out if the active segment must be closed: always for erased events and permanently deleted streams, but for
 * truncated events only if there are enough of them, because each segment has a cost. */
int es_compaction_must_roll(struct es_compaction *c, bool *out, struct esdb_error *err);

#endif
