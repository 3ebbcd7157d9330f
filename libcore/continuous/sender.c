#include "libcore/continuous/sender.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/index/directory_units.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"

#define PIECE_MAX (16u << 20) /* is held in memory, and delays the next run */
#define RUNS_MAX 100u
#define SMALL_MAX 32u        /* small pieces of a segment */
#define FILES_PER_CALL 1000u /* a store with more is not searched for changes in every call */
#define PASSES_MAX 20
#define MAPPED_MAX (4u << 20)

/* One comparison of the store's files with the manifest. */
struct pass {
    struct es_sender *s;
    struct es_target_manifest *m;
    esdb *db;
    esdb_archive *archives;
    struct es_saved_state state; /* taken before any file is looked at */
    size_t sorted;               /* files of the manifest; the others are new */
    bool is_overtaken;           /* a file may reflect decisions after that state */
    struct esdb_error *err;
};

/* An open file of the store. */
struct source {
    int fd;
    uint64_t size, identity;
    uint64_t segment; /* 0: it is none, and the rest is zero */
    struct es_log_end begin, end;
};

struct es_object es_sender_key(struct es_sender *s, enum es_object_kind kind, struct es_log_end end) {
    uint64_t now = es_clock_us();
    s->last.stamp_us = now > s->last.stamp_us ? now : s->last.stamp_us + 1;
    s->last.kind = kind;
    s->last.end = end;
    return s->last;
}

/* ---- checking ---- */

/* Checks the frames from the offset `from` (0: the first) up to f->end. Returns 1 if they are intact but lead elsewhere. */
static int check_frames(esdb *db, const struct source *f, uint64_t from, struct esdb_error *err) {
    struct es_segment_file file;
    struct fmt_frame frame;
    struct fmt_walk w;
    const char *wrong;
    int step = FMT_OK, rc = es_segment_file_open(f->fd, f->size, &file, &wrong);
    if (rc < 0)
        return es_fail_segment(err, rc, db, f->segment, 0, "%s", wrong ? wrong : "reading");
    es_segment_file_walk(&file, &w);
    if (from > w.offset && !file.memory && !fmt_frame_decode(w.base + from, w.size - from, &frame))
        fmt_walk_resume(&w, from, &frame);
    for (size_t forgotten = w.offset; step == FMT_OK && w.index <= f->end.index;) {
        step = fmt_walk_peek(&w, &frame);
        if (step == FMT_OK)
            step = fmt_walk_check(&w, &frame);
        if (step == FMT_OK)
            fmt_walk_pass(&w, &frame);
        if (w.offset - forgotten > MAPPED_MAX) {
            es_forget_pages(file.map, 0, file.map_len);
            forgotten = w.offset;
        }
    }
    es_segment_file_close(&file);
    if (step == FMT_BAD)
        return es_fail_offset(err, w.newer ? ESDB_EUSAGE : ESDB_ECORRUPT, db, f->segment, w.fault_offset, "%s",
                              w.fault);
    bool is_in_hole = w.index > f->end.index + 1; /* which does not tell the checksums of its frames */
    return step == FMT_END || (!is_in_hole && ES_CHAIN(w.prev_checksum) != ES_CHAIN(f->end.checksum));
}

static int open_segment(esdb *db, uint64_t name, struct source *f, bool *is_rewritten, struct esdb_error *err) {
    struct fmt_segment h;
    struct stat st;
    *f = (struct source){.fd = -1, .segment = name};
    int rc = es_segment_open_file(db, name, O_RDONLY, &f->fd, &st, err);
    if (rc == 0)
        rc = es_segment_read_header(db, f->fd, name, &h, err);
    if (rc < 0)
        return rc;
    f->size = (uint64_t)st.st_size;
    f->identity = fmt_fold(fmt_fold(h.prev_checksum, h.created_us), h.rewritten_us);
    f->begin = es_log_end_of(&h);
    *is_rewritten = h.rewritten_us != 0;
    return 0;
}

int es_log_continues(esdb *db, const struct es_saved_state *s, struct esdb_error *err) {
    struct es_horizon h;
    struct source f;
    bool is_rewritten;
    int rc = es_horizon_all(db, &h, err);
    if (rc < 0)
        return rc;
    if (h.index < s->end.index && db->settings.replicated)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: this node is behind its backup", db->path);
    if (h.index < s->end.index || es_segment_stat(db, s->segment, ES_NAME_LOG, NULL) == -ENOENT)
        return 0;
    rc = open_segment(db, s->segment, &f, &is_rewritten, err);
    f.end = s->end;
    if (rc == 0)
        rc = check_frames(db, &f, 0, err);
    es_close(&f.fd);
    return rc < 0 ? rc : rc == 0;
}

