/* rewritten.c: segments that esdb-scavenge rewrites while the node runs. It replaces the file of a closed segment at any
 * time and without notice. A mapping continues to show the old file; a segment that is opened later shows the new one,
 * in which frames may have moved, or have been replaced by holes. */
#include "libcore/index/replaced_files.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/version_cache.h"
#include "libcore/replica/replica_internal.h"

uint64_t es_replica_compacted(const struct es_replica *r) {
    return r->compacted;
}

/* ---- finding frames ---- */

/* Returns whether the offsets of *m are valid in this file. In one that was never rewritten they always are, and
 * anything else at that place is damage. */
static bool is_in_place(struct es_segment *seg, const struct fmt_mark *m) {
    struct fmt_frame f;
    size_t len = (size_t)(m->end_offset - m->frame_offset);
    if (m->end_offset > seg->size)
        return false;
    if (seg->header.rewritten_us == 0)
        return true;
    es_segment_need(seg, m->frame_offset, len);
    return fmt_frame_decode(seg->map + m->frame_offset, len, &f) == NULL && f.checksum == m->checksum;
}

/* If it is not, its frames may be in a merged segment. */
static bool is_there(esdb *db, uint64_t segment) {
    return es_segment_is_open(db, segment) || es_segment_stat(db, segment, ES_NAME_LOG, NULL) == 0;
}

static int find(struct es_replica *r, uint64_t index, struct es_segment **seg, struct es_replica_frame *out,
                struct esdb_error *err) {
    *out = r->ring[index % ES_REPLICA_RING];
    if (es_replica_in_ring(r, index) && out->mark.index == index && is_there(r->db, out->mark.segment)) {
        int rc = es_segment_get(r->db, out->mark.segment, seg, err);
        if (rc == 0 && (*seg)->size < out->mark.end_offset)
            rc = es_segment_grow(r->db, *seg, err);
        if (rc < 0 || is_in_place(*seg, &out->mark))
            return rc;
    }
    int rc = es_replica_search(r, index, seg, out, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? ESDB_ECORRUPT : rc;
    return out->kind == FMT_FRAME_HOLE || out->kind == FMT_FRAME_THINNED ? ESDB_END : 0;
}

/* A rewritten segment is not begun frame by frame: a node that has its beginning would have to replace it if a hole
 * follows. Any frame of a merged segment may begin a segment on the other node. */
int es_replica_locate(struct es_replica *r, uint64_t index, struct es_segment **seg, struct es_replica_frame *out,
                      struct esdb_error *err) {
    struct es_replica_frame committed;
    int rc = find(r, index, seg, out, err);
    if (rc != 0 || (index != (*seg)->name && !fmt_is_merged(&(*seg)->header)) || (*seg)->header.rewritten_us == 0)
        return rc;
    if (!es_replica_look(r, r->committed, &committed) || committed.mark.segment <= index)
        return 0; /* it cannot be fetched yet */
    if (r->compacted < index)
        r->compacted = index;
    return ESDB_END;
}

/* ---- closing old files ---- */

static bool is_replaced(const esdb *db, const struct es_segment *seg) {
    return seg->name != db->active.name && es_segment_is_outdated(db, seg);
}

bool es_holds_replaced(const esdb *db) {
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *seg = db->segments[i]; seg; seg = seg->next)
            if (is_replaced(db, seg))
                return true;
    return false;
}

static bool close_before(esdb *db, unsigned turn, uint64_t name) {
    bool any = false;
    if (turn % ES_REPLACED_TURNS == 0) {
        es_release_unborrowed(db);
        any = es_follow_merges(db, name) == ES_FOLLOWED;
    }
    for (size_t i = turn % ES_REPLACED_TURNS; i < ES_SEGMENT_CHAINS; i += ES_REPLACED_TURNS)
        for (struct es_segment *seg = db->segments[i], *next; seg; seg = next) {
            next = seg->next;
            if (seg->name >= name || !is_replaced(db, seg))
                continue;
            es_version_cache_release(db);
            es_segment_drop(db, seg->name);
            any = true;
        }
    return any;
}

bool es_close_replaced(esdb *db, unsigned turn) {
    return close_before(db, turn, UINT64_MAX);
}

/* An index that is only in memory would take too long to build again. */
bool es_close_sealed(esdb *db, uint64_t active) {
    bool any = false;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (struct es_segment *seg = db->segments[i], *next; seg; seg = next) {
            next = seg->next;
            if (seg->name >= active || (seg->has_index && seg->index.image.at && !es_segment_is_replaced(db, seg)))
                continue;
            es_version_cache_release(db);
            es_segment_drop(db, seg->name);
            any = true;
        }
    return any;
}

/* Returns the name of the last open segment that begins at or before the frame; 0: none. */
static uint64_t last_open(const esdb *db, uint64_t index) {
    uint64_t name = 0;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *seg = db->segments[i]; seg; seg = seg->next)
            if (seg->name <= index && seg->name > name)
                name = seg->name;
    return name;
}

/* Returns the name of the first segment that must stay open for frame `needed`. */
static uint64_t first_needed(const struct es_replica *r, uint64_t needed) {
    return needed >= r->tail.mark.segment ? r->tail.mark.segment : last_open(r->db, needed);
}

void es_replica_close_replaced(struct es_replica *r, unsigned turn, uint64_t needed) {
    if (close_before(r->db, turn, first_needed(r, needed)))
        r->reading.segment = NULL;
}

void es_replica_close_sealed(struct es_replica *r, uint64_t needed) {
    if (es_close_sealed(r->db, first_needed(r, needed)))
        r->reading.segment = NULL;
}
