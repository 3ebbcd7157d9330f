/* sender.c: one pass over the files of a store, which sends what the target lacks.
 *
 * A file of the store either grows at its end or is replaced whole. Each version of a file gets a number, its identity,
 * so a piece that was sent for an identity and an offset stays valid. If only the active segment has grown, the pass
 * sends the new frames as a run. Otherwise it sends the missing pieces and composes a new manifest.
 *
 * Writers and compaction go on meanwhile. The pass therefore fixes the end of the log first, and looks at the files
 * afterwards. A rewritten segment or an archive that it has not seen before may reflect a decision that lies beyond
 * that end, so the pass then starts over. The pieces that it has sent are not sent again. */
#include "libcore/backup/continuous/sender.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/backup/archive_tally.h"
#include "libcore/backup/backup_source.h"
#include "libcore/backup/continuous/log_check.h"
#include "libcore/base/number.h"
#include "libcore/index/directory_units.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"

#define OBJECT_MAX (8u << 20) /* is held in memory, up to three times */
#define RUNS_MAX 100u
#define RUN_BYTES_MAX (16u << 20) /* merging them delays the next run */
#define PARTS_PER_PASS 4000u      /* a store with more is not searched for changes in every pass */
#define LARGE_PIECES_MAX 128u     /* in one segment */
#define MERGE_FACTOR 4u           /* a small piece is merged once more than so many times its size follows it */

/* One look at the store's files. */
struct pass {
    struct es_sender *s;
    esdb *db;
    struct es_archive_tally tally;
    struct es_buffer taken_keys;     /* the checksums of those in the tally */
    struct es_target_manifest found; /* its state is taken before any file is looked at */
    uint64_t files;                  /* the sum of the identities and sizes of all files */
    uint64_t rewrites;               /* the sum of the identities of those that may reflect later decisions */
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
    if (now > s->last.stamp_us)
        s->last.stamp_us = now;
    else
        s->last.stamp_us++;
    s->last.kind = kind;
    s->last.end = end;
    return s->last;
}

/* ---- segments ---- */

/* It stays the same while a segment grows, and changes when the segment is rewritten. */
static uint64_t identity_of_segment(uint64_t name, const struct fmt_segment *header) {
    const uint64_t origin = fmt_is_merged(header) ? header->next_index : header->created_us;
    const uint64_t fields[] = {name, header->prev_checksum, origin, header->rewritten_us};
    return fmt_checksum(fields, sizeof fields);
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
    f->identity = identity_of_segment(name, &h);
    f->begin = es_log_end_of(&h);
    if (h.rewritten_us)
        p->rewrites += f->identity;
    return 0;
}

/* Returns whether the log is still the one that was sent, as far as a single frame tells. */
static bool goes_on(struct pass *p) {
    const struct es_state *was = &p->s->manifest.now;
    struct es_segment *seg;
    struct fmt_frame next;
    if (p->found.now.end.index <= was->end.index)
        return ES_CHAIN(p->found.now.end.checksum) == ES_CHAIN(was->end.checksum);
    if (es_segment_open(p->db, was->segment, &seg, NULL) != 0)
        return false;
    if (!es_segment_frame(p->db, seg, was->offset, &next))
        return false;
    return ES_CHAIN(next.prev_checksum) == ES_CHAIN(was->end.checksum);
}

/* ---- pieces ---- */

static int by_place(const void *a, const void *b) {
    const struct es_file_part *x = a, *y = b;
    if (x->file != y->file)
        return x->file < y->file ? -1 : 1;
    return (x->object.offset > y->object.offset) - (x->object.offset < y->object.offset);
}

static void sort_known(struct es_sender *s) {
    size_t count = s->known.len / sizeof(struct es_file_part);
    assert(s->sorted <= count);
    if (s->sorted < count)
        qsort(s->known.at, count, sizeof(struct es_file_part), by_place);
    s->sorted = count;
}

