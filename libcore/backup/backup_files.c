#include "libcore/backup/backup_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "format/checksum.h"
#include "libcore/index/directory_units.h"
#include "libcore/os/calls.h"

#define COPY_BYTES (1u << 20)

/* ---- linking and copying ---- */

static int make_file(const esdb *db, int dir, const char *name) {
    int fd = es_openat(dir, name, O_RDWR | O_CREAT | O_EXCL, 0600);
    if (fd >= 0)
        es_adopt_file(db, fd);
    return fd;
}

int es_take_file(const esdb *db, int from, const char *name, int to, bool copy, enum es_taken *how) {
    struct stat st;
    *how = ES_LINKED;
    int rc = copy ? -EOPNOTSUPP : es_linkat(from, name, to, name);
    if (rc == 0 || rc == -ENOENT)
        return rc;
    int source = es_openat_stat(from, name, O_RDONLY, 0, &st); /* another file system, or another user's file */
    if (source < 0)
        return source;
    int fd = make_file(db, to, name);
    rc = fd;
    if (fd >= 0) {
        *how = ES_CLONED;
        rc = copy ? -EOPNOTSUPP : es_clone(source, fd);
        if (rc < 0) {
            *how = ES_COPIED;
            rc = es_copy_bytes(source, fd, (uint64_t)st.st_size);
        }
        if (rc == 0)
            rc = es_set_mode(fd, db->mode & 0444);
        if (rc == 0)
            rc = es_fsync(fd);
        es_close(&fd);
        if (rc < 0)
            (void)es_unlinkat(to, name);
    }
    es_close(&source);
    return rc;
}

/* Copies from the mapping, which still refers to the opened file after it was replaced and its descriptor closed. */
static int copy_mapped(const struct es_segment *seg, int to, uint64_t size) {
    return seg->map && size <= seg->map_len ? es_pwrite(to, seg->map, (size_t)size, 0) : -ESTALE;
}

static int copy_content(esdb *db, struct es_segment *seg, int to, uint64_t size) {
    int rc = size <= seg->size ? es_segment_map(db, seg, NULL) : -ESTALE;
    for (uint64_t at = 0; rc == 0 && at < size; at += COPY_BYTES) {
        uint64_t step = size - at < COPY_BYTES ? size - at : COPY_BYTES;
        es_segment_need(seg, at, step);
        rc = es_pwrite(to, seg->map + at, (size_t)step, at);
    }
    return rc;
}

int es_copy_segment(esdb *db, struct es_segment *seg, uint64_t size, int to, const char *name, int *out,
                    struct esdb_error *err) {
    struct esdb_error why = {0};
    int from = seg->is_compressed ? -ESTALE : es_segment_descriptor(db, seg, &why);
    if (from < 0 && from != -ESTALE)
        return es_fail(err, from, "%s", why.text);
    int fd = make_file(db, to, name);
    if (fd < 0)
        return fd;
    int rc;
    if (seg->is_compressed)
        rc = copy_content(db, seg, fd, size);
    else
        rc = from < 0 ? copy_mapped(seg, fd, size) : es_copy_bytes(from, fd, size);
    if (rc < 0) {
        es_close(&fd);
        (void)es_unlinkat(to, name);
        return rc;
    }
    *out = fd;
    return 0;
}

int es_write_file(const esdb *db, int dir, const char *name, const void *bytes, size_t len) {
    int fd = make_file(db, dir, name);
    if (fd < 0)
        return fd;
    int rc = es_pwrite(fd, bytes, len, 0);
    if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    return rc;
}

void es_take_features(const esdb *db, struct es_settings *settings) {
    struct es_settings now;
    if (es_settings_load(db->dir, db->path, &now, NULL) < 0)
        return;
    settings->features_optional |= now.features_optional;
    settings->features_required |= now.features_required;
}

void es_count_segment(struct esdb_backup_result *r, enum es_taken how, uint64_t size) {
    r->segments++;
    r->bytes += size;
    r->linked += how == ES_LINKED;
    r->cloned += how == ES_CLONED;
    r->copied += how == ES_COPIED;
    r->new_bytes += how == ES_LINKED ? 0 : size;
}

