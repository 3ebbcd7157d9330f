/* log_files.c: see log_files.h. Each file is opened anew, because a handle keeps a deleted segment open. */
#include "libcore/ops/log_files.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/log/read_horizon.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"

struct file {
    uint64_t name, size;
    struct fmt_segment header;
};

static int fail_short(const esdb *db, const struct file *f, uint64_t expected, struct esdb_error *err) {
    return es_fail_segment(err, ESDB_ECORRUPT, db, f->name, f->size,
                           "is cut short: it has %" PRIu64 " of %" PRIu64 " bytes", f->size, expected);
}

static int fail_gap(const esdb *db, uint64_t last, uint64_t next, struct esdb_error *err) {
    if (last + 1 >= next)
        return es_fail_unconnected(db, next, last, err);
    return es_fail_segment(err, ESDB_ECORRUPT, db, last + 1, 0, "is missing (frames %" PRIu64 " to %" PRIu64 ")",
                           last + 1, next - 1);
}

static int read_file(const esdb *db, uint64_t name, struct file *f, struct esdb_error *err) {
    struct stat st;
    int fd = -1;
    int rc = es_segment_open_file(db, name, O_RDONLY, &fd, &st, err);
    if (rc < 0)
        return rc;
    f->name = name;
    f->size = (uint64_t)st.st_size;
    rc = es_segment_read_header(db, fd, name, &f->header, err);
    es_close(&fd);
    if (rc < 0 || !fmt_is_compressed(&f->header))
        return rc;
    const uint64_t expected = f->header.table_offset + fmt_compressed_table_size(&f->header);
    return f->size < expected ? fail_short(db, f, expected, err) : 0;
}

/* Returns false unless there is an index that was made for this version of the file. */
static bool read_index(const esdb *db, const struct file *f, struct fmt_table_header *out) {
    char file[ES_NAME_SIZE];
    struct es_table t;
    es_segment_name(f->name, ES_NAME_INDEX, file);
    if (es_table_open(db->log, file, &t) != 0)
        return false;
    *out = t.table.header;
    es_table_close(&t);
    return out->kind == FMT_TABLE_SEGMENT && out->first_index == f->name &&
           out->log_rewritten_us == f->header.rewritten_us;
}

static int scan(esdb *db, uint64_t name, struct es_tail_scan *out, struct esdb_error *err) {
    struct es_segment *seg;
    const bool was_open = es_segment_is_open(db, name);
    int rc = es_segment_open(db, name, &seg, err);
    if (rc == 0)
        rc = es_segment_grow(db, seg, err);
    if (rc == 0)
        rc = es_scan_tail_unlocked(db, seg, out, err);
    if (!was_open)
        es_segment_close(db, name);
    return rc;
}

static bool continues(const struct file *next, uint64_t index, uint64_t checksum) {
    return next->name == index + 1 && next->header.prev_checksum == checksum;
}

/* An index may be the one that is wrong, so the frames decide if it disagrees with the files. */
static int check_sealed(esdb *db, const struct file *f, const struct file *next, struct es_log_files *out,
                        struct esdb_error *err) {
    struct fmt_table_header index;
    struct es_tail_scan s;
    if (!read_index(db, f, &index)) {
        out->unindexed++;
        return 0;
    }
    const bool is_short = !fmt_is_compressed(&f->header) && f->size < index.log_size;
    if (!is_short && continues(next, index.last_index, index.last_checksum))
        return 0;
    int rc = scan(db, f->name, &s, err);
    if (rc != 0 || continues(next, s.end.index, s.end.checksum))
        return rc;
    if (is_short)
        return fail_short(db, f, index.log_size, err);
    return s.fault ? es_fail_lost(db, &s, err) : fail_gap(db, s.end.index, next->name, err);
}

/* A scavenge may have sealed and rewritten the segment since the horizon was taken. */
static int check_newest(const esdb *db, const struct file *f, const struct es_horizon *v, struct esdb_error *err) {
    const bool is_as_appended = f->header.rewritten_us == 0 && !fmt_is_compressed(&f->header);
    return is_as_appended && f->size < v->end_offset ? fail_short(db, f, v->end_offset, err) : 0;
}

static int check_all(esdb *db, const struct es_horizon *v, const uint64_t *sealed, size_t count,
                     struct es_log_files *out, struct esdb_error *err) {
    struct file previous = {0};
    for (size_t i = 0; i <= count; i++) {
        struct file f = {0};
        int rc = read_file(db, i < count ? sealed[i] : v->segment, &f, err);
        if (rc == 0 && i > 0)
            rc = check_sealed(db, &previous, &f, out, err);
        else if (rc == 0 && f.name != 1)
            rc = fail_gap(db, 0, f.name, err);
        if (rc != 0)
            return rc;
        out->segments++;
        if (f.size > out->largest)
            out->largest = f.size;
        previous = f;
    }
    return check_newest(db, &previous, v, err);
}

/* Segments may follow the visible part, because a writer has just begun one, or because the head page is old. An appender
 * reaches them only through the frames, so the indexes are not asked: they may be of a later state than the segments. */