/* ---- sending ---- */

/* Sends a file from an offset on, in parts of equal size, and adds their keys to `out`. */
static int send_from(struct pass *p, const struct source *f, uint64_t from, enum es_object_kind kind,
                     struct es_buffer *out) {
    struct es_sender *s = p->s;
    int rc = f->segment ? check_frames(p->db, f, from, p->err) : 0;
    if (rc == 1)
        return es_fail_segment(p->err, ESDB_ECORRUPT, p->db, f->segment, 0, "the frames after it are missing");
    for (uint64_t parts = (f->size - from + PIECE_MAX - 1) / PIECE_MAX; rc == 0 && parts > 0; parts--) {
        struct es_object o = es_sender_key(s, kind, kind == ES_RUN ? f->end : f->begin);
        o.offset = from;
        o.size = (f->size - from) / parts;
        from += o.size;
        rc = *s->target.limits.stop ? -EINTR : es_target_put(&s->target, p->db, &o, f->fd, p->err);
        if (rc == 0)
            rc = es_buffer_add(out, &o, sizeof o);
        s->sent += o.size;
        s->progress(s->context, s->sent, 0);
    }
    return rc;
}

static size_t before_runs(const struct es_saved_file *saved) {
    size_t n = ES_OBJECTS(saved->pieces);
    while (n > 0 && ES_OBJECT(saved->pieces, n - 1)->kind == ES_RUN)
        n--;
    return n;
}

static uint64_t offset_of(const struct es_saved_file *saved, size_t nth) {
    return nth < ES_OBJECTS(saved->pieces) ? ES_OBJECT(saved->pieces, nth)->offset : es_saved_size(saved);
}

/* Returns how many pieces stay. Runs never do; small pieces are merged when they are many, or large enough together. */
static size_t pieces_to_keep(const struct pass *p, const struct es_saved_file *saved, const struct source *f) {
    uint64_t small = p->db->settings.user.segment_size / 128; /* at most half of PIECE_MAX: it begins with a frame */
    size_t pieces = before_runs(saved), large = pieces;
    if (saved->is_lost || es_saved_size(saved) > f->size) /* it was sent before its zeros were cut off */
        return 0;
    while (large > 0 && ES_OBJECT(saved->pieces, large - 1)->size < small)
        large--;
    return pieces - large >= SMALL_MAX || f->size - offset_of(saved, large) >= small ? large : pieces;
}

static bool is_complete(const struct es_saved_file *saved, const struct source *f) {
    return !saved->is_lost && es_saved_size(saved) == f->size && before_runs(saved) == ES_OBJECTS(saved->pieces);
}

static int send_pieces(struct pass *p, struct es_saved_file *saved, const struct source *f) {
    struct es_buffer pieces = {0};
    if (is_complete(saved, f))
        return 0;
    size_t keep = pieces_to_keep(p, saved, f);
    p->s->needs_manifest = true;
    int rc = es_buffer_add(&pieces, saved->pieces.at, keep * sizeof(struct es_object));
    if (rc == 0)
        rc = send_from(p, f, offset_of(saved, keep), ES_PIECE, &pieces);
    es_buffer_release(rc == 0 ? &saved->pieces : &pieces);
    if (rc == 0) {
        saved->pieces = pieces;
        saved->is_lost = false;
    }
    return rc;
}

static int send_active(struct pass *p, struct es_saved_file *saved, const struct source *f) {
    struct es_buffer run = {0};
    size_t pieces = before_runs(saved);
    if (p->s->needs_manifest || ES_OBJECTS(saved->pieces) - pieces >= RUNS_MAX ||
        f->size - offset_of(saved, pieces) > PIECE_MAX)
        return send_pieces(p, saved, f);
    if (f->size == p->m->now.offset)
        return 0;
    int rc = send_from(p, f, p->m->now.offset, ES_RUN, &run);
    if (rc == 0)
        rc = es_saved_extend(p->m, ES_OBJECT(run, 0));
    es_buffer_release(&run);
    p->s->needs_manifest = rc < 0; /* half of it may be there */
    return rc;
}

