#include "libcore/backup/continuous/sender.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/backup/backup_source.h"
#include "libcore/index/directory_units.h"
#include "libcore/os/calls.h"

#define OBJECT_MAX (8u << 20) /* is held in memory, up to three times */
#define RUNS_MAX 100u
#define RUN_BYTES_MAX (16u << 20) /* merging them delays the next run */
#define PARTS_PER_PASS 4000u      /* a store with more is not searched for changes in every pass */
#define MAPPED_MAX (4u << 20)

/* One look at the store's files. */
struct pass {
    struct es_sender *s;
    esdb *db;
    esdb_archive *archives;
    struct es_target_manifest found; /* its state is taken before any file is looked at */
    uint64_t files, rewrites; /* sums of the identities of all files; of those that may reflect later decisions */
    struct esdb_error *err;
};

/* An open file of the store. */
struct source {
    char path[FMT_ARCHIVE_KEY_ROOM + 16];
    int fd;
    uint64_t size, identity;
    uint64_t segment; /* 0: it is none, and the rest is zero */
    uint64_t next;    /* the segment after it; 0: none, and `end` is set */
    struct es_log_end begin, end;
    bool is_checked;
};

struct es_object es_sender_key(struct es_sender *s, enum es_object_kind kind, struct es_log_end end) {
    uint64_t now = es_clock_us();
    s->last.stamp_us = now > s->last.stamp_us ? now : s->last.stamp_us + 1;
    s->last.kind = kind;
    s->last.end = end;
    return s->last;
}

/* ---- checking ---- */

/* Checks the frames from the offset `from` (0: the first) up to f->end. ES_OTHER_HISTORY: they lead elsewhere. */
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
    bool is_same = is_in_hole || ES_CHAIN(w.prev_checksum) == ES_CHAIN(f->end.checksum);
    return step == FMT_OK && is_same ? 0 : ES_OTHER_HISTORY;
}

static int open_segment(struct pass *p, uint64_t name, struct source *f) {
    struct fmt_segment h;
    struct stat st;
    *f = (struct source){.fd = -1, .segment = name};
    es_segment_path(name, ES_NAME_LOG, f->path);
    int rc = es_segment_open_file(p->db, name, O_RDONLY, &f->fd, &st, p->err);
    if (rc == 0)
        rc = es_segment_read_header(p->db, f->fd, name, &h, p->err);
    if (rc < 0)
        return rc;
    f->size = (uint64_t)st.st_size;
    f->identity = fmt_checksum((uint64_t[]){name, h.prev_checksum, h.created_us, h.rewritten_us}, sizeof(uint64_t[4]));
    f->begin = es_log_end_of(&h);
    p->rewrites += h.rewritten_us ? f->identity : 0;
    return 0;
}

int es_log_continues(esdb *db, const struct es_state *s, struct esdb_error *err) {
    struct es_horizon h;
    struct source f;
    int rc = es_horizon_all(db, &h, err);
    if (rc < 0)
        return rc;
    if (h.index < s->end.index && db->settings.replicated)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: this node is behind its backup", db->path);
    if (h.index < s->end.index || es_segment_stat(db, s->segment, ES_NAME_LOG, NULL) == -ENOENT)
        return ES_OTHER_HISTORY;
    rc = open_segment(&(struct pass){.db = db, .err = err}, s->segment, &f);
    f.end = s->end;
    if (rc == 0)
        rc = check_frames(db, &f, 0, err);
    es_close(&f.fd);
    return rc;
}

/* Returns whether the log is still the one that was sent, as far as a single frame tells. */
static bool goes_on(struct pass *p) {
    const struct es_state *was = &p->s->manifest.now;
    struct es_segment *seg;
    struct fmt_frame next;
    if (p->found.now.end.index <= was->end.index)
        return ES_CHAIN(p->found.now.end.checksum) == ES_CHAIN(was->end.checksum);
    return es_segment_open(p->db, was->segment, &seg, NULL) == 0 && es_segment_frame(p->db, seg, was->offset, &next) &&
           ES_CHAIN(next.prev_checksum) == ES_CHAIN(was->end.checksum);
}

