/* sorter.c: see sorter.h. */
#include "libcore/import/sorter.h"

#include <assert.h>
#include <stdlib.h>

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"

#define WRITE_BYTES (256u << 10)
#define WINDOW_MAX (256u << 10) /* larger reads are no faster */
#define TEXTS 7
#define ABSENT UINT32_MAX

/* An event, in memory and in the file, which only this process reads. Its texts follow. Records are not aligned. */
struct record {
    uint64_t epoch_us;
    struct es_sorter_origin origin;
    uint32_t size; /* with the texts */
    uint32_t len[TEXTS];
    bool binary;
};

/* What is sorted: a record, by its offset in memory; or a run, by its number. Both are in the order of the input. */
struct key {
    uint64_t epoch_us, place;
};

struct run {
    uint64_t at, end;   /* in the file: what is left of it */
    struct record next; /* at `at` */
    char *window;       /* a copy of window_len bytes of the file, from window_at on */
    uint64_t window_at;
    size_t window_len;
};

struct es_sorter {
    size_t memory;
    uint64_t left;
    struct es_buffer records; /* not written yet */
    struct es_buffer keys;    /* of these; while merging, a heap of the runs that have events left */
    int fd;                   /* -1: all events are in memory */
    uint64_t file_size;
    struct es_buffer runs;    /* struct run */
    struct es_buffer passing; /* bytes on their way to the file; while merging, a record that is larger than a window */
    char *windows;            /* of all runs; owned */
    size_t window_size;
};

struct es_sorter *es_sorter_open(size_t memory) {
    struct es_sorter *s = calloc(1, sizeof *s);

    if (s)
        *s = (struct es_sorter){.memory = memory, .fd = -1};
    return s;
}

void es_sorter_close(struct es_sorter *s) {
    if (!s)
        return;
    es_buffer_release(&s->records);
    es_buffer_release(&s->keys);
    es_buffer_release(&s->runs);
    es_buffer_release(&s->passing);
    es_close(&s->fd);
    free(s->windows);
    free(s);
}

uint64_t es_sorter_left(const struct es_sorter *s) {
    return s->left;
}

static int report(int rc, struct esdb_error *err) {
    const char *folder = secure_getenv("TMPDIR");

    if (rc == 0)
        return 0;
    if (rc == -ENOMEM)
        return es_fail(err, rc, "--sort");
    return es_fail(err, rc, "--sort: a temporary file in %.200s (TMPDIR can name another directory)",
                   folder && *folder ? folder : "/var/tmp or /tmp");
}

/* ---- records and keys ---- */

static struct esdb_text *text_of(struct esdb_new_event *e, size_t i) {
    struct esdb_text *const all[TEXTS] = {
        &e->stream_id,         &e->event_type,           &e->event_id, &e->data, &e->metadata,
        &e->data_content_type, &e->metadata_content_type};

    return all[i];
}

static struct record record_of(struct esdb_new_event *e, struct es_sorter_origin origin) {
    struct record r;

    memset(&r, 0, sizeof r); /* the padding is written, too */
    r.epoch_us = e->epoch_us;
    r.origin = origin;
    r.size = sizeof r;
    r.binary = e->binary;
    for (size_t i = 0; i < TEXTS; i++) {
        const struct esdb_text *text = text_of(e, i);

        r.len[i] = text->at ? (uint32_t)text->len : ABSENT;
        r.size += (uint32_t)text->len;
    }
    return r;
}

static struct record record_at(const char *bytes) {
    struct record r;

    memcpy(&r, bytes, sizeof r);
    return r;
}

static void decode(const char *bytes, struct esdb_new_event *e, struct es_sorter_origin *origin) {
    struct record r = record_at(bytes);

    *e = (struct esdb_new_event){.epoch_us = r.epoch_us, .binary = r.binary};
    *origin = r.origin;
    bytes += sizeof r;
    for (size_t i = 0; i < TEXTS; i++)
        if (r.len[i] != ABSENT) {
            *text_of(e, i) = (struct esdb_text){bytes, r.len[i]};
            bytes += r.len[i];
        }
}

static struct key *keys_of(const struct es_sorter *s) {
    return (void *)s->keys.at;
}

static size_t key_count(const struct es_sorter *s) {
    return s->keys.len / sizeof(struct key);
}

static bool is_before(const struct key *a, const struct key *b) {
    return a->epoch_us != b->epoch_us ? a->epoch_us < b->epoch_us : a->place < b->place;
}

static int compare(const void *a, const void *b, void *context) {
    (void)context;
    return is_before(a, b) ? -1 : is_before(b, a);
}

static int sort_keys(struct es_sorter *s) {
    return es_sort(s->keys.at, key_count(s), sizeof(struct key), compare, NULL) ? 0 : -ENOMEM;
}

/* ---- collecting ---- */

static int write_passing(struct es_sorter *s) {
    int rc = es_pwrite(s->fd, s->passing.at, s->passing.len, s->file_size);

    s->file_size += s->passing.len;
    es_buffer_clear(&s->passing);
    return rc;
}

