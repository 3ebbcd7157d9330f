#include "libcore/index/zone_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define RECORD sizeof(struct fmt_zone)
#define READ_AT_ONCE 4u /* records */
#define MARK_TRIES 8    /* appends may overwrite a mark while it is being looked for */

static int open_file(const esdb *db, uint64_t segment, int flags) {
    char name[ES_NAME_SIZE];
    es_segment_name(segment, ES_NAME_ZONES, name);
    return es_openat(db->log, name, flags, db->mode);
}

void es_zone_file_remove(const esdb *db, uint64_t segment) {
    char name[ES_NAME_SIZE];
    es_segment_name(segment, ES_NAME_ZONES, name);
    (void)es_unlinkat(db->log, name);
}

/* ---- reading ---- */

static bool is_in_log(esdb *db, struct es_segment *seg, uint32_t frame_offset8, uint64_t checksum,
                      struct fmt_frame *out) {
    return es_segment_frame(db, seg, (uint64_t)frame_offset8 * 8, out) && out->checksum == checksum;
}

uint32_t es_zone_file_read(esdb *db, struct es_segment *seg, uint64_t end_offset, es_zone_visitor *visit,
                           void *context) {
    int fd = seg->header.rewritten_us == 0 ? open_file(db, seg->name, O_RDONLY) : -1;
    struct fmt_zone *some = fd >= 0 ? malloc(READ_AT_ONCE * RECORD) : NULL;
    uint64_t previous = 0, frame_checksum = 0;
    uint32_t count = 0, frame_offset8 = 0;
    for (ssize_t left = 0; some; count++, left -= (ssize_t)RECORD) {
        const struct fmt_zone *z = &some[count % READ_AT_ONCE];
        if (z == some)
            left = es_pread(fd, some, READ_AT_ONCE * RECORD, count * RECORD);
        if (left < (ssize_t)RECORD || !fmt_zone_is_intact(z) || z->previous != previous ||
            (uint64_t)z->end_offset8 * 8 > end_offset)
            break;
        if (visit)
            visit(context, z);
        previous = z->checksum;
        frame_checksum = z->frame_checksum;
        frame_offset8 = z->frame_offset8;
    }
    free(some);
    es_close(&fd);
    return count > 0 && is_in_log(db, seg, frame_offset8, frame_checksum, &(struct fmt_frame){0}) ? count : 0;
}

static void adopt(void *builder, const struct fmt_zone *record) {
    es_zone_builder_adopt(builder, record);
}

struct es_zone_builder *es_zone_file_adopt(esdb *db, struct es_segment *seg) {
    struct es_zone_builder *b = es_zone_builder_new();
    if (!b || es_zone_file_read(db, seg, seg->size, adopt, b) > 0 || b->records.len == 0)
        return b;
    es_zone_builder_free(b);
    return es_zone_builder_new();
}

/* ---- making records from the log ---- */

struct making {
    struct es_zone_builder *builder; /* owned */
    struct es_reader bytes;
    struct fmt_walk walk;
    struct fmt_frame frame;
    uint64_t first_position; /* of the segment */
};

/* Call end_making() after a failure too. */
static int begin_making(struct making *m, esdb *db, struct es_segment *seg, uint64_t end_offset) {
    *m = (struct making){.builder = es_zone_builder_new(), .first_position = seg->header.first_position};
    int rc = m->builder ? es_segment_descriptor(db, seg, NULL) : -ENOMEM;
    if (rc >= 0)
        rc = es_segment_read_walk(seg, &m->bytes, &m->walk);
    m->walk.size = (size_t)MIN(end_offset, seg->size);
    return rc;
}

static void end_making(struct making *m) {
    es_reader_close(&m->bytes);
    es_zone_builder_free(m->builder);
}

static void add_event(void *making, const unsigned char *at, const struct fmt_event *e, uint32_t ordinal) {
    const struct making *m = making;
    const struct es_zoned_place place = {m->walk.offset, m->frame.checksum,
                                         (uint64_t)(at - m->walk.base) + e->event_len,
                                         (uint32_t)(m->frame.first_position + ordinal - m->first_position)};
    es_zone_builder_add(m->builder, &place, e);
}

/* False: there is no intact frame, and the builder's records are void. */
static bool add_frame(struct making *m) {
    if (fmt_walk_peek(&m->walk, &m->frame) != FMT_OK ||
        !fmt_frame_visit(&m->frame, m->walk.base + m->walk.offset, add_event, m))
        return false;
    fmt_walk_pass(&m->walk, &m->frame);
    return !m->builder->records.failed;
}

int es_zone_file_check(esdb *db, struct es_segment *seg, bool *is_right) {
    struct es_zone_builder *file = es_zone_file_adopt(db, seg);
    struct making m = {0};
    int rc = file ? es_buffer_check(&file->records) : -ENOMEM;
    *is_right = true;
    if (rc == 0 && file->records.len > 0 && (rc = begin_making(&m, db, seg, seg->size)) == 0) {
        const struct es_buffer *claimed = &file->records, *actual = &m.builder->records;
        while (actual->len < claimed->len && add_frame(&m))
            continue;
        *is_right = actual->len >= claimed->len && memcmp(actual->at, claimed->at, claimed->len) == 0;
        rc = es_reader_result(&m.bytes, es_buffer_check(actual), NULL);
    }
    end_making(&m);
    es_zone_builder_free(file);
    return rc;
}

