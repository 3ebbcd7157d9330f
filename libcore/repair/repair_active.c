/* repair_active.c: repairs the newest segment.
 *
 * That segment was never compacted, so each frame has the same offset in the backup. Lost frames are written back in
 * place: processes that have the file open go on using it, and an interruption cannot harm an intact frame. Nothing is
 * ever cut off. If acknowledged frames are in neither copy, the store stays damaged. */
#include <fcntl.h>
#include <inttypes.h>

#include "libcore/backup/intact_frames.h"
#include "libcore/log/lock.h"
#include "libcore/log/poison.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/repair/repair_steps.h"
#include "libcore/store/set_aside.h"

/* One pass over the segment. */
struct pass {
    esdb *db;
    struct es_backup_reader *backup;
    uint64_t name;
    int fd; /* -1: the pass only counts */
    struct esdb_error *err;
    /* results */
    uint64_t patches, taken; /* places that are written; frames from the backup among them */
    struct fmt_walk log;     /* after the last frame that could be found; it has no bytes */
    const char *excuse;      /* why the backup lacks the next one */
    bool diverges;           /* the store has the next one, but it does not continue the backup's frames */
};

static int patch(struct pass *p, const unsigned char *bytes, size_t len, uint64_t offset) {
    p->patches++;
    return p->fd < 0 ? 0 : es_pwrite(p->fd, bytes, len, offset);
}

static int patch_frame(struct pass *p, const struct es_intact_frames *source, bool is_own) {
    unsigned char header[FMT_FRAME_HEADER_SIZE];
    struct fmt_frame f = source->frame;
    p->taken += !is_own;
    const int rc = is_own ? 0 : patch(p, source->bytes, f.frame_len, source->offset);
    if (rc < 0 || f.synced_intact || f.header_len != sizeof header)
        return rc;
    fmt_frame_encode(&f, header);
    return patch(p, header, sizeof header, source->offset);
}

static int patch_frames(struct pass *p, struct es_frame_sources *s) {
    while (!p->log.rolled) {
        const struct es_intact_frames *source;
        int rc = es_sources_find(s, &p->log, &source, p->err);
        if (rc < 0)
            return rc;
        p->diverges = source != &s->own && s->own.frame.index == p->log.index;
        if (p->diverges || !source || source->offset != p->log.offset || fmt_frame_is_hole(&source->frame))
            return 0;
        rc = patch_frame(p, source, source == &s->own);
        if (rc < 0)
            return rc;
        fmt_walk_pass(&p->log, &source->frame);
    }
    return 0;
}

static int patch_segment(struct pass *p, struct es_frame_sources *s) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    struct fmt_segment header;
    const int found = es_sources_header(s, p->name, &header, p->err);
    if (found <= 0)
        return found;
    if (header.rewritten_us != 0) /* it is sealed, and later ones are missing */
        return 0;
    fmt_walk_init(&p->log, &header, NULL, 0);
    fmt_segment_encode(&header, bytes);
    const int rc = s->own.has_header ? 0 : patch(p, bytes, sizeof bytes, 0);
    return rc < 0 ? rc : patch_frames(p, s);
}

/* Also serves as the fill function of es_create_durably. */
static int make_pass(void *context, int fd) {
    struct pass *p = context;
    struct es_frame_sources s = {.reader = p->backup};
    *p =
        (struct pass){.db = p->db, .backup = p->backup, .name = p->name, .fd = fd, .err = p->err, .log.index = p->name};
    int rc = es_frames_of_store(&s.own, p->db, p->name, p->err);
    if (rc == 0)
        rc = patch_segment(p, &s);
    p->excuse = es_sources_excuse(&s, p->db, p->log.index);
    es_sources_release(&s);
    return rc;
}

/* ---- writing ---- */