static int check_later(esdb *db, uint64_t name, const uint64_t *later, size_t count, struct esdb_error *err) {
    for (size_t i = 0; i < count; name = later[i++]) {
        struct es_tail_scan s;
        struct file next = {0};
        int rc = read_file(db, later[i], &next, err);
        if (rc == 0)
            rc = scan(db, name, &s, err);
        if (rc != 0)
            return rc;
        if (!continues(&next, s.end.index, s.end.checksum))
            return es_fail_unconnected(db, next.name, s.end.index, err);
    }
    return 0;
}

/* A node installs the segments that it fetches by itself, and a backup ends where its manifest says. */
static bool is_appended_to(const esdb *db) {
    return !db->settings.replicated && !db->settings.backup;
}

static int check_visible(esdb *db, struct es_log_files *out, struct esdb_error *err) {
    struct es_horizon v;
    uint64_t *names;
    size_t count;
    int rc = es_horizon(db, &v, err);
    if (rc == 0)
        rc = es_horizon_is_whole(db, &v, err);
    if (rc == 0)
        rc = es_segment_list(db, &names, &count, err);
    if (rc != 0)
        return rc;
    rc = check_all(db, &v, names, es_segments_before(names, count, v.segment), out, err);
    const size_t visible = es_segments_before(names, count, v.segment + 1);
    if (rc == 0 && is_appended_to(db))
        rc = check_later(db, v.segment, names + visible, count - visible, err);
    free(names);
    return rc;
}

static bool is_of_other_store(const esdb *db, uint64_t name) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    struct fmt_segment header;
    struct stat st;
    bool is_newer;
    int fd = -1;
    const bool is_intact = es_segment_open_file(db, name, O_RDONLY, &fd, &st, NULL) == 0 &&
                           es_pread(fd, bytes, sizeof bytes, 0) == (ssize_t)sizeof bytes &&
                           !fmt_segment_decode(bytes, sizeof bytes, &header, &is_newer);
    es_close(&fd);
    return is_intact && memcmp(header.store_id, db->settings.user.store_id, sizeof header.store_id) != 0;
}

/* Unlike the header of a segment, store.yaml has no checksum. */
static bool has_wrong_id(const esdb *db) {
    uint64_t newest;
    return is_of_other_store(db, 1) && es_segment_newest(db, &newest, NULL) == 0 && is_of_other_store(db, newest);
}

int es_check_log_files(esdb *db, struct es_log_files *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    *out = (struct es_log_files){0};
    const int rc = check_visible(db, out, &why);
    if (rc == ESDB_ECORRUPT && has_wrong_id(db))
        return es_fail_at(err, rc, "store.yaml", 0, "%s/store.yaml: has another store_id than the log", db->path);
    return es_pass_on(err, rc, &why);
}

/* ---- what else an appender depends on ---- */

/* Frames beyond the horizon may be half written at this moment. Those before it are whole, unless they are damaged. */
static int check_visible_tail(esdb *db, struct esdb_error *err) {
    struct es_horizon v;
    struct es_tail_scan s;
    int rc = es_horizon(db, &v, err);
    if (rc == 0)
        rc = scan(db, v.segment, &s, err);
    if (rc != 0 || s.end.index >= v.index)
        return rc;
    return s.newer ? es_fail_newer(db, v.segment, s.fault_offset, s.fault, err) : es_fail_lost(db, &s, err);
}

int es_check_log_end(esdb *db, struct esdb_error *err) {
    const int rc = check_visible_tail(db, err);
    return rc == 0 && is_appended_to(db) ? es_check_chain(db, err) : rc;
}

/* Judges a file as es_openat() does one that is opened for writing. An appender makes a missing one again. */
static int check_writable_file(const esdb *db, const char *file, struct esdb_error *err) {
    struct stat st;
    if (es_fstatat(db->dir, file, &st) != 0 || (S_ISREG(st.st_mode) && st.st_nlink <= 1))
        return 0;
    return es_fail_open(err, S_ISREG(st.st_mode) ? -EMLINK : S_ISLNK(st.st_mode) ? -ELOOP : -EINVAL, db->path, file);
}

/* A backup may link the segment as soon as it is sealed, so it must still be the newest one afterwards. */
static int check_active_file(const esdb *db, struct esdb_error *err) {
    char file[ES_NAME_SIZE];
    struct esdb_error why = {0};
    uint64_t name, later;
    int rc = es_segment_newest(db, &name, err);
    if (rc != 0)
        return rc;
    es_segment_path(name, ES_NAME_LOG, file);
    rc = check_writable_file(db, file, &why);
    return rc == 0 || (es_segment_newest(db, &later, NULL) == 0 && later != name) ? 0 : es_pass_on(err, rc, &why);
}

int es_check_takes_appends(const esdb *db, struct esdb_error *err) {
    int rc = es_check_file_system(db, es_fs_of(db->dir), err);
    if (rc == 0)
        rc = check_writable_file(db, "lock", err);
    if (rc == 0)
        rc = check_writable_file(db, "head", err);
    return rc == 0 ? check_active_file(db, err) : rc;
}
