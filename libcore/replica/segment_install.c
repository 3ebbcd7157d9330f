/* segment_install.c: makes fetched segments (segment_check.h) part of the log.
 *
 * After a crash at any point, the log can be recovered, and ends with some of the fetched frames, all of them
 * committed:
 *
 *   1  frames for an existing segment are appended, like those of a leader, and made durable before 2
 *   2  a complete segment, durable in fetch/, is renamed into log/; this is made durable before the next one is renamed
 *   3  raft/state records the newest membership up to there, then that all of it is committed
 *
 * Holes cannot be appended. If the peers have compacted a segment of which this node has only the beginning, step 2 renames their
 * copy over it. That loses no committed frame, so a crash leaves one valid log or the other. */
#include <stdio.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/files/active_segment.h"
#include "libcore/index/sealed_index.h"
#include "libcore/log/installation.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"
#include "libcore/replica/replica_internal.h"
#include "libcore/replica/segment_check.h"

void es_replica_lacks(struct es_replica *r, uint64_t *segment, struct es_part_begin *out) {
    struct es_replica_frame f = {0};
    *out = (struct es_part_begin){0};
    *segment = 0;
    if (r->committed == 0 || !es_replica_look(r, r->committed, &f))
        return;
    *out = es_part_after(&f.mark, f.term);
    out->base = f.mark.end_offset;
    *segment = f.mark.segment;
    if (f.rolls) { /* the next segment is needed completely */
        *segment = r->committed + 1;
        out->base = 0;
    }
}

int es_part_begin_of(esdb *db, uint64_t segment, struct es_part_begin *out, struct esdb_error *err) {
    struct es_segment *seg;
    int rc = es_segment_get(db, segment, &seg, err);
    if (rc < 0)
        return rc;
    const struct fmt_mark start = es_mark_after(seg, 0);
    *out = es_part_after(&start, seg->header.last_term);
    return 0;
}

/* Adopts a committed membership, which the next save writes to raft/state. */
static int learn(struct es_replica *r, uint64_t index, const unsigned char *payload, size_t len,
                 struct esdb_error *err) {
    struct es_raft_state *s = &r->state;
    if (index <= s->configuration_index)
        return 0;
    if (len > sizeof s->configuration)
        return es_fail(err, ESDB_ECORRUPT, "%s: the membership in frame %llu is too large", r->db->path,
                       (unsigned long long)index);
    memcpy(s->configuration, payload, len);
    s->configuration_len = len;
    s->configuration_index = index;
    return 0;
}

/* Handles one frame of a part: keeps it if it is here, replaces a different one, or appends it. */
static int adopt_frame(struct es_replica *r, const struct fmt_frame *f, const unsigned char *bytes,
                       struct esdb_error *err) {
    struct es_replica_frame own;
    int rc = 0;
    bool there = f->index <= r->tail.mark.index;
    if (there && !es_replica_look(r, f->index, &own))
        return es_fail(err, ESDB_ECORRUPT, "%s: frame %llu is missing", r->db->path, (unsigned long long)f->index);
    if (there && own.mark.checksum != f->checksum) {
        rc = es_replica_cut(r, f->index, err); /* refuses to remove committed frames */
        there = false;
    }
    if (rc == 0 && !there)
        rc = es_replica_append(r, bytes, f->frame_len, err);
    if (rc == 0 && f->kind == FMT_FRAME_CONFIGURATION)
        rc = learn(r, f->index, bytes + f->header_len, f->frame_len - f->header_len, err);
    return rc;
}

static int adopt_frames(struct es_replica *r, const struct es_fetched_part *p, unsigned char *map,
                        struct esdb_error *err) {
    size_t at = p->base ? (size_t)p->base : fmt_get32(map + 8), forgotten = 0; /* header_len of a checked segment */
    int rc = 0;
    assert(!p->holes);
    while (rc == 0 && at < p->size) {
        struct fmt_frame f;
        const char *wrong = fmt_frame_decode(map + at, (size_t)p->size - at, &f);
        if (wrong)
            return es_fail(err, ESDB_ECORRUPT, "%s/fetch/%016llx.part, offset %zu: %s", r->db->path,
                           (unsigned long long)p->segment, at, wrong);
        rc = f.index <= r->committed ? 0 : adopt_frame(r, &f, map + at, err);
        at += f.frame_len;
        if (at - forgotten > 8u << 20)
            forgotten = es_forget_pages(map, forgotten, at);
    }
    return rc;
}