/* ---- writing ---- */

struct writing {
    esdb *db;
    struct fmt_mark tail;
    uint64_t bytes_max; /* of the log that are added, about */
    bool checks_all;
    struct es_segment *seg;
    int fd;
    uint32_t count;         /* of the records in the file */
    struct fmt_zone last;   /* of those, */
    struct fmt_frame frame; /* and its frame */
};

static bool find_tail(const esdb *db, struct fmt_mark *out) {
    for (int i = 0; i < MARK_TRIES && es_head_valid(db); i++)
        if (es_mark_find(db->head->appended_mark, es_head_appended(db), out))
            return true;
    return false;
}

static bool read_last(struct writing *w) {
    w->last.end_offset8 = 0;
    return w->count == 0 ||
           (es_pread(w->fd, &w->last, RECORD, (w->count - 1) * RECORD) == RECORD && fmt_zone_is_intact(&w->last) &&
            is_in_log(w->db, w->seg, w->last.frame_offset8, w->last.frame_checksum, &w->frame));
}

/* Finds the last valid record, and removes whatever follows it. */
static bool find_last(struct writing *w, uint64_t file_size) {
    w->count = (uint32_t)(file_size / RECORD);
    if (!w->checks_all && file_size % RECORD == 0 && read_last(w))
        return true;
    w->count = es_zone_file_read(w->db, w->seg, UINT64_MAX, NULL, NULL);
    return (w->count * RECORD == file_size || es_ftruncate(w->fd, w->count * RECORD) == 0) && read_last(w);
}

static bool save(struct writing *w, struct es_buffer *records) {
    const int rc = records->len > 0 ? es_pwrite(w->fd, records->at, records->len, w->count * RECORD) : 0;
    w->count += (uint32_t)(records->len / RECORD);
    es_buffer_clear(records);
    return rc == 0;
}

static void add_records(struct writing *w) {
    const uint64_t from = (uint64_t)w->last.end_offset8 * 8;
    const uint64_t to = MIN(w->tail.end_offset, from + w->bytes_max) / ES_ZONE_SIZE * ES_ZONE_SIZE;
    struct making m = {0};
    if (from < to && begin_making(&m, w->db, w->seg, w->tail.end_offset) == 0) {
        if (w->count > 0) {
            es_zone_builder_adopt(m.builder, &w->last);
            es_buffer_clear(&m.builder->records);
            fmt_walk_resume(&m.walk, (size_t)w->last.frame_offset8 * 8, &w->frame);
        }
        while (m.walk.offset < to && add_frame(&m) && save(w, &m.builder->records))
            continue;
    }
    end_making(&m);
}

/* The lock of the file keeps two processes from doing the same work. */
static void write_file(struct writing *w) {
    struct fmt_mark now;
    struct stat st;
    w->fd = open_file(w->db, w->tail.segment, O_RDWR | O_CREAT);
    if (w->fd >= 0 && es_try_lock(w->fd, 0) == 0 && es_fstat(w->fd, &st) == 0) {
        if (st.st_size == 0)
            es_adopt_file(w->db, w->fd);
        const bool is_active = find_tail(w->db, &now) && now.segment == w->tail.segment;
        if (!is_active && st.st_size == 0)
            es_zone_file_remove(w->db, w->tail.segment);
        if (is_active && find_last(w, (uint64_t)st.st_size))
            add_records(w);
    }
    es_close(&w->fd);
}

/* A segment that stayed open would keep its space after a compaction, in a handle that only seals. */
static void write_zones(esdb *db, uint64_t bytes_max, bool checks_all) {
    struct writing w = {.db = db, .bytes_max = bytes_max, .checks_all = checks_all};
    if (!find_tail(db, &w.tail))
        return;
    if (w.tail.end_offset < ES_ZONED_SIZE_MIN) {
        if (checks_all) /* the log may have been longer */
            es_zone_file_remove(db, w.tail.segment);
        return;
    }
    const bool was_open = es_segment_is_open(db, w.tail.segment);
    if (es_segment_open(db, w.tail.segment, &w.seg, NULL) == 0 && es_segment_grow(db, w.seg, NULL) == 0 &&
        w.seg->header.rewritten_us == 0 && !es_segment_is_replaced(db, w.seg))
        write_file(&w);
    if (!was_open)
        es_segment_close(db, w.tail.segment);
}

void es_zone_file_extend(esdb *db) {
    write_zones(db, FMT_SEGMENT_FILE_MAX, false);
}

void es_zone_file_keep_up(esdb *db) {
    if (db->filled_zones > 0)
        write_zones(db, db->filled_zones * ES_ZONE_SIZE + ES_ZONED_SIZE_MIN, false);
    db->filled_zones = 0;
}

void es_zone_file_renew(esdb *db) {
    write_zones(db, FMT_SEGMENT_FILE_MAX, true);
}