/* ---- continuing a log ---- */

struct fmt_frame es_next_frame(const struct es_log_end *end, uint64_t term, uint64_t incarnation, uint64_t clock_us) {
    const struct fmt_mark m = {.index = end->index,
                               .end_position = end->position,
                               .last_epoch_us = end->last_epoch_us,
                               .checksum = end->checksum};
    return fmt_frame_after(&m, term, incarnation, end->index, clock_us);
}

void es_next_segment_header(const esdb *db, const struct es_log_end *end, uint64_t term,
                            unsigned char out[FMT_SEGMENT_HEADER_SIZE]) {
    struct fmt_segment s = {.version = FMT_VERSION,
                            .first_index = end->index + 1,
                            .first_position = end->position,
                            .prev_checksum = end->checksum,
                            .last_epoch_us = end->last_epoch_us,
                            .last_term = term,
                            .created_us = es_clock_us()};
    memcpy(s.store_id, db->settings.user.store_id, sizeof s.store_id);
    fmt_segment_encode(&s, out);
}

/* ---- checking ---- */

static int damaged(const char *path, uint64_t offset, const char *what, bool newer, struct esdb_error *err) {
    const char *slash = strrchr(path, '/'); /* the whole path may not fit into the error's file */
    return es_fail_at(err, newer ? ESDB_EUSAGE : ESDB_ECORRUPT, slash ? slash + 1 : path, offset, "%s, offset %llu: %s",
                      path, (unsigned long long)offset, what);
}

struct es_log_end es_log_end_of(const struct fmt_segment *next) {
    return (struct es_log_end){next->first_index - 1, next->first_position, next->prev_checksum, next->last_epoch_us};
}

int es_log_end_before(esdb *db, uint64_t name, struct es_log_end *out, struct esdb_error *err) {
    struct es_segment *s;
    bool was_open = es_segment_is_open(db, name);
    int rc = es_segment_open(db, name, &s, err);
    if (rc == 0)
        *out = es_log_end_of(&s->header);
    if (!was_open)
        es_segment_close(db, name);
    return rc;
}

int es_check_segment(const struct fmt_segment *header, struct fmt_walk *w, uint64_t name,
                     const unsigned char store_id[16], const char *path, const struct es_backup_start *start,
                     struct es_log_end *end, struct esdb_error *err) {
    struct fmt_frame f;
    const char *wrong = NULL;
    if (header->first_index != name)
        wrong = "segment name does not match its header";
    else if (memcmp(header->store_id, store_id, sizeof header->store_id) != 0)
        wrong = "segment belongs to another store";
    else if (header->first_index != end->index + 1 || header->first_position != end->position ||
             header->prev_checksum != end->checksum)
        wrong = "does not continue the previous segment";
    if (wrong)
        return damaged(path, 0, wrong, false, err);
    bool recent = start && header->rewritten_us >= start->clock_us && header->rewritten_us <= es_clock_us();
    int rc;
    while ((rc = fmt_walk_peek(w, &f)) == FMT_OK && (rc = fmt_walk_check(w, &f)) == FMT_OK) {
        struct fmt_hole hole = {0};
        if (recent && fmt_frame_is_hole(&f))
            fmt_hole_decode(w->base + w->offset + f.header_len, &hole);
        if (recent && hole.decision_index > start->index)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: was compacted during the backup; try again", path);
        fmt_walk_pass(w, &f);
    }
    if (rc == FMT_BAD)
        return damaged(path, w->fault_offset, w->fault, w->newer, err);
    if (!fmt_walk_rest_is_zero(w))
        return damaged(path, w->offset, "bytes after the last frame", false, err);
    *end = (struct es_log_end){w->index - 1, w->position, w->prev_checksum, w->last_epoch_us};
    return 0;
}

/* Checks the frame table of a compressed file, because valid frames do not prove it. */
static int check_compressed(const struct es_segment_file *f, const char *path, struct esdb_error *err) {
    const char *wrong = f->memory ? fmt_compressed_table_check(&f->compressed.header, f->map, f->map_len) : NULL;
    return wrong ? damaged(path, f->compressed.header.table_offset, wrong, false, err) : 0;
}