static struct es_file_part *known_at(const struct es_sender *s, uint64_t file, uint64_t offset) {
    const struct es_file_part wanted = {.object.offset = offset, .file = file};
    if (s->sorted == 0)
        return NULL;
    return bsearch(&wanted, s->known.at, s->sorted, sizeof wanted, by_place);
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

/* Checks a segment from that offset to its end, once, so that damage is never sent. */
static int check_source(struct pass *p, struct source *f, uint64_t at) {
    int rc = 0;
    if (f->next)
        rc = es_log_end_before(p->db, f->next, &f->end, p->err);
    const struct es_checked_segment checked = {f->segment, f->fd, f->size, f->end};
    if (rc == 0 && f->segment && !f->is_checked)
        rc = es_check_frames(p->db, &checked, at, p->err);
    if (rc == ES_OTHER_HISTORY)
        return es_fail_segment(p->err, ESDB_ECORRUPT, p->db, f->segment, 0, "the frames after it are missing");
    return rc == ES_ENDS_IN_HOLE ? 0 : rc;
}

/* Reads checked bytes of a file into the sender's buffer. */
static int read_content(struct pass *p, struct source *f, uint64_t at, size_t size) {
    struct es_buffer *content = &p->s->content;
    es_buffer_clear(content);
    if (*p->s->target->limits.stop)
        return -EINTR;
    int rc = es_buffer_reserve(content, size);
    if (rc == 0)
        rc = check_source(p, f, at);
    if (rc < 0)
        return rc;

    ssize_t len = es_pread(f->fd, content->at, size, at);
    if (len < 0)
        return (int)len;
    if ((size_t)len != size)
        return -ESTALE;
    f->is_checked = true;
    content->len = size;
    return 0;
}

/* Sends as much of a file, from that offset on, as an object holds. */
static int send_object(struct pass *p, struct source *f, uint64_t at, enum es_object_kind kind, struct es_object *o) {
    assert(kind != ES_MANIFEST && at < f->size);
    struct es_sender *s = p->s;
    const uint64_t left = f->size - at;
    const size_t size = left < OBJECT_MAX ? left : OBJECT_MAX;
    assert(kind != ES_RUN || size == left); /* the key of a run says that it reaches f->end */
    int rc = read_content(p, f, at, size);
    if (rc < 0)
        return es_fail(p->err, rc, "%s/%s", p->db->path, f->path);

    *o = es_sender_key(s, kind, kind == ES_RUN ? f->end : f->begin);
    o->offset = at;
    s->sent += size;
    s->target->progress(s->target->context, s->sent, 0);
    return es_target_put(s->target, p->db, o, &s->content, p->err);
}

/* Returns whether the next manifest can name a piece that was sent earlier. Small pieces are merged with what follows
 * them, so that a segment has at most 60 of them beside its large ones. */
static bool can_reuse(const struct pass *p, const struct source *f, const struct es_object *piece) {
    if (piece->fault)
        return false;
    const uint64_t end = piece->offset + piece->size;
    if (end > f->size) /* it was sent before the zeros of its segment were cut off */
        return false;
    bool is_large = piece->size >= p->db->settings.user.segment_size / LARGE_PIECES_MAX;
    return is_large || f->size - end <= MERGE_FACTOR * piece->size;
}

/* Makes *part the piece at that offset of the file: a known one, or one that is sent now and known afterwards. */
static int take_piece(struct pass *p, struct source *f, uint64_t at, struct es_file_part *part) {
    struct es_file_part *known = known_at(p->s, f->identity, at);
    if (known && can_reuse(p, f, &known->object)) {
        *part = *known;
        return 0;
    }
    int rc = send_object(p, f, at, ES_PIECE, &part->object);
    if (rc != 0)
        return rc;
    if (!known)
        return es_buffer_add(&p->s->known, part, sizeof *part);
    *known = *part;
    return 0;
}

/* Adds the pieces of a file to p->found, and sends those that are not known. */
static int take_file(struct pass *p, struct source *f) {
    const struct es_file_part *known = known_at(p->s, f->identity, 0);
    const uint64_t after_latest_state = p->s->manifest.now.id + 1;
    struct es_file_part part = {
        .file = f->identity,
        .first = known ? known->first : after_latest_state,
        .last = ES_STILL_THERE,
    };
    es_file_part_classify(&part, f->path);
    p->files += f->identity + f->size;

    for (uint64_t at = 0; at < f->size; at += part.object.size) {
        int rc = take_piece(p, f, at, &part);
        if (rc == 0)
            rc = es_file_part_add(&p->found, part, f->path);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* ---- the files of the store ---- */

/* Takes a derived file, unless it is gone or does not belong in a backup. */
static int visit_file(struct pass *p, int dir, const char *folder, const char *name) {
    struct source f = {0};
    struct es_file_part kind;
    snprintf(f.path, sizeof f.path, "%s/%s", folder, name);
    if (!es_file_part_classify(&kind, f.path))
        return 0;
    f.fd = es_openat(dir, name, O_RDONLY, 0);
    if (f.fd == -ENOENT)
        return 0;
    if (f.fd < 0)
        return es_fail_open(p->err, f.fd, p->db->path, f.path);

    struct stat st = {0};
    int rc = es_fstat_with_times(f.fd, &st);
    f.size = (uint64_t)st.st_size;
    f.identity = es_file_identity(f.path, &st);
    if (rc == 0)
        rc = take_file(p, &f);
    es_close(&f.fd);
    return rc;
}

static int visit_table(void *context, const char *name) {
    struct pass *p = context;
    uint64_t first, last;
    bool is_of_sealed = es_table_name_parse(name, &first, &last) && last < p->found.now.segment;
    if (!is_of_sealed)
        return 0;
    return visit_file(p, p->db->tables, "tables", name);
}

static int visit_sealed(struct pass *p, uint64_t name, uint64_t next) {
    char index[ES_NAME_SIZE];
    struct source f;
    int rc = open_segment(p, name, &f);
    f.next = next;
    if (rc == 0)
        rc = take_file(p, &f);
    es_close(&f.fd);
    if (rc < 0)
        return rc;
    es_segment_name(name, ES_NAME_INDEX, index);
    return visit_file(p, p->db->log, "log", index);
}

static int visit_sealed_segments(struct pass *p) {
    uint64_t *names = NULL;
    size_t count = 0;
    int rc = es_segment_list_until(p->db, p->found.now.segment, &names, &count, p->err);
    if (rc == 0 && (count == 0 || names[0] != 1))
        rc = es_fail_at(p->err, ESDB_ECORRUPT, "log", 0, "%s/log: a segment is missing", p->db->path);
    for (size_t i = 0; rc == 0 && i + 1 < count; i++)
        rc = visit_sealed(p, names[i], names[i + 1]);
    free(names);
    return rc;
}

/* ---- archives: archive_tally.h has the rules ---- */

static bool is_sent_whole(const struct pass *p, const struct source *f) {
    uint64_t at = 0;
    do {
        const struct es_file_part *known = known_at(p->s, f->identity, at);
        if (!known || !can_reuse(p, f, &known->object))
            return false;
        at += known->object.size;
    } while (at < f->size);
    return true;
}

static bool is_known_damaged(const struct es_sender *s, uint64_t identity) {
    const uint64_t *all = (const void *)s->damaged.at;
    for (size_t i = 0; i < s->damaged.len / sizeof *all; i++)
        if (all[i] == identity)
            return true;
    return false;
}

/* Opens an archive, and checks it if any of it has to be sent. */
static int open_archive(struct pass *p, esdb_archive *own, const char *key, struct source *f, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct stat st;
    uint64_t last_position;
    snprintf(f->path, sizeof f->path, ES_ARCHIVE_FOLDER "/%s", key);
    int rc = es_archive_get(own, key, &f->fd, err);
    if (rc == 0)
        rc = es_fstat_with_times(f->fd, &st);
    if (rc != 0)
        return es_fail(err, rc, "%s/%s", p->db->path, f->path);
    f->size = (uint64_t)st.st_size;
    f->identity = es_file_identity(f->path, &st);
    if (is_sent_whole(p, f))
        return 0;

    /* A good copy may be put back with the same inode and time of modification. */
    const uint64_t version = fmt_fold(f->identity, fmt_checksum(&st.st_ctim, sizeof st.st_ctim));
    if (!is_known_damaged(p->s, version)) {
        rc = es_archive_check_source(own, key, f->fd, &last_position, &why);
        if (rc != ESDB_ECORRUPT)
            return es_pass_on(err, rc, &why);
        es_buffer_add(&p->s->damaged, &version, sizeof version);
    }
    return es_fail(err, ESDB_ECORRUPT, "%s/%s: is damaged", p->db->path, f->path);
}

static int visit_archive(struct pass *p, esdb_archive *own, const char *key) {
    const uint64_t hash = fmt_checksum(key, strlen(key));
    struct source f = {.fd = -1};
    struct esdb_error why = {0};
    int rc = 0;
    const int opened = open_archive(p, own, key, &f, &why);
    if (opened == 0) {
        p->rewrites += f.identity;
        es_archive_tally_take(&p->tally, key);
        es_buffer_add(&p->taken_keys, &hash, sizeof hash);
        rc = take_file(p, &f);
    } else if (opened != ESDB_ENOTFOUND) {
        p->files += hash;
        es_archive_tally_refuse(&p->tally, key, why.text);
    }
    es_close(&f.fd);
    return rc < 0 ? rc : es_buffer_check(&p->taken_keys);
}

/* Names the pieces of an archive again, unless the target has lost one. */
static int keep_archive(struct pass *p, const struct es_file_part *first, const char *key) {
    const struct es_target_manifest *m = &p->s->manifest;
    const struct es_file_part *end = es_file_parts_end(m, first);
    int rc = 0;
    for (const struct es_file_part *part = first; part < end; part++)
        if (part->object.fault)
            return 0;
    for (const struct es_file_part *part = first; rc == 0 && part < end; part++)
        rc = es_file_part_add(&p->found, *part, ES_PATH(m, part));
    p->files += first->file;
    es_archive_tally_keep(&p->tally, key);
    return rc;
}

static int keep_needed_archives(struct pass *p) {
    const size_t taken = p->taken_keys.len / sizeof(uint64_t);
    if (taken > 0)
        qsort(p->taken_keys.at, taken, sizeof(uint64_t), es_by_number);
    for (ES_EACH(es_file_part, part, p->s->manifest.parts)) {
        const char *key = es_file_part_archive(&p->s->manifest, part);
        if (!key || part->object.offset > 0)
            continue;
        const uint64_t hash = fmt_checksum(key, strlen(key));
        const bool is_taken = taken > 0 && bsearch(&hash, p->taken_keys.at, taken, sizeof hash, es_by_number);
        if (is_taken || !es_archive_tally_needs(&p->tally, key))
            continue;
        int rc = keep_archive(p, part, key);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int visit_archives(struct pass *p) {
    struct es_buffer list = {0};
    struct es_archive_entry e;
    int rc = 0;
    esdb_archive *own = es_archive_tally_list(&p->tally, &list);
    for (struct esdb_text keys = es_buffer_text(&list); rc == 0 && es_key_list_next(&keys, &e);)
        rc = visit_archive(p, own, e.key);
    esdb_archive_close(own);
    es_buffer_release(&list);
    return rc == 0 ? keep_needed_archives(p) : rc;
}

/* Finds out what the next manifest lacks, and says so if that is news. */
static int audit_archives(struct pass *p) {
    int rc = es_archive_tally_audit(&p->tally, p->err);
    if (rc < 0)
        return rc;
    const struct es_buffer *warnings = &p->tally.warnings;
    const uint64_t checksum = warnings->len > 0 ? fmt_checksum(warnings->at, warnings->len) : 0;
    if (checksum != p->s->warned)
        es_archive_tally_warn(&p->tally);
    p->s->warned = checksum;
    p->s->lacking_archives = p->tally.lacking;
    return 0;
}

/* ---- all files ---- */

/* Takes every file but the active segment, and sets needs_manifest if one has changed. Returns ES_AGAIN if compaction
 * may have overtaken the pass. */
static int visit_sealed_files(struct pass *p) {
    struct es_sender *s = p->s;
    assert(p->found.parts.len == 0); /* the active segment must come last */
    sort_known(s);
    int rc = visit_sealed_segments(p);
    if (rc == 0 && p->db->tables >= 0)
        rc = es_list_dir(p->db->tables, ".", visit_table, p);
    if (rc == 0)
        rc = visit_archives(p);
    if (rc < 0 || p->files != s->files)
        s->needs_manifest = true;
    if (rc < 0)
        return rc;

    bool is_overtaken = p->rewrites != s->rewrites;
    s->files = p->files;
    s->rewrites = p->rewrites;
    return is_overtaken ? ES_AGAIN : 0;
}

/* ---- a manifest, or a run ---- */

bool es_state_has_expired(const struct es_sender *s, const struct es_state *past) {
    uint64_t now = es_clock_us();
    uint64_t kept_since_us = now > s->target->keep_us ? now - s->target->keep_us : 0;
    return past->replaced_us <= kept_since_us;
}

static bool is_in_past_state(const struct es_target_manifest *m, const struct es_file_part *part) {
    for (ES_EACH(es_state, state, m->past))
        if (ES_STATE_HAS(state, part))
            return true;
    return false;
}

/* Adds a part of the previous manifest to *next if its file has left the store, but a state that is kept needs it. If
 * that state is the previous one, sets its replaced_us. */
static int carry_over(struct pass *p, struct es_file_part part, struct es_state *previous,
                      struct es_target_manifest *next) {
    const struct es_sender *s = p->s;
    const bool was_in_store = part.last == ES_STILL_THERE;
    if (part.is_derived)
        return 0;
    if (was_in_store && known_at(s, part.file, 0)) /* this pass has found it again */
        return 0;
    if (part.segment && es_segment_is_missing(p->db, part.segment))
        return es_fail_segment(p->err, ESDB_ECORRUPT, p->db, part.segment, 0, "is missing");

    if (was_in_store) /* it has just been rewritten or removed */
        part.last = previous->id;
    const bool keeps_previous = was_in_store && s->target->keep_us > 0;
    if (keeps_previous)
        previous->replaced_us = es_clock_us();
    if (!keeps_previous && !is_in_past_state(next, &part))
        return 0;
    return es_file_part_add(next, part, ES_PATH(&s->manifest, &part));
}

/* Fills *next with the earlier states that are kept, the files that only they have, and then what the pass found. */
static int compose(struct pass *p, struct es_target_manifest *next) {
    assert(next->past.len == 0 && next->parts.len == 0);
    const struct es_target_manifest *m = &p->s->manifest;
    int rc = es_sender_know(p->s, &p->found);
    if (rc < 0)
        return rc;

    for (ES_EACH(es_state, state, m->past))
        if (!es_state_has_expired(p->s, state))
            es_buffer_add(&next->past, state, sizeof *state);
    struct es_state previous = m->now;
    for (ES_EACH(es_file_part, part, m->parts)) {
        rc = carry_over(p, *part, &previous, next);
        if (rc < 0)
            return rc;
    }
    if (previous.replaced_us)
        es_buffer_add(&next->past, &previous, sizeof previous);

    for (ES_EACH(es_file_part, part, p->found.parts)) {
        rc = es_file_part_add(next, *part, ES_PATH(&p->found, part));
        if (rc < 0)
            return rc;
    }
    next->now = p->found.now;
    return es_buffer_check(&next->past);
}

/* Returns whether one more run can bring the latest manifest up to date, provided that no sealed file has changed. */
static bool run_will_do(const struct es_sender *s, const struct source *active, const char *settings) {
    const struct es_target_manifest *m = &s->manifest;
    for (ES_EACH(es_state, past, m->past))
        if (es_state_has_expired(s, past))
            return false;

    const struct es_file_part *last_piece = ES_LAST_PART(m);
    size_t runs = 0;
    while (last_piece->object.kind == ES_RUN) {
        last_piece--;
        runs++;
    }
    if (last_piece->file != active->identity || strcmp(settings, m->settings) != 0)
        return false;

    const uint64_t pieces_end = last_piece->object.offset + last_piece->object.size;
    const uint64_t bytes_in_runs = active->size - pieces_end;
    const uint64_t new_bytes = active->size - m->now.offset;
    return runs < RUNS_MAX && bytes_in_runs <= RUN_BYTES_MAX && new_bytes <= OBJECT_MAX;
}

/* Sealed files rarely change, and looking at them takes longer the more there are. Unless a manifest needs them, a
 * large store therefore looks only every few passes. */
static bool should_visit_sealed_files(const struct es_sender *s) {
    const uint64_t passes_per_visit = 1 + s->sorted / PARTS_PER_PASS;
    return s->needs_manifest || s->passes % passes_per_visit == 0;
}

static int send_run(struct pass *p, struct source *active) {
    struct es_sender *s = p->s;
    assert(!s->needs_manifest);
    if (active->size == s->manifest.now.offset)
        return 0;
    struct es_object run;
    int rc = send_object(p, active, s->manifest.now.offset, ES_RUN, &run);
    if (rc == 0)
        rc = es_file_part_add_run(&s->manifest, &run);
    if (rc < 0) /* half of it may be there, and would end the log for a reader */
        s->needs_manifest = true;
    return rc;
}

static int make_pass(struct pass *p, struct source *active, struct es_target_manifest *next) {
    struct es_sender *s = p->s;
    if (!s->needs_manifest && !run_will_do(s, active, next->settings))
        s->needs_manifest = true;

    const bool visits_sealed_files = should_visit_sealed_files(s);
    if (!s->needs_manifest)
        s->passes++;
    if (visits_sealed_files) {
        int rc = visit_sealed_files(p);
        if (rc != 0)
            return rc;
    }
    if (!s->needs_manifest)
        return send_run(p, active);

    assert(visits_sealed_files); /* a manifest names all files */
    int rc = take_file(p, active);
    if (rc == 0)
        rc = audit_archives(p);
    if (rc < 0)
        return rc;
    return compose(p, next);
}

static struct es_state state_at(const struct es_horizon *h) {
    return (struct es_state){
        .segment = h->segment,
        .offset = h->end_offset,
        .end.index = h->index,
        .end.position = h->end_position,
        .end.checksum = h->checksum,
        .end.last_epoch_us = h->last_epoch_us,
    };
}

static uint64_t mode_of_store(const esdb *db) {
    struct stat st;
    if (es_fstat(db->dir, &st) != 0)
        return 0700;
    return st.st_mode & 07777;
}

int es_send(struct es_sender *s, esdb *db, struct es_target_manifest *next, struct esdb_error *err) {
    struct es_horizon h = {0};
    (void)es_require_merges(db, NULL); /* otherwise it sends slices */
    int rc = es_horizon_all(db, &h, err);
    if (rc != 0)
        return rc;
    struct pass p = {
        .s = s, .db = db, .found.now = state_at(&h), .tally = {.db = db, .end = h.end_position}, .err = err};
    if (s->manifest.now.id && !goes_on(&p)) {
        rc = es_log_continues(s, db, &s->manifest.now, err);
        if (rc != 0)
            return rc;
    }

    next->mode = mode_of_store(db);
    es_backup_settings(&(struct es_backup_source){.db = db}, next->settings, sizeof next->settings);

    struct source active;
    rc = open_segment(&p, h.segment, &active);
    active.size = h.end_offset;
    active.end = p.found.now.end;
    db->borrowers++; /* or a look-up on the way would follow a merge, and the listed segments would be missing */
    if (rc == 0)
        rc = make_pass(&p, &active, next);
    db->borrowers--;
    es_close(&active.fd);
    es_archive_tally_release(&p.tally);
    es_buffer_release(&p.taken_keys);
    es_target_manifest_release(&p.found);
    return rc;
}