/* ---- pieces ---- */

static int by_place(const void *a, const void *b) {
    const struct es_file_part *x = a, *y = b;
    if (x->file != y->file)
        return x->file < y->file ? -1 : 1;
    return (x->object.offset > y->object.offset) - (x->object.offset < y->object.offset);
}

static void sort_known(struct es_sender *s) {
    if (s->sorted < s->known.len / sizeof(struct es_file_part))
        qsort(s->known.at, s->known.len / sizeof(struct es_file_part), sizeof(struct es_file_part), by_place);
    s->sorted = s->known.len / sizeof(struct es_file_part);
}

static struct es_file_part *known_at(const struct es_sender *s, uint64_t file, uint64_t offset) {
    const struct es_file_part wanted = {.object.offset = offset, .file = file};
    return s->sorted ? bsearch(&wanted, s->known.at, s->sorted, sizeof wanted, by_place) : NULL;
}

int es_sender_know(struct es_sender *s, const struct es_target_manifest *m) {
    es_buffer_clear(&s->known);
    for (ES_EACH(es_file_part, p, m->parts))
        if (p->last == ES_STILL_THERE && p->object.kind == ES_PIECE)
            es_buffer_add(&s->known, p, sizeof *p);
    s->sorted = 0;
    sort_known(s);
    return es_buffer_check(&s->known);
}

/* Sends as much of a file, from that offset on, as an object holds. */
static int send_object(struct pass *p, struct source *f, uint64_t at, enum es_object_kind kind, struct es_object *o) {
    struct es_sender *s = p->s;
    size_t size = f->size - at < OBJECT_MAX ? f->size - at : OBJECT_MAX;
    es_buffer_clear(&s->content);
    int rc = *s->target->limits.stop ? -EINTR : es_buffer_reserve(&s->content, size);
    if (rc == 0 && f->next)
        rc = es_log_end_before(p->db, f->next, &f->end, p->err);
    if (rc == 0 && f->segment && !f->is_checked)
        rc = check_frames(p->db, f, at, p->err);
    if (rc == ES_OTHER_HISTORY)
        return es_fail_segment(p->err, ESDB_ECORRUPT, p->db, f->segment, 0, "the frames after it are missing");
    ssize_t n = rc < 0 ? rc : es_pread(f->fd, s->content.at, size, at);
    if (n != (ssize_t)size)
        return es_fail(p->err, n < 0 ? (int)n : -ESTALE, "%s/%s", p->db->path, f->path);
    f->is_checked = true;
    *o = es_sender_key(s, kind, kind == ES_RUN ? f->end : f->begin);
    o->offset = at;
    s->content.len = size;
    s->sent += size;
    s->target->progress(s->target->context, s->sent, 0);
    return es_target_put(s->target, p->db, o, &s->content, p->err);
}

/* A piece can reach too far if it was sent before the zeros of its segment were cut off. A small one is merged with
 * what follows when that is four times as much; so a segment has at most 128 large ones, and 60 others. */
static bool stays(const struct pass *p, const struct source *f, const struct es_object *o) {
    bool is_large = o->size >= p->db->settings.user.segment_size / 128;
    return !o->fault && o->offset + o->size <= f->size && (is_large || f->size - o->offset <= 5 * o->size);
}

/* Adds the pieces of a file to p->found, and sends those that are not known. */
static int take_file(struct pass *p, struct source *f) {
    struct es_file_part *known = known_at(p->s, f->identity, 0);
    struct es_file_part part = {.file = f->identity, known ? known->first : p->s->manifest.now.id + 1, ES_STILL_THERE};
    int rc = 0;
    es_file_part_classify(&part, f->path);
    p->files += f->identity + f->size;
    for (uint64_t at = 0; rc == 0 && at < f->size; at += part.object.size) {
        known = known_at(p->s, f->identity, at);
        if (known && stays(p, f, &known->object))
            part = *known;
        else
            rc = send_object(p, f, at, ES_PIECE, &part.object);
        if (rc == 0 && known)
            *known = part;
        else if (rc == 0)
            rc = es_buffer_add(&p->s->known, &part, sizeof part);
        if (rc == 0)
            rc = es_file_part_add(&p->found, part, f->path);
    }
    return rc;
}

