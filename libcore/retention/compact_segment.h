/* compact_segment.h: rewrites a sealed segment without some of its events, compressed or decompressed, or both. The new
 * file is written, synced, read back from disk, and renamed over the old one. FORMAT.md section 10. */
#ifndef ES_RETENTION_COMPACT_SEGMENT_H
#define ES_RETENTION_COMPACT_SEGMENT_H

#include "libcore/retention/compact_choice.h"

/* Returns whether compression saves enough: a sixteenth. */
static inline bool es_is_worth_compressing(uint64_t content, uint64_t compressed) {
    return compressed <= content - content / 16;
}

/* Adds to c->out. `next`: the segment after it. `nothing_new`: no event is removed, so the old file is kept if compression
 * saves too little. ESDB_ECORRUPT: the segment is damaged. It is left unchanged then, as after -errno. */
int es_rewrite_segment(struct es_compaction *c, uint64_t name, uint64_t next, bool nothing_new, struct esdb_error *err);

/* The same from another copy of the segment, which is open as fd. The segment's own file may be missing. */
int es_rewrite_segment_from(struct es_compaction *c, int fd, uint64_t name, uint64_t next, struct esdb_error *err);

#endif
