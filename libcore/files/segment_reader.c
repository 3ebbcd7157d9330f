#include "libcore/files/segment_reader.h"

#include <stdatomic.h>
#include <string.h>

#include "format/limits.h"
#include "libcore/files/segment.h"
#include "libcore/os/calls.h"
#include "libcore/os/tiny_sizes.h"

/* The step doubles with each read, so reading only a few events uses little memory. */
#define STEP_MIN ES_SIZE(16u << 10, ES_TINY_SEGMENT_READER, 128u)
#define STEP_MAX ES_SIZE(256u << 10, ES_TINY_SEGMENT_READER, 4096u)
#define ROOM_MIN ES_SIZE(1u << 20, ES_TINY_SEGMENT_READER, 8192u)
/* Memory beyond this, used by a larger frame, is returned to the system. */
#define KEPT ES_SIZE(4u << 20, ES_TINY_SEGMENT_READER, 4096u)

/* ROOM_MIN bytes of address space that were never written. A cursor at the end of the log often reads nothing, and mapping
 * and unmapping for each would make the threads of a server wait for one another. */
static _Atomic(void *) spare;

int es_reader_grow(struct es_reader *r, size_t size) {
    size_t need = (size < FMT_STORED_FRAME_MAX ? size : FMT_STORED_FRAME_MAX) + STEP_MAX, room = ROOM_MIN;
    r->size = size;
    if (need <= r->room)
        return 0;
    while (room < need)
        room = room < FMT_FRAME_SIZE_MAX ? room * 2 : need;
    void *memory = room == ROOM_MIN ? atomic_exchange(&spare, NULL) : NULL;
    int rc = memory ? 0 : es_reserve_memory(room, &memory);
    if (rc < 0)
        return rc;
    es_munmap(r->memory, r->room);
    r->memory = memory;
    r->room = room;
    r->writable = r->from = r->len = 0;
    return 0;
}

void es_reader_close(struct es_reader *r) {
    bool is_unused = r->room == ROOM_MIN && r->writable == 0;
    es_munmap(is_unused ? atomic_exchange(&spare, r->memory) : r->memory, r->room);
    *r = (struct es_reader){0};
}

int es_reader_set(struct es_reader *r, uint64_t segment, int fd, size_t size) {
    r->segment = segment;
    r->fd = fd;
    r->from = r->len = 0;
    if (r->step == 0)
        r->step = STEP_MIN;
    return es_reader_grow(r, size);
}

/* Discards the bytes before `from`, and moves the remaining ones to the beginning of the memory. */
static void pass(struct es_reader *r, size_t from) {
    size_t end = r->from + r->len, passed = from - r->from;
    size_t left = from >= r->from && from < end ? end - from : 0;
    if (left)
        memmove(r->memory, r->memory + passed, left);
    if (r->len > KEPT && left <= KEPT)
        es_forget_pages(r->memory, KEPT, r->len);
    r->from = from;
    r->len = left;
}

static int make_room(struct es_reader *r, size_t len) {
    if (len <= r->writable)
        return 0;
    len = len < KEPT ? KEPT : (len + STEP_MAX - 1) / STEP_MAX * STEP_MAX;
    len = len < r->room ? len : r->room;
    int rc = es_make_writable(r->memory, len);
    if (rc == 0)
        r->writable = len;
    return rc;
}

/* Reads the bytes after those in memory, up to `to` and at least one step. */
static void fill(struct es_reader *r, size_t to) {
    size_t at = r->from + r->len, room = r->size - at, want = to - at > r->step ? to - at : r->step;
    if (want > room)
        want = room;
    ssize_t n = make_room(r, r->len + want);
    if (n == 0)
        n = es_pread(r->fd, r->memory + r->len, want, at);
    if (n < 0) {
        r->rc = (int)n;
        r->failed_at = at;
        es_forget_pages(r->memory, 0, r->writable);
        return;
    }
    memset(r->memory + r->len + n, 0, want - (size_t)n);
    r->len += want;
    if (r->step < STEP_MAX)
        r->step *= 2;
}

const unsigned char *es_reader_need(void *context, size_t from, size_t to) {
    struct es_reader *r = context;
    if (r->rc == 0 && (from < r->from || to > r->from + r->len)) {
        pass(r, from);
        fill(r, to);
    }
    return r->memory - (r->rc == 0 ? r->from : from);
}

int es_reader_result(const struct es_reader *r, int rc, struct esdb_error *err) {
    char path[ES_NAME_SIZE];
    if (r->rc == 0)
        return rc;
    if (err)
        *err = (struct esdb_error){0};
    es_segment_path(r->segment, ES_NAME_LOG, path);
    return es_fail_at(err, r->rc, path, r->failed_at, "%s: reading at byte %zu", path, r->failed_at);
}