/* ---- the files of the store ---- */

/* A file that is only ever replaced whole. */
static int visit_file(struct pass *p, int dir, const char *folder, const char *name) {
    struct source f = {0};
    struct es_file_part kind;
    struct stat st = {0};
    snprintf(f.path, sizeof f.path, "%s/%s", folder, name);
    f.fd = es_file_part_classify(&kind, f.path) ? es_openat(dir, name, O_RDONLY, 0) : -ENOENT;
    if (f.fd < 0)
        return f.fd == -ENOENT ? 0 : es_fail_open(p->err, f.fd, p->db->path, f.path);
    int rc = es_fstat_with_times(f.fd, &st);
    f.size = (uint64_t)st.st_size;
    f.identity = fmt_fold(fmt_fold(fmt_checksum(&st.st_mtim, sizeof st.st_mtim), st.st_ino), f.size);
    f.identity = fmt_fold(f.identity, fmt_checksum(f.path, strlen(f.path)));
    p->rewrites += kind.is_derived ? 0 : f.identity;
    if (rc == 0)
        rc = take_file(p, &f);
    es_close(&f.fd);
    return rc;
}

static int visit_table(void *context, const char *name) {
    struct pass *p = context;
    uint64_t first, last;
    bool is_of_sealed = es_table_name_parse(name, &first, &last) && last < p->found.now.segment;
    return is_of_sealed ? visit_file(p, p->db->tables, "tables", name) : 0;
}

static int visit_archive(void *context, const char *key) {
    struct pass *p = context;
    return visit_file(p, p->archives->dir, ES_ARCHIVE_FOLDER, key);
}

static int visit_sealed(struct pass *p, uint64_t name, uint64_t next) {
    char index[ES_NAME_SIZE];
    struct source f;
    int rc = open_segment(p, name, &f);
    f.next = next;
    if (rc == 0)
        rc = take_file(p, &f);
    es_close(&f.fd);
    es_segment_name(name, ES_NAME_INDEX, index);
    return rc < 0 ? rc : visit_file(p, p->db->log, "log", index);
}

/* Everything but the active segment. */
static int visit_others(struct pass *p) {
    uint64_t *names = NULL;
    size_t count = 0;
    sort_known(p->s);
    int rc = es_segment_list_until(p->db, p->found.now.segment, &names, &count, p->err);
    if (rc == 0 && (count == 0 || names[0] != 1))
        rc = es_fail_at(p->err, ESDB_ECORRUPT, "log", 0, "%s/log: a segment is missing", p->db->path);
    for (size_t i = 0; rc == 0 && i + 1 < count; i++)
        rc = visit_sealed(p, names[i], names[i + 1]);
    free(names);
    if (rc == 0 && p->db->tables >= 0)
        rc = es_list_dir(p->db->tables, ".", visit_table, p);
    if (rc == 0)
        rc = esdb_archive_open(p->db, NULL, ESDB_READ, &p->archives, p->err);
    if (rc == 0)
        rc = es_archive_keys(p->archives, visit_archive, p, p->err);
    esdb_archive_close(p->archives);
    p->s->needs_manifest |= rc < 0 || p->files != p->s->files;
    if (rc < 0)
        return rc;
    bool is_overtaken = p->rewrites != p->s->rewrites;
    p->s->files = p->files;
    p->s->rewrites = p->rewrites;
    return is_overtaken ? ES_AGAIN : 0;
}

/* ---- a manifest, or a run ---- */

static bool has_expired(const struct es_sender *s, const struct es_state *past) {
    uint64_t now = es_clock_us();
    return past->replaced_us <= (now > s->target->keep_us ? now - s->target->keep_us : 0);
}