static int write_in_place(struct pass *p) {
    char aside[ES_NAME_SIZE];
    struct stat st;
    int fd = -1, rc = es_segment_open_file(p->db, p->name, O_RDWR, &fd, &st, p->err);
    if (rc == 0)
        rc = es_set_segment_aside(p->db, p->name, aside, p->err);
    if (rc == 0)
        rc = make_pass(p, fd);
    const int synced = rc == 0 ? es_fdatasync(fd) : 0;
    es_close(&fd);
    return synced < 0 ? es_poison(p->db, "syncing the log", synced, p->err) : rc;
}

/* A segment that a writer has sealed meanwhile is left to es_repair_sealed(). */
static int write_locked(struct es_repairing *r, struct pass *p) {
    char file[ES_NAME_SIZE];
    uint64_t newest;
    assert(p->db->holds_append && p->db->holds_sync);
    int rc = es_segment_newest(p->db, &newest, p->err);
    if (rc < 0 || newest > p->name)
        return rc;
    es_segment_name(p->name, ES_NAME_LOG, file);
    r->needs_recovery = newest < p->name;
    rc = newest < p->name ? es_create_durably(p->db, p->db->log, file, make_pass, p) : write_in_place(p);
    if (rc < 0)
        return es_fail_segment(p->err, rc, p->db, p->name, 0, "repairing it");
    es_tell_repaired(r, p->db, p->name, p->taken);
    return 0;
}

static int write_patches(struct es_repairing *r, struct pass *p) {
    int rc = es_lock_append(p->db, p->err);
    if (rc < 0)
        return rc;
    rc = es_lock_sync(p->db, p->err);
    if (rc == 0) {
        rc = write_locked(r, p);
        es_unlock_sync(p->db);
    }
    es_unlock_append(p->db);
    return rc;
}

/* ---- deciding ---- */

static void tell_lost_end(struct es_repairing *r, const struct pass *p, const struct fmt_mark *acknowledged) {
    r->segments_left++;
    es_notice("%s/log/%016" PRIx64 ".log: not repaired: frame %" PRIu64
              " is lost, and %s. The store had acknowledged %" PRIu64 " positions, and the backup has %" PRIu64,
              p->db->path, p->name, p->log.index, p->excuse, acknowledged->end_position, r->backup.end.position);
}

/* The head page of a copy may have been copied after the log, so it proves a loss only together with the file. */
static bool shows_damage(esdb *db, uint64_t name) {
    struct es_segment *seg;
    struct es_tail_scan scan;
    es_segments_close(db);
    return es_segment_open(db, name, &seg, NULL) < 0 || es_scan_tail_unlocked(db, seg, &scan, NULL) < 0 ||
           es_tail_damaged(db, &scan);
}

/* The first pass takes no lock, so that writers wait neither for a download nor for a segment that is intact. */
int es_repair_active(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    struct pass p = {.db = db, .backup = &r->backup, .err = err};
    struct fmt_mark acknowledged = {0};
    uint64_t newest;
    if (db->settings.replicated) /* only the daemon writes to it */
        return 0;
    (void)es_last_acknowledged(db, &acknowledged);
    int rc = es_segment_newest(db, &newest, err);
    const bool is_missing = rc == 0 && newest < acknowledged.segment;
    if (rc < 0 || (newest == 0 && !is_missing))
        return rc;
    p.name = is_missing ? acknowledged.segment : newest;
    rc = make_pass(&p, -1);
    if (rc < 0)
        return rc;

    const bool is_complete = p.log.index > acknowledged.index;
    if (p.patches > 0 && !p.diverges && (is_complete || !is_missing))
        rc = write_patches(r, &p);
    if (rc == 0)
        rc = es_segment_newest(db, &newest, err);
    if (rc < 0 || newest > p.name) /* it was sealed meanwhile */
        return rc;
    r->end_is_damaged = es_head_valid(db) ? !is_complete : shows_damage(db, p.name);
    if (is_complete || !r->end_is_damaged) /* recovery judges what the head page does not know to be acknowledged */
        return 0;
    r->backup_has_more = is_missing && es_backup_segment_of(&r->backup, r->backup.end.index) > newest;
    tell_lost_end(r, &p, &acknowledged);
    return 0;
}
