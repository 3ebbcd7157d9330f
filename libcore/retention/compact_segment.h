/* compact_segment.h: rewrites a sealed segment without some of its events, compressed or decompressed, or both. The new
 * file is written, synced, read back from disk, and renamed over the old one. FORMAT.md section 10. */
#ifndef ES_RETENTION_COMPACT_SEGMENT_H
#define ES_RETENTION_COMPACT_SEGMENT_H

#include "libcore/files/handle.h"

struct fmt_event;

enum es_rewrite_form { ES_AS_IT_WAS, ES_COMPRESSED, ES_PLAIN };

struct es_rewrite {
    esdb *db;
    uint64_t name, next;                                   /* of the segment, and of the one after it */
    int (*fate)(void *context, const struct fmt_event *e); /* as in es_frame_compactor */
    void *context;
    uint64_t decision_index;
    enum es_rewrite_form form;
    const struct esdb_codec *codec; /* for ES_COMPRESSED; NULL: that of the segment, or else zstd */
    bool nothing_new;               /* no event is removed: keep the old file if compression saves too little */
    /* results */
    uint64_t events, bytes_before, bytes;
    bool compressed, decompressed; /* and was not before, or with another codec */
    bool kept;                     /* the segment was left unchanged */
};

/* Returns whether compression saves enough: a sixteenth. */
static inline bool es_is_worth_compressing(uint64_t content, uint64_t compressed) {
    return compressed <= content - content / 16;
}

/* Requires the compaction lock. ESDB_ECORRUPT: the segment is damaged. It is left unchanged then, as after -errno. */
int es_rewrite_segment(struct es_rewrite *r, struct esdb_error *err);

#endif