/* ---- comparing ---- */

static int by_path(const void *a, const void *b) {
    const struct es_saved_file *x = a, *y = b;
    int order = strcmp(x->path, y->path);
    return order ? order : (x->last > y->last) - (x->last < y->last);
}

/* For a version that the store no longer has. The last state that had it is kept. */
static int retire(struct pass *p, struct es_saved_file *f) {
    struct es_saved_state was = p->m->now;
    bool is_kept = ES_PASTS(p->m) > 0 && ES_PAST(p->m, ES_PASTS(p->m) - 1)->number == was.number;
    was.replaced_us = es_clock_us();
    if (f->kind != ES_FILE_DERIVED && es_state_has(&was, f) && !is_kept &&
        es_buffer_add(&p->m->past, &was, sizeof was) < 0)
        return -ENOMEM;
    f->last = was.number;
    p->s->needs_manifest = true;
    p->is_overtaken |= f->kind != ES_FILE_DERIVED;
    return 0;
}

/* Finds or adds that version of a file. NULL: no memory. */
static struct es_saved_file *version_of(struct pass *p, char *path, uint64_t identity) {
    const struct es_saved_file wanted = {.path = path, .last = ES_STILL_THERE};
    struct es_saved_file *f = p->sorted ? bsearch(&wanted, p->m->files.at, p->sorted, sizeof *f, by_path) : NULL;
    if (f && f->identity != identity && retire(p, f) < 0)
        return NULL;
    if (!f || f->identity != identity) {
        f = es_saved_add(p->m, path, identity, p->m->now.number + 1);
        p->s->needs_manifest = true;
    }
    if (f)
        f->is_seen = true;
    return f;
}

/* next 0: it is the active one. */
static int compare_segment(struct pass *p, struct source *f, bool is_rewritten, uint64_t next) {
    char path[ES_NAME_SIZE];
    size_t known = ES_FILES(p->m);
    es_segment_path(f->segment, ES_NAME_LOG, path);
    struct es_saved_file *saved = version_of(p, path, f->identity);
    if (!saved)
        return -ENOMEM;
    p->is_overtaken |= is_rewritten && ES_FILES(p->m) > known;
    if (next == 0) {
        f->size = p->state.offset;
        f->end = p->state.end;
        return p->is_overtaken ? 0 : send_active(p, saved, f);
    }
    int rc = is_complete(saved, f) ? 0 : es_log_end_before(p->db, next, &f->end, p->err);
    return rc < 0 ? rc : send_pieces(p, saved, f);
}

static int visit_segment(struct pass *p, uint64_t name, uint64_t next) {
    struct source f;
    bool is_rewritten = false;
    int rc = open_segment(p->db, name, &f, &is_rewritten, p->err);
    if (rc == 0)
        rc = compare_segment(p, &f, is_rewritten, next);
    es_close(&f.fd);
    return rc;
}

/* A file that is only ever replaced whole. */
static int visit_file(struct pass *p, int dir, const char *folder, const char *name) {
    char path[FMT_ARCHIVE_KEY_ROOM + 16];
    struct stat st;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    if (es_file_kind_of(path) == ES_FILE_UNKNOWN)
        return 0;
    struct source f = {.fd = es_openat(dir, name, O_RDONLY, 0)};
    if (f.fd < 0)
        return f.fd == -ENOENT ? 0 : es_fail_open(p->err, f.fd, p->db->path, path);
    int rc = es_fstat_with_times(f.fd, &st);
    if (rc == 0) {
        size_t known = ES_FILES(p->m);
        f.size = (uint64_t)st.st_size;
        f.identity = fmt_fold(fmt_fold(fmt_checksum(&st.st_mtim, sizeof st.st_mtim), st.st_ino), f.size);
        struct es_saved_file *saved = version_of(p, path, f.identity);
        p->is_overtaken |= saved && saved->kind == ES_FILE_ARCHIVE && ES_FILES(p->m) > known;
        rc = saved ? send_pieces(p, saved, &f) : -ENOMEM;
    }
    es_close(&f.fd);
    return rc;
}

static int visit_table(void *context, const char *name) {
    struct pass *p = context;
    uint64_t first, last;
    return es_table_name_parse(name, &first, &last) && last < p->state.segment
               ? visit_file(p, p->db->tables, "tables", name)
               : 0;
}