/* Moves the events from memory to the file. */
static int write_run(struct es_sorter *s) {
    struct run run = {.at = s->file_size, .end = s->file_size + s->records.len};
    int rc = s->fd >= 0 ? s->fd : es_scratch_file();

    if (rc < 0)
        return rc;
    s->fd = rc;
    rc = sort_keys(s);
    for (size_t i = 0; rc == 0 && i < key_count(s); i++) {
        const char *bytes = s->records.chars + keys_of(s)[i].place;

        rc = es_buffer_add(&s->passing, bytes, record_at(bytes).size);
        if (rc == 0 && (s->passing.len >= WRITE_BYTES || i + 1 == key_count(s)))
            rc = write_passing(s);
    }
    es_buffer_clear(&s->records);
    es_buffer_clear(&s->keys);
    return rc == 0 ? es_buffer_add(&s->runs, &run, sizeof run) : rc;
}

int es_sorter_add(struct es_sorter *s, const struct esdb_new_event *e, struct es_sorter_origin origin,
                  struct esdb_error *err) {
    struct esdb_new_event event = *e;
    struct record r = record_of(&event, origin);
    int rc;

    assert(!e->system);
    /* Sorting takes a second array of keys. */
    if (s->records.len > 0 && s->records.len + r.size + 2 * s->keys.len > s->memory && (rc = write_run(s)) != 0)
        return report(rc, err);

    struct key key = {e->epoch_us, s->records.len};

    if (es_buffer_reserve(&s->records, r.size) != 0 || es_buffer_add(&s->keys, &key, sizeof key) != 0)
        return report(-ENOMEM, err);
    es_buffer_add(&s->records, &r, sizeof r);
    for (size_t i = 0; i < TEXTS; i++)
        es_buffer_add_text(&s->records, *text_of(&event, i));
    s->left++;
    return 0;
}

/* ---- merging ---- */

static struct run *run_at(const struct es_sorter *s, uint64_t number) {
    return (struct run *)(void *)s->runs.at + number;
}

static int read_file(const struct es_sorter *s, void *to, size_t len, uint64_t at) {
    ssize_t n = es_pread(s->fd, to, len, at);

    if (n < 0)
        return (int)n;
    return (size_t)n == len ? 0 : -EIO;
}

/* Gets the next `len` bytes of a run. */
static int look(struct es_sorter *s, struct run *run, size_t len, const char **out) {
    int rc = 0;

    if (len > s->window_size) {
        rc = es_buffer_reserve(&s->passing, len);
        *out = s->passing.chars;
        return rc == 0 ? read_file(s, s->passing.at, len, run->at) : rc;
    }
    if (run->at + len > run->window_at + run->window_len) {
        run->window_at = run->at;
        run->window_len = run->end - run->at < s->window_size ? (size_t)(run->end - run->at) : s->window_size;
        rc = read_file(s, run->window, run->window_len, run->at);
    }
    *out = run->window + (run->at - run->window_at);
    return rc;
}

static int read_next(struct es_sorter *s, struct run *run) {
    const char *bytes;
    int rc = look(s, run, sizeof run->next, &bytes);

    if (rc == 0)
        run->next = record_at(bytes);
    return rc;
}

/* Divides the memory among the runs, and makes the heap of them: a sorted array is one. */
static int begin_merge(struct es_sorter *s) {
    size_t count = s->runs.len / sizeof(struct run), share = s->memory / count + sizeof(struct record);
    int rc = 0;

    es_buffer_release(&s->records);
    es_buffer_release(&s->keys);
    s->window_size = share < WINDOW_MAX ? share : WINDOW_MAX;
    if (!(s->windows = es_calloc(count, s->window_size)))
        return -ENOMEM;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct run *run = run_at(s, i);

        run->window = s->windows + i * s->window_size;
        if ((rc = read_next(s, run)) == 0)
            rc = es_buffer_add(&s->keys, &(struct key){run->next.epoch_us, i}, sizeof(struct key));
    }
    return rc == 0 ? sort_keys(s) : rc;
}

int es_sorter_finish(struct es_sorter *s, struct esdb_error *err) {
    if (s->fd < 0)
        return report(sort_keys(s), err);
    int rc = write_run(s);

    return report(rc == 0 ? begin_merge(s) : rc, err);
}

int es_sorter_first(struct es_sorter *s, struct esdb_new_event *e, struct es_sorter_origin *origin,
                    struct esdb_error *err) {
    assert(s->left > 0);
    if (s->fd < 0) {
        decode(s->records.chars + keys_of(s)[key_count(s) - s->left].place, e, origin);
        return 0;
    }
    struct run *run = run_at(s, keys_of(s)[0].place);
    const char *bytes;
    int rc = look(s, run, run->next.size, &bytes);

    if (rc == 0)
        decode(bytes, e, origin);
    return report(rc, err);
}

/* Puts another key in place of the first one of a heap. */
static void replace_top(struct key *heap, size_t count, struct key key) {
    size_t at = 0;

    for (size_t child = 1; child < count; child = 2 * at + 1) {
        if (child + 1 < count && is_before(&heap[child + 1], &heap[child]))
            child++;
        if (!is_before(&heap[child], &key))
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = key;
}

int es_sorter_remove(struct es_sorter *s, struct esdb_error *err) {
    assert(s->left > 0);
    s->left--;
    if (s->fd < 0)
        return 0;
    struct key *heap = keys_of(s);
    struct run *run = run_at(s, heap[0].place);

    run->at += run->next.size;
    if (run->at == run->end) {
        s->keys.len -= sizeof *heap;
        replace_top(heap, key_count(s), heap[key_count(s)]);
        return 0;
    }
    int rc = read_next(s, run);

    if (rc == 0)
        replace_top(heap, key_count(s), (struct key){run->next.epoch_us, heap[0].place});
    return report(rc, err);
}
