#include "libcore/store/set_aside.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "libcore/files/segment.h"
#include "libcore/log/quarantine.h"
#include "libcore/os/calls.h"

#define BLOCK (64u << 10)
#define SECTOR 512u

struct original {
    esdb *db;
    uint64_t name, size;
    int fd;
    struct es_segment *compressed; /* NULL: it is plain, or its header is damaged */
};

/* restored_us keeps every version of esdb-verify from appending these events again. */
static int put_header(const struct original *o, int fd) {
    char header[ES_QUARANTINE_HEADER];
    uint64_t now = es_clock_us();
    memset(header, '\n', sizeof header);
    int len = snprintf(header, sizeof header,
                       "esdb quarantine: the original log bytes start at offset %u of this file\n"
                       "segment: %016" PRIx64 "\noffset: 0\nlength: %" PRIu64 "\nframe: %" PRIu64
                       "\nreason: damaged, and replaced with an intact copy\nset_aside_us: %" PRIu64
                       "\nrestored_us: %" PRIu64 ES_HEALED_KEY "%" PRIu64 "\n",
                       ES_QUARANTINE_HEADER, o->name, o->size, o->name, now, now, now);
    header[len] = '\n';
    return es_pwrite(fd, header, sizeof header, 0);
}

void es_read_good_sectors(int fd, unsigned char *block, size_t len, uint64_t offset) {
    memset(block, 0, len);
    if (es_pread(fd, block, len, offset) >= 0)
        return;
    for (size_t at = 0; at < len; at += SECTOR) /* the sectors around a bad one */
        (void)es_pread(fd, block + at, len - at < SECTOR ? len - at : SECTOR, offset + at);
}

static int read_block(const struct original *o, unsigned char *block, size_t len, uint64_t offset) {
    if (!o->compressed) {
        es_read_good_sectors(o->fd, block, len, offset);
        return 0;
    }
    memset(block, 0, len);
    ssize_t n = es_segment_read(o->db, o->compressed, block, len, offset);
    return n < 0 ? (int)n : 0;
}

static int fill(void *context, int fd) {
    const struct original *o = context;
    unsigned char block[BLOCK];
    int rc = put_header(o, fd);
    for (uint64_t at = 0; rc == 0 && at < o->size; at += sizeof block) {
        size_t len = o->size - at < sizeof block ? (size_t)(o->size - at) : sizeof block;
        rc = read_block(o, block, len, at);
        if (rc == 0)
            rc = es_pwrite(fd, block, len, ES_QUARANTINE_HEADER + at);
    }
    return rc;
}

static int create(struct original *o, char file[ES_NAME_SIZE]) {
    struct stat st;
    unsigned number = 0;
    int folder = -1, rc = es_make_folder(o->db, ES_QUARANTINE, &folder);
    if (rc < 0)
        return rc;
    do
        snprintf(file, ES_NAME_SIZE, ES_QUARANTINE "/%016" PRIx64 "-%016x.%u", o->name, 0, ++number);
    while (es_fstatat(o->db->dir, file, &st) == 0);
    rc = es_create_durably(o->db, folder, file + sizeof ES_QUARANTINE, fill, o);
    es_close(&folder);
    return rc == 0 ? es_fsync(o->db->dir) : rc; /* the folder may be new */
}

int es_set_segment_aside(esdb *db, uint64_t name, char file[ES_NAME_SIZE], struct esdb_error *err) {
    struct original o = {.db = db, .name = name};
    struct es_segment *seg;
    struct stat st;
    es_segment_name(name, ES_NAME_LOG, file);
    o.fd = es_openat_stat(db->log, file, O_RDONLY, 0, &st);
    file[0] = '\0';
    if (o.fd < 0)
        return o.fd == -ENOENT ? 0 : es_fail_segment(err, o.fd, db, name, 0, "setting it aside");
    o.size = (uint64_t)st.st_size;
    if (es_segment_open(db, name, &seg, NULL) == 0 && seg->is_compressed) {
        o.compressed = seg;
        o.size = seg->size;
    }
    int rc = create(&o, file);
    es_close(&o.fd);
    return rc < 0 ? es_fail_segment(err, rc, db, name, 0, "copying it to " ES_QUARANTINE "/") : 0;
}