/* Maps the part's file. */
static int map_part(struct es_replica *r, int folder, const struct es_fetched_part *p, unsigned char **map,
                    struct esdb_error *err) {
    uint64_t have = 0;
    void *at = NULL;
    int fd, rc = es_part_open(r->db, folder, p->segment, 0, &fd, &have, err);
    if (rc < 0)
        return rc;
    if (have < p->size)
        rc = ESDB_ECORRUPT;
    else
        rc = es_mmap(fd, (size_t)p->size, false, &at);
    es_close(&fd);
    *map = at;
    return rc < 0 ? es_fail(err, rc, "%s/fetch/%016llx.part", r->db->path, (unsigned long long)p->segment) : 0;
}

/* Moves the end of the log to that of the part. Append lock held, and everything is durable. */
static int move_tail(struct es_replica *r, const struct es_fetched_part *p, struct esdb_error *err) {
    esdb *db = r->db;
    uint64_t before = r->tail.mark.segment;
    int rc = es_lock_sync_untimed(db, err);
    if (rc < 0)
        return rc;
    if (before < p->segment && es_active_open(db, before, NULL) == 0)
        (void)es_set_mode(db->active.fd, db->mode & 0444); /* as es_next_segment does; the new one stays writable */
    r->tail = (struct es_tail){.mark = p->end, .term = p->term, .rolled = p->rolls};
    es_head_forget_tombstones(db);
    es_publish_appended(db, &r->tail.mark);
    es_publish_synced(db, &r->tail.mark);
    es_unlock_sync(db);
    r->ring_first = 0;
    r->prepared = NULL;
    es_replica_remember(r, p->kind);
    return es_active_open(db, p->segment, err);
}

static int learn_from(struct es_replica *r, const struct es_fetched_part *p, const unsigned char *map,
                      struct esdb_error *err) {
    if (p->configuration_at == 0)
        return 0;
    const unsigned char *frame = map + p->configuration_at;
    size_t header = fmt_get16(frame + 4);
    return learn(r, p->configuration_index, frame + header, (size_t)p->configuration_len - header, err);
}

/* Closes the existing file of a segment, which has no frames and is about to be replaced. */
static void leave_empty(struct es_replica *r, uint64_t segment) {
    es_active_close(r->db);
    es_live_close(r->db);
    es_live_discard(r->db, segment);
    es_segment_drop(r->db, segment);
    r->reading.segment = NULL;
    r->cuts++;
}

static int rename_into_log(esdb *db, uint64_t segment, struct esdb_error *err) {
    char from[2 * ES_NAME_SIZE], to[ES_NAME_SIZE];
    snprintf(from, sizeof from, "fetch/%016llx.part", (unsigned long long)segment);
    es_segment_path(segment, ES_NAME_LOG, to);
    int rc = es_renameat(db->dir, from, to);
    if (rc == 0)
        rc = es_fsync(db->log);
    return rc < 0 ? es_write_failed(db, "installing a segment", rc, err) : 0;
}

/* Renames the part over a segment that has frames. Readers see nothing of the new file until it is published, so they wait for
 * that (log/installation.h). */
static int replace_begun(struct es_replica *r, const struct es_fetched_part *p, struct esdb_error *err) {
    esdb *db = r->db;
    struct es_segment *seg;
    struct es_part_begin unused;
    uint64_t first_incomplete;
    es_replica_lacks(r, &first_incomplete, &unused);
    if (first_incomplete > p->segment)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: the log has grown while segments were fetched; start esdb-raftd again", db->path);
    int rc = es_segment_get(db, p->segment, &seg, err);
    if (rc == 0)
        rc = es_lock_sync_untimed(db, err);
    if (rc < 0)
        return rc;
    const struct fmt_mark start = es_mark_after(seg, 0);
    const uint64_t visible = r->committed < start.index ? r->committed : start.index;
    if (r->installation == 0)
        r->installation = es_installation_begin(db);
    rc = es_replica_abandon(r, &start, err);
    if (rc == 0)
        rc = rename_into_log(db, p->segment, err);
    if (rc == 0)
        rc = es_head_renew(db, &p->end, visible, false, ES_NEW_GENERATION, err);
    es_unlock_sync(db);
    return rc;
}