/* Fills *next with what was found, after the states that are kept and the files that only they have. */
static int compose(struct pass *p, struct es_target_manifest *next) {
    const struct es_target_manifest *m = &p->s->manifest;
    struct es_state was = m->now;
    int rc = es_sender_know(p->s, &p->found);
    for (ES_EACH(es_state, s, m->past))
        if (!has_expired(p->s, s))
            es_buffer_add(&next->past, s, sizeof *s);
    for (ES_EACH(es_file_part, old, m->parts)) {
        struct es_file_part part = *old;
        if (rc < 0 || part.is_derived || (part.last == ES_STILL_THERE && known_at(p->s, part.file, 0)))
            continue;
        if (part.segment && es_segment_stat(p->db, part.segment, ES_NAME_LOG, NULL) == -ENOENT)
            return es_fail_segment(p->err, ESDB_ECORRUPT, p->db, part.segment, 0, "is missing");
        bool is_kept = part.last == ES_STILL_THERE && p->s->target->keep_us > 0;
        if (is_kept) /* it has just been rewritten or removed */
            was.replaced_us = es_clock_us();
        part.last = part.last == ES_STILL_THERE ? was.id : part.last;
        for (ES_EACH(es_state, s, next->past))
            is_kept |= ES_STATE_HAS(s, &part);
        rc = is_kept ? es_file_part_add(next, part, ES_PATH(m, old)) : 0;
    }
    if (was.replaced_us)
        es_buffer_add(&next->past, &was, sizeof was);
    for (ES_EACH(es_file_part, part, p->found.parts))
        rc = rc < 0 ? rc : es_file_part_add(next, *part, ES_PATH(&p->found, part));
    next->now = p->found.now;
    return rc < 0 ? rc : es_buffer_check(&next->past);
}

static bool run_will_do(const struct es_sender *s, const struct source *active, const char *settings) {
    const struct es_target_manifest *m = &s->manifest;
    const struct es_file_part *piece = ES_LAST_PART(m);
    while (piece->object.kind == ES_RUN)
        piece--;
    for (ES_EACH(es_state, past, m->past))
        if (has_expired(s, past))
            return false;
    return piece->file == active->identity && strcmp(settings, m->settings) == 0 &&
           ES_LAST_PART(m) - piece < RUNS_MAX &&
           active->size - piece->object.offset - piece->object.size <= RUN_BYTES_MAX &&
           active->size - m->now.offset <= OBJECT_MAX;
}

static int make_pass(struct pass *p, struct source *active, struct es_target_manifest *next) {
    struct es_sender *s = p->s;
    struct es_object run;
    s->needs_manifest = s->needs_manifest || !run_will_do(s, active, next->settings);
    int rc = s->needs_manifest || s->passes++ % (1 + s->sorted / PARTS_PER_PASS) == 0 ? visit_others(p) : 0;
    if (rc == 0 && s->needs_manifest) {
        rc = take_file(p, active);
        return rc < 0 ? rc : compose(p, next);
    }
    if (rc != 0 || active->size == s->manifest.now.offset)
        return rc;
    rc = send_object(p, active, s->manifest.now.offset, ES_RUN, &run);
    if (rc == 0)
        rc = es_file_part_add_run(&s->manifest, &run);
    s->needs_manifest = rc < 0; /* half of it may be there */
    return rc;
}

int es_send(struct es_sender *s, esdb *db, struct es_target_manifest *next, struct esdb_error *err) {
    struct pass p = {s, db, .err = err};
    struct source active;
    struct es_horizon h = {0};
    struct stat st;
    int rc = es_horizon_all(db, &h, err);
    p.found.now =
        (struct es_state){.segment = h.segment, h.end_offset, {h.index, h.end_position, h.checksum, h.last_epoch_us}};
    if (rc == 0 && s->manifest.now.id && !goes_on(&p))
        rc = es_log_continues(db, &s->manifest.now, err);
    if (rc != 0)
        return rc;
    next->mode = es_fstat(db->dir, &st) == 0 ? st.st_mode & 07777 : 0700;
    es_backup_settings(&(struct es_backup_source){.db = db}, next->settings, sizeof next->settings);
    rc = open_segment(&p, h.segment, &active);
    active.size = h.end_offset;
    active.end = p.found.now.end;
    if (rc == 0)
        rc = make_pass(&p, &active, next);
    es_close(&active.fd);
    es_target_manifest_release(&p.found);
    return rc;
}
