#include "libcore/log/segment_chain.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "format/bytes.h"
#include "libcore/files/active_segment.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

static bool is_missing(const esdb *db, uint64_t segment) {
    return es_segment_stat(db, segment, ES_NAME_LOG, NULL) == -ENOENT;
}

bool es_next_is_missing(const esdb *db, const struct es_tail_scan *s) {
    struct fmt_mark newest;
    bool known = es_head_newest(db, &newest);
    if (db->settings.replicated || db->settings.backup)
        return false;
    if (known && newest.segment > s->end.segment)
        return is_missing(db, newest.segment);
    return s->closed && !(known && newest.index == s->end.index) && is_missing(db, s->end.index + 1);
}

/* Returns whether a segment looks as if it was never closed. Closing truncates the space allocated after its frames. */
static bool looks_open(esdb *db, uint64_t name) {
    struct stat st;
    struct es_segment *seg;
    unsigned char last[8];
    if (es_segment_stat(db, name, ES_NAME_LOG, &st) < 0 ||
        (st.st_size % ES_ALLOCATE_MIN != 0 && (uint64_t)st.st_size < db->settings.user.segment_size))
        return false;
    return es_segment_open(db, name, &seg, NULL) == 0 && !seg->is_compressed && seg->header.rewritten_us == 0 &&
           es_segment_read(db, seg, last, sizeof last, (uint64_t)st.st_size - sizeof last) == sizeof last &&
           fmt_all_zero(last, sizeof last);
}

/* What the next segment must continue. */
struct end {
    uint64_t index, checksum;
};

/* Checks whether the segment contains the last frame of the index. For a rewritten or compressed segment, the rewrite
 * time shows whether the index belongs to it. */
static bool holds_last(const esdb *db, uint64_t name, const struct fmt_table *t) {
    const struct fmt_section *frames = fmt_table_find(t, FMT_SECTION_FRAMES);
    unsigned char bytes[FMT_FRAME_HEADER_SIZE];
    struct fmt_segment header;
    struct fmt_frame f;
    struct stat st;
    bool damaged;
    int fd = -1;
    const unsigned char *at =
        frames && frames->entry_count ? fmt_table_entry(t, frames, frames->entry_count - 1, &damaged) : NULL;
    if (!at || es_segment_open_file(db, name, O_RDONLY, &fd, &st, NULL) < 0)
        return false;
    bool holds =
        es_segment_read_header(db, fd, name, &header, NULL) == 0 && header.rewritten_us == t->header.log_rewritten_us;
    if (holds && header.rewritten_us == 0 && !fmt_is_compressed(&header))
        holds = es_pread(fd, bytes, sizeof bytes, (uint64_t)fmt_get32(at) * 8) == sizeof bytes &&
                !fmt_frame_decode(bytes, sizeof bytes, &f) && f.checksum == t->header.last_checksum;
    es_close(&fd);
    return holds;
}

/* Finds the end in the segment's index, which avoids reading the whole segment. */
static bool end_by_index(const esdb *db, uint64_t name, struct end *out) {
    char file[ES_NAME_SIZE];
    struct es_table t;
    es_segment_name(name, ES_NAME_INDEX, file);
    if (es_table_open(db->log, file, &t) != 0)
        return false;
    const struct fmt_table_header *h = &t.table.header;
    bool good = h->kind == FMT_TABLE_SEGMENT && h->first_index == name && holds_last(db, name, &t.table);
    *out = (struct end){h->last_index, h->last_checksum};
    es_table_close(&t);
    return good;
}

/* Finds the end by a walk. Returns false if the segment is damaged, which reading it reports. */
static bool end_by_walk(esdb *db, uint64_t name, struct end *out) {
    struct es_segment *seg;
    struct es_tail_scan s;
    if (es_segment_open(db, name, &seg, NULL) < 0 || es_segment_grow(db, seg, NULL) < 0 ||
        es_scan_tail_unlocked(db, seg, &s, NULL) < 0)
        return false;
    *out = (struct end){s.end.index, s.end.checksum};
    return !s.newer && (s.rest_end == s.end.end_offset || s.unfinished);
}

static int check_pair(esdb *db, uint64_t name, uint64_t next, bool copied, struct esdb_error *err) {
    struct end end;
    struct fmt_segment header;
    struct stat st;
    int fd = -1;
    bool known = copied && end_by_index(db, name, &end);
    if (!known && !copied && !looks_open(db, name))
        return 0;
    if ((!known && !end_by_walk(db, name, &end)) || es_segment_open_file(db, next, O_RDONLY, &fd, &st, NULL) < 0)
        return 0;
    int rc = es_segment_read_header(db, fd, next, &header, NULL);
    es_close(&fd);
    if (rc < 0 || (end.index + 1 == next && header.prev_checksum == end.checksum))
        return 0;
    return es_fail_unconnected(db, next, end.index, err);
}

int es_check_chain(esdb *db, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    if (count > 0 && names[0] != 1)
        rc = es_fail_unconnected(db, names[0], 0, err);
    bool copied = !es_head_in_place(db);
    for (size_t i = 0; rc == 0 && i + 1 < count; i++)
        rc = check_pair(db, names[i], names[i + 1], copied, err);
    free(names);
    return rc;
}

int es_check_sealed(esdb *db, uint64_t name, bool *is_intact, struct esdb_error *err) {
    struct es_segment *seg;
    struct es_tail_scan s;
    const bool was_open = es_segment_is_open(db, name);
    int rc = es_segment_open(db, name, &seg, err);
    if (rc == 0)
        rc = es_segment_grow(db, seg, err);
    if (rc == 0)
        rc = es_scan_tail_unlocked(db, seg, &s, err);
    if (rc == 0)
        *is_intact = s.rest_end == s.end.end_offset && s.end.index >= name && !is_missing(db, s.end.index + 1);
    if (!was_open)
        es_segment_close(db, name);
    return rc;
}