static int visit_archive(void *context, const char *key) {
    struct pass *p = context;
    return visit_file(p, p->archives->dir, ES_ARCHIVE_FOLDER, key);
}

static int visit_sealed(struct pass *p) {
    char index[ES_NAME_SIZE];
    uint64_t *names = NULL;
    size_t count = 0;
    int rc = es_segment_list_until(p->db, p->state.segment, &names, &count, p->err);
    if (rc == 0 && (count == 0 || names[0] != 1))
        rc = es_fail_at(p->err, ESDB_ECORRUPT, "log", 0, "%s/log: a segment is missing", p->db->path);
    for (size_t i = 0; rc == 0 && i + 1 < count; i++) {
        es_segment_name(names[i], ES_NAME_INDEX, index);
        rc = visit_segment(p, names[i], names[i + 1]);
        if (rc == 0)
            rc = visit_file(p, p->db->log, "log", index);
    }
    free(names);
    return rc;
}

/* Everything but the active segment. */
static int visit_others(struct pass *p) {
    char active[ES_NAME_SIZE];
    es_segment_path(p->state.segment, ES_NAME_LOG, active);
    for (size_t i = 0; i < ES_FILES(p->m); i++)
        ES_FILE(p->m, i)->is_seen = strcmp(ES_FILE(p->m, i)->path, active) == 0;
    int rc = visit_sealed(p);
    if (rc == 0 && p->db->tables >= 0)
        rc = es_list_dir(p->db->tables, ".", visit_table, p);
    if (rc == 0)
        rc = esdb_archive_open(p->db, NULL, ESDB_READ, &p->archives, p->err);
    if (rc == 0)
        rc = es_archive_keys(p->archives, visit_archive, p, p->err);
    esdb_archive_close(p->archives);
    for (size_t i = 0; rc == 0 && i < ES_FILES(p->m); i++) {
        struct es_saved_file *f = ES_FILE(p->m, i);
        if (f->is_seen || f->last != ES_STILL_THERE)
            continue;
        if (f->kind == ES_FILE_SEGMENT)
            return es_fail_at(p->err, ESDB_ECORRUPT, f->path, 0, "%s/%s: is missing", p->db->path, f->path);
        rc = retire(p, f);
    }
    return rc;
}

/* Returns whether the log is still the one that was sent, as far as a single frame tells. */
static bool goes_on(struct pass *p) {
    const struct es_saved_state *was = &p->m->now;
    struct es_segment *seg;
    struct fmt_frame next;
    if (p->state.end.index <= was->end.index)
        return ES_CHAIN(p->state.end.checksum) == ES_CHAIN(was->end.checksum);
    return es_segment_open(p->db, was->segment, &seg, NULL) == 0 && es_segment_frame(p->db, seg, was->offset, &next) &&
           ES_CHAIN(next.prev_checksum) == ES_CHAIN(was->end.checksum);
}

static int make_pass(struct pass *p) {
    struct es_horizon h;
    int rc = es_horizon_all(p->db, &h, p->err);
    if (rc < 0)
        return rc;
    p->state = (struct es_saved_state){
        .segment = h.segment, .offset = h.end_offset, .end = {h.index, h.end_position, h.checksum, h.last_epoch_us}};
    rc = p->m->now.number == 0 || goes_on(p) ? 1 : es_log_continues(p->db, &p->m->now, p->err);
    if (rc <= 0)
        return rc < 0 ? rc : ES_OTHER_HISTORY;
    p->sorted = ES_FILES(p->m);
    if (p->sorted)
        qsort(p->m->files.at, p->sorted, sizeof(struct es_saved_file), by_path);
    bool looks =
        p->s->needs_manifest || h.segment != p->m->now.segment || p->s->calls++ % (1 + p->sorted / FILES_PER_CALL) == 0;
    rc = looks ? visit_others(p) : 0;
    return rc < 0 ? rc : visit_segment(p, h.segment, 0);
}

int es_send(struct es_sender *s, esdb *db, struct es_saved_state *out, struct esdb_error *err) {
    for (int i = 0; i < PASSES_MAX; i++) {
        struct pass p = {.s = s, .m = &s->manifest, .db = db, .err = err};
        int rc = make_pass(&p);
        *out = p.state;
        if (rc != 0 || !p.is_overtaken)
            return rc;
    }
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: is being compacted; try again", db->path);
}
