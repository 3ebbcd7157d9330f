#include "libcore/files/active_segment.h"

#include <errno.h>
#include <fcntl.h>

#include "format/bytes.h"
#include "libcore/os/calls.h"

#define PREFILL_STEP (256u << 10)
#define ALLOCATE_MAX (16u << 20)

void es_active_close(esdb *db) {
    es_close(&db->active.fd);
    db->active.name = db->active.written_ahead = 0;
}

/* Decompresses a compressed segment into a memory file. An old head page can lead to one; it is closed, so it is only
 * read on the way to the next segment. */
static int decompress_active(esdb *db, uint64_t name, struct esdb_error *err) {
    struct es_segment *s = NULL;
    unsigned char block[64 << 10];
    struct es_active a = {.fd = es_memory_file("segment")};
    int rc = a.fd < 0 ? a.fd : es_segment_open(db, name, &s, err);
    ssize_t n = 0;
    while (rc == 0 && (n = es_segment_read(db, s, block, sizeof block, a.allocated)) > 0) {
        rc = es_pwrite(a.fd, block, (size_t)n, a.allocated);
        a.allocated += (uint64_t)n;
    }
    rc = n < 0 ? (int)n : rc;
    if (rc < 0) {
        es_close(&a.fd);
        return es_fail(err, rc, "%s: reading a compressed segment", db->path);
    }
    a.header = s->header;
    (void)es_set_mode(db->active.fd, db->mode & 0444); /* restore the mode that it had before it was opened */
    es_close(&db->active.fd);
    db->active = a;
    return 0;
}

int es_active_open(esdb *db, uint64_t name, struct esdb_error *err) {
    if (db->active.name == name)
        return 0;
    es_active_close(db);
    struct stat st;
    int rc = es_segment_open_file(db, name, O_RDWR, &db->active.fd, &st, err);
    if (rc == 0)
        rc = es_segment_read_header(db, db->active.fd, name, &db->active.header, err);
    if (rc == 0 && fmt_is_compressed(&db->active.header)) {
        rc = decompress_active(db, name, err);
        st.st_size = (off_t)db->active.allocated;
    }
    if (rc < 0) {
        es_active_close(db);
        return rc;
    }
    es_no_readahead(db->active.fd); /* readahead past the tail would fill the cache with zeros, soon overwritten */
    db->active.name = name;
    db->active.device = st.st_dev;
    db->active.inode = st.st_ino;
    db->active.allocated = (uint64_t)st.st_size;
    return 0;
}

/* Syncing a small append takes a third less time in preallocated space than in a growing file. The size is set too (no
 * FALLOC_FL_KEEP_SIZE), so that zeros within the file mark the end of the log. */
int es_active_allocate(esdb *db, uint64_t need) {
    struct es_active *a = &db->active;
    if (need <= a->allocated)
        return 0;
    struct stat st;
    int rc = es_fstat(a->fd, &st);
    if (rc < 0)
        return rc;
    a->allocated = (uint64_t)st.st_size;
    if (need <= a->allocated)
        return 0;
    uint64_t step = a->allocated < ES_ALLOCATE_MIN ? ES_ALLOCATE_MIN : a->allocated;
    if (step > ALLOCATE_MAX)
        step = ALLOCATE_MAX;
    uint64_t target = (a->allocated + step) & ~(uint64_t)(ES_ALLOCATE_MIN - 1);
    uint64_t limit = db->settings.user.segment_size;
    if (target > limit)
        target = limit;
    if (target < need)
        target = need;
    rc = es_fallocate(a->fd, a->allocated, target - a->allocated);
    if (rc < 0 && target > need) { /* the disk is almost full: allocate only what is needed */
        target = need;
        rc = es_fallocate(a->fd, a->allocated, target - a->allocated);
    }
    if (rc == 0)
        a->allocated = target;
    return rc;
}

/* The first sync of an allocated block also changes the file's metadata, which takes about as long as the data. So this
 * is done for many blocks at once. Only zeros are written, and only over zeros. */
void es_active_prefill(esdb *db, uint64_t from, uint64_t end) {
    unsigned char block[ES_ALLOCATE_MIN];
    if (from / PREFILL_STEP == end / PREFILL_STEP || end - from > PREFILL_STEP / 2)
        return;
    uint64_t first = (end / PREFILL_STEP + 1) * PREFILL_STEP;
    for (uint64_t at = first; at < first + PREFILL_STEP; at += sizeof block)
        if (es_pread(db->active.fd, block, sizeof block, at) != (ssize_t)sizeof block ||
            !fmt_all_zero(block, sizeof block) || es_pwrite(db->active.fd, block, sizeof block, at) < 0)
            return;
}

void es_active_seal(esdb *db, uint64_t end) {
    (void)es_ftruncate(db->active.fd, end);            /* zeros at the end do no harm */
    (void)es_set_mode(db->active.fd, db->mode & 0444); /* only the owner may change the mode */
}

static int fill_segment(void *context, int fd) {
    const struct fmt_segment *header = context;
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    fmt_segment_encode(header, bytes);
    int rc = es_fallocate(fd, 0, ES_ALLOCATE_MIN);
    return rc < 0 ? rc : es_pwrite(fd, bytes, sizeof bytes, 0);
}

int es_segment_create(esdb *db, const struct fmt_segment *header, struct esdb_error *err) {
    assert(db->holds_append);
    char file[ES_NAME_SIZE], path[ES_NAME_SIZE];
    es_segment_name(header->first_index, ES_NAME_LOG, file);
    es_segment_path(header->first_index, ES_NAME_LOG, path);
    struct stat st;
    int rc = es_fstatat(db->log, file, &st);
    if (rc == -ENOENT) {
        struct fmt_segment copy = *header;
        rc = es_create_durably(db, db->log, file, fill_segment, &copy);
        return rc < 0 ? es_fail_at(err, rc, path, 0, "%s/%s", db->path, path) : 0;
    }
    if (rc < 0)
        return es_fail_at(err, rc, path, 0, "%s/%s", db->path, path);
    struct es_active was = db->active; /* left by a process that died, if its header is the one that we would write */
    db->active = (struct es_active){.fd = -1};
    rc = es_active_open(db, header->first_index, err);
    const struct fmt_segment *found = &db->active.header;
    if (rc == 0 && (found->first_position != header->first_position || found->prev_checksum != header->prev_checksum))
        rc = es_fail_at(err, ESDB_ECORRUPT, path, 0, "%s/%s: does not continue the previous segment", db->path, path);
    if (rc == 0) /* the process that created it may have died before the name was durable */
        rc = es_fsync(db->log);
    es_active_close(db);
    db->active = was;
    return rc;
}
