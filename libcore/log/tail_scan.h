/* tail_scan.h: determines the end of the last segment from its bytes. Shared by recover.c, log_tail.c, read_horizon.c
 * and verify.c. */
#ifndef ES_LOG_TAIL_SCAN_H
#define ES_LOG_TAIL_SCAN_H

#include "libcore/files/handle.h"
#include "libcore/files/segment.h"

struct es_tail_scan {
    struct fmt_mark end;  /* after the last frame of the unbroken chain */
    uint64_t committed;   /* newest frame that these frames call committed; a replicated store shows no later ones */
    uint64_t proof;       /* newest frame that the log's own frames prove to have been synced */
    struct fmt_mark from; /* after one of the newest frames that proof covers */
    struct fmt_mark last; /* after the newest intact frame of all: beyond damage, if there is any */
    struct fmt_mark
        bad; /* after the frame that follows `end`, if its header is intact and its events are not; index 0: none */
    const char *fault; /* what is wrong with the frame after `end`; NULL: no frame, or zeros */
    bool newer;        /* that frame is not damaged, but has a newer format */
    uint64_t fault_offset;
    uint64_t rest_end; /* just past the last non-zero byte; end.end_offset: nothing follows `end` */
    uint64_t size;     /* of the segment */
    bool closed;       /* `end` ends the segment, and no space is allocated after it: segment_chain.h */
    bool unfinished;   /* the bytes after `end` look like an unfinished append, not like damage */
};

/* Walks the segment, as far as it is known to be in the file. incarnation: of the store. The segment is closed, or
 * the append lock is held. */
void es_scan_tail(struct es_segment *seg, uint64_t incarnation, struct es_tail_scan *s);

/* The same, beginning at the tail: m is after the newest known frame, which has this term. */
void es_scan_behind(struct es_segment *seg, const struct fmt_mark *m, uint64_t term, uint64_t incarnation,
                    struct es_tail_scan *s);

/* The same without the lock. A writer may close and truncate the segment meanwhile, and accessing the mapping after its
 * new end would raise SIGBUS, so the bytes are read instead. The segment need not be mapped. */
int es_scan_tail_unlocked(esdb *db, struct es_segment *seg, struct es_tail_scan *s, struct esdb_error *err);

/* Returns the mark after frame `index` of the segment, which is mapped unless index is 0; frame_offset is 0 at the beginning
 * of the segment. */
struct fmt_mark es_mark_after(struct es_segment *seg, uint64_t index);

/* Returns the newest frame that is proven to have been durable, by the log, the head page, raft/state or the manifest
 * of a backup. In a store that is not durable, only an incomplete copy proves anything. */
uint64_t es_tail_proof(const esdb *db, const struct es_tail_scan *s);

/* Returns whether bytes after `end` are damaged: proven to have been durable, or of a form that no unfinished append
 * has. Recovery never removes such bytes. */
bool es_tail_damaged(const esdb *db, const struct es_tail_scan *s);

/* Limits `proof` in a replicated store: nothing is proven about frames that a truncation has begun to remove. */
uint64_t es_limit_proof(const esdb *db, uint64_t proof);

/* Returns ESDB_EUSAGE for data that this version must understand but does not. Such data is never truncated. */
int es_fail_newer(const esdb *db, uint64_t segment, uint64_t offset, const char *what, struct esdb_error *err);

/* Returns ESDB_ECORRUPT: the log before this segment ends with frame `last`, not with the one that the segment
 * continues. */
int es_fail_unconnected(const esdb *db, uint64_t segment, uint64_t last, struct esdb_error *err);

/* Returns what is wrong after `end`, where more frames must have been. */
const char *es_what_is_lost(const struct es_tail_scan *s);

/* Returns ESDB_ECORRUPT, with the location: the log is damaged after `end`. */
int es_fail_lost(const esdb *db, const struct es_tail_scan *s, struct esdb_error *err);

#endif