static int adopt_whole(struct es_replica *r, const struct es_fetched_part *p, const unsigned char *map,
                       struct esdb_error *err) {
    esdb *db = r->db;
    struct fmt_segment header;
    bool newer;
    int rc = learn_from(r, p, map, err);
    if (rc == 0 && !fmt_segment_decode(map, (size_t)p->size, &header, &newer) && fmt_is_merged(&header))
        rc = es_settings_add_features(db, 0, ES_FEATURE_MERGED, err);
    if (rc == 0 && es_head_synced(db) < r->tail.mark.index)
        rc = es_replica_sync_all(r, err);
    if (rc < 0)
        return rc;
    const bool is_begun = r->tail.mark.index >= p->segment;
    if (!is_begun && !r->tail.rolled)
        leave_empty(r, p->segment);
    rc = is_begun ? replace_begun(r, p, err) : rename_into_log(db, p->segment, err);
    return rc < 0 ? rc : move_tail(r, p, err);
}

/* Returns whether the part's file becomes the segment. An existing segment is written to, because readers have it open, unless
 * the part has holes: only closed segments may contain them. */
static bool is_taken_whole(const struct es_replica *r, const struct es_fetched_part *p) {
    const bool is_complete = p->base == 0 && p->rolls;
    assert(is_complete || !p->holes);
    return p->holes || (is_complete && r->tail.mark.index + 1 == p->segment && r->tail.rolled);
}

static int adopt_part(struct es_replica *r, int folder, const struct es_fetched_part *p, struct esdb_error *err) {
    struct es_replica_frame own;
    unsigned char *map;
    const bool is_here = es_replica_look(r, p->end.index, &own) && own.mark.checksum == p->end.checksum;
    if (is_here && p->configuration_at == 0)
        return 0;
    int rc = map_part(r, folder, p, &map, err);
    if (rc < 0)
        return rc;
    if (is_here)
        rc = learn_from(r, p, map, err);
    else
        rc = is_taken_whole(r, p) ? adopt_whole(r, p, map, err) : adopt_frames(r, p, map, err);
    es_munmap(map, (size_t)p->size);
    if (rc == 0)
        es_part_remove(folder, p->segment);
    return rc;
}

void es_replica_release_readers(struct es_replica *r) {
    if (r->installation == 0 || es_head_committed(r->db) < r->committed)
        return;
    es_installation_end(r->db, r->installation);
    r->installation = 0;
}

int es_replica_adopt(struct es_replica *r, const struct es_fetched_part *parts, size_t count, struct esdb_error *err) {
    uint64_t decision = 0;
    int folder = es_part_folder(r->db, err);
    int rc = folder < 0 ? folder : 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct es_fetched_part *p = &parts[i];
        bool whole = is_taken_whole(r, p);
        decision = p->decision > decision ? p->decision : decision;
        rc = adopt_part(r, folder, p, err);
        if (rc == 0 && r->tail.mark.index < p->end.index)
            rc = es_fail(err, ESDB_ECORRUPT, "%s: frame %llu was not fetched", r->db->path,
                         (unsigned long long)r->tail.mark.index + 1);
        if (rc < 0 || (!whole && i + 1 < count))
            continue;
        if (!whole || es_head_synced(r->db) < p->end.index)
            rc = es_replica_sync_all(r, err);
        if (rc == 0 && decision <= p->end.index) /* readers must not see a gap before the event that explains it */
            rc = es_replica_publish(r, p->end.index, err);
        if (rc == 0)
            rc = es_replica_save(r, err);
    }
    es_replica_release_readers(r);
    es_close(&folder);
    if (rc == 0)
        es_part_remove_all(r->db);
    return rc;
}