int es_check_segment_file(int log, const char *path, const unsigned char store_id[16], uint64_t name,
                          const struct es_backup_start *start, struct es_log_end *end, struct es_backup_segment *out,
                          struct esdb_error *err) {
    char file[ES_NAME_SIZE], where[4096];
    struct es_segment_file f = {0};
    struct fmt_walk w;
    struct stat st;
    const char *wrong = NULL;
    es_segment_name(name, ES_NAME_LOG, file);
    snprintf(where, sizeof where, "%s/log/%s", path, file);
    int fd = es_openat_stat(log, file, O_RDONLY, 0, &st);
    if (fd < 0)
        return es_fail_at(err, fd, file, 0, "%s", where);
    int rc = es_segment_file_open(fd, (uint64_t)st.st_size, &f, &wrong);
    es_close(&fd);
    if (wrong)
        return damaged(where, 0, wrong, rc == ESDB_EUSAGE, err);
    if (rc < 0)
        return es_fail(err, rc, "%s", where);
    es_segment_file_walk(&f, &w);
    rc = check_compressed(&f, where, err);
    if (rc == 0)
        rc = es_check_segment(&f.header, &w, name, store_id, where, start, end, err);
    if (rc == 0)
        *out = (struct es_backup_segment){name, f.map_len, fmt_checksum(f.map, f.map_len), end->checksum,
                                          (uint64_t)st.st_ino};
    es_segment_file_close(&f);
    return rc;
}

uint64_t es_file_identity(const char *path, const struct stat *st) {
    uint64_t identity = fmt_checksum(&st->st_mtim, sizeof st->st_mtim);
    identity = fmt_fold(identity, st->st_ino);
    identity = fmt_fold(identity, (uint64_t)st->st_size);
    return fmt_fold(identity, fmt_checksum(path, strlen(path)));
}

int es_file_each_piece(int fd, uint64_t size, int (*fn)(void *context, const void *bytes, size_t len), void *context) {
    unsigned char piece[64 << 10];
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at < size; at += sizeof piece) {
        const size_t len = size - at < sizeof piece ? (size_t)(size - at) : sizeof piece;
        const ssize_t got = es_pread(fd, piece, len, at);
        if (got != (ssize_t)len)
            return got < 0 ? (int)got : -EIO;
        rc = fn(context, piece, len);
    }
    return rc;
}

static int add_to_digest(void *state, const void *bytes, size_t len) {
    XXH3_64bits_update(state, bytes, len);
    return 0;
}

int es_file_digest(int fd, uint64_t size, uint64_t *out) {
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    XXH3_64bits_reset(&state);
    es_drop_cache(fd);
    const int rc = es_file_each_piece(fd, size, add_to_digest, &state);
    if (rc == 0)
        *out = XXH3_64bits_digest(&state);
    return rc;
}

/* ---- derived files ---- */

void es_take_index(const esdb *db, int from, uint64_t segment, int to, bool copy) {
    char name[ES_NAME_SIZE];
    enum es_taken how;
    es_segment_name(segment, ES_NAME_INDEX, name);
    (void)es_take_file(db, from, name, to, copy, &how); /* a missing index is rebuilt */
}

struct tables {
    const esdb *db;
    int to;
    uint64_t before;
    bool copy;
};

static int take_table(void *context, const char *name) {
    const struct tables *t = context;
    uint64_t first, last;
    enum es_taken how;
    if (es_table_name_parse(name, &first, &last) && last < t->before)
        (void)es_take_file(t->db, t->db->tables, name, t->to, t->copy, &how); /* a missing table is rebuilt */
    return 0;
}

void es_take_tables(const esdb *db, int to, uint64_t before, bool copy) {
    struct tables t = {db, to, before, copy};
    if (db->tables >= 0)
        (void)es_list_dir(db->tables, ".", take_table, &t); /* missing tables are rebuilt */
}
