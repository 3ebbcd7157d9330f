/* sorter.c: see sorter.h. */
#include "libcore/base/sorter.h"
#include "format/text/compare.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"

#define WRITE_BYTES (256u << 10)
#define WINDOW_MAX (256u << 10) /* larger reads are no faster */
#define SPARE_RECORDS 64u       /* beyond twice the limit, so that a limit of 1 does not sort after each record */

/* A text begins with a byte, which is its length or one of these. The temporary file is the main cost of sorting, so its size matters. */
#define LONG_TEXT 254u /* the length follows in 32 bits */
#define ABSENT 255u

/* Begins a record, in memory and in the file, which only this process reads. Its texts follow. Records are not aligned. */
struct __attribute__((packed)) record {
    uint64_t major, minor; /* its key */
    uint32_t size;         /* of the whole record */
};

/* What is sorted: a record, by its offset in memory; or a run, by its number. Of equal keys, the lower place was added first. */
struct entry {
    struct es_sort_key key;
    uint64_t place;
};

struct run {
    uint64_t at, end;   /* in the file: what is left of it */
    struct record next; /* at `at` */
    char *window;       /* a copy of window_len bytes of the file, from window_at on */
    uint64_t window_at;
    size_t window_len;
};

struct es_sorter {
    struct es_sorter_options o;
    uint64_t left;
    bool has_bound;
    struct es_sort_key bound; /* the limit is filled by records whose keys are no higher */
    struct es_buffer records; /* not written yet */
    struct es_buffer entries; /* of these; while merging, a heap of the runs that have records left */
    int fd;                   /* -1: all records are in memory */
    uint64_t file_size;
    struct es_buffer runs; /* struct run */
    struct es_buffer
        passing;   /* records on their way to another place; while merging, one that is larger than a window */
    char *windows; /* of all runs; owned */
    size_t window_size;
};

struct es_sorter *es_sorter_open(const struct es_sorter_options *o) {
    struct es_sorter *s = calloc(1, sizeof *s);

    assert(o->limit > 0);
    if (s)
        *s = (struct es_sorter){.o = *o, .fd = -1};
    return s;
}

void es_sorter_close(struct es_sorter *s) {
    if (!s)
        return;
    es_buffer_release(&s->records);
    es_buffer_release(&s->entries);
    es_buffer_release(&s->runs);
    es_buffer_release(&s->passing);
    es_close(&s->fd);
    free(s->windows);
    free(s);
}

uint64_t es_sorter_left(const struct es_sorter *s) {
    return s->left;
}

static int report(const struct es_sorter *s, int rc, struct esdb_error *err) {
    if (rc == 0)
        return 0;
    if (rc == -ENOMEM)
        return es_fail(err, rc, "%s", s->o.purpose);

    const char *folder = secure_getenv("TMPDIR");

    return es_fail(err, rc, "%s: a temporary file in %.200s (TMPDIR can name another directory%s%s)", s->o.purpose,
                   folder && *folder ? folder : "/var/tmp or /tmp", s->o.advice ? ", and " : "",
                   s->o.advice ? s->o.advice : "");
}

/* ---- records and entries ---- */

static struct record record_at(const char *bytes) {
    struct record r;

    memcpy(&r, bytes, sizeof r);
    return r;
}

static struct es_sort_key key_of(struct record r) {
    return (struct es_sort_key){r.major, r.minor};
}

static size_t encoded_size(const struct es_sorter *s, const struct esdb_text *texts) {
    size_t size = sizeof(struct record);

    for (size_t i = 0; i < s->o.texts; i++)
        size += 1 + (texts[i].len < LONG_TEXT ? 0 : sizeof(uint32_t)) + texts[i].len;
    assert(size <= UINT32_MAX);
    return size;
}

static void encode(const struct es_sorter *s, struct record r, const struct esdb_text *texts, unsigned char *out) {
    out = mempcpy(out, &r, sizeof r);
    for (size_t i = 0; i < s->o.texts; i++) {
        const uint32_t len = (uint32_t)texts[i].len;

        *out++ = (unsigned char)(texts[i].at ? MIN(len, LONG_TEXT) : ABSENT);
        if (len >= LONG_TEXT)
            out = mempcpy(out, &len, sizeof len);
        if (len > 0)
            out = mempcpy(out, texts[i].at, len);
    }
}

static void decode(const struct es_sorter *s, const char *at, struct es_sort_key *key, struct esdb_text *texts) {
    *key = key_of(record_at(at));
    at += sizeof(struct record);
    for (size_t i = 0; i < s->o.texts; i++) {
        const unsigned first = (unsigned char)*at++;
        uint32_t len = first;

        if (first == LONG_TEXT) {
            memcpy(&len, at, sizeof len);
            at += sizeof len;
        }
        texts[i] = first == ABSENT ? fmt_text(NULL) : (struct esdb_text){at, len};
        at += texts[i].len;
    }
}

static struct entry *entries_of(const struct es_sorter *s) {
    return (void *)s->entries.at;
}

static size_t entry_count(const struct es_sorter *s) {
    return s->entries.len / sizeof(struct entry);
}

static bool is_lower(struct es_sort_key a, struct es_sort_key b) {
    return a.major != b.major ? a.major < b.major : a.minor < b.minor;
}

static bool is_before(const struct entry *a, const struct entry *b) {
    const bool is_equal = a->key.major == b->key.major && a->key.minor == b->key.minor;

    return is_equal ? a->place < b->place : is_lower(a->key, b->key);
}

static int compare(const void *a, const void *b, void *context) {
    (void)context;
    return is_before(a, b) ? -1 : is_before(b, a);
}

/* Most logs are in order already. */
static bool is_sorted(const struct es_sorter *s) {
    for (size_t i = 1; i < entry_count(s); i++)
        if (is_before(&entries_of(s)[i], &entries_of(s)[i - 1]))
            return false;
    return true;
}

static int sort_entries(struct es_sorter *s) {
    if (is_sorted(s))
        return 0;
    return es_sort(s->entries.at, entry_count(s), sizeof(struct entry), compare, NULL) ? 0 : -ENOMEM;
}

/* ---- collecting ---- */

/* Sorts the records in memory, and drops the entries of those that are beyond the limit. */
static int sort_records(struct es_sorter *s) {
    const int rc = sort_entries(s);

    if (rc == 0 && entry_count(s) >= s->o.limit) {
        s->entries.len = (size_t)s->o.limit * sizeof(struct entry);
        s->bound = entries_of(s)[s->o.limit - 1].key;
        s->has_bound = true;
    }
    return rc;
}

static struct esdb_text record_of(const struct es_sorter *s, size_t entry) {
    const char *bytes = s->records.chars + entries_of(s)[entry].place;

    return (struct esdb_text){bytes, record_at(bytes).size};
}

static int write_passing(struct es_sorter *s) {
    int rc = es_pwrite(s->fd, s->passing.at, s->passing.len, s->file_size);

    s->file_size += s->passing.len;
    es_buffer_clear(&s->passing);
    return rc;
}

/* Moves the sorted records from memory to the file. */
static int write_run(struct es_sorter *s) {
    struct run run = {.at = s->file_size};
    int rc = s->fd >= 0 ? s->fd : es_scratch_file();

    if (rc < 0)
        return rc;
    s->fd = rc;
    rc = 0;
    for (size_t i = 0; rc == 0 && i < entry_count(s); i++) {
        rc = es_buffer_add_text(&s->passing, record_of(s, i));
        if (rc == 0 && (s->passing.len >= WRITE_BYTES || i + 1 == entry_count(s)))
            rc = write_passing(s);
    }
    run.end = s->file_size;
    es_buffer_clear(&s->records);
    es_buffer_clear(&s->entries);
    return rc == 0 ? es_buffer_add(&s->runs, &run, sizeof run) : rc;
}

/* Moves the sorted records together, over those that were dropped. */
static int close_gaps(struct es_sorter *s) {
    for (size_t i = 0; i < entry_count(s); i++) {
        const size_t place = s->passing.len;

        if (es_buffer_add_text(&s->passing, record_of(s, i)) != 0)
            return -ENOMEM;
        entries_of(s)[i].place = place;
    }
    es_buffer_clear(&s->records);

    const int rc = es_buffer_add_text(&s->records, es_buffer_text(&s->passing));

    es_buffer_clear(&s->passing);
    return rc;
}

/* Returns whether the limit has left so few records that they can stay in memory. */
static bool are_few_left(const struct es_sorter *s) {
    size_t size = 0;

    if (entry_count(s) < s->o.limit)
        return false;
    for (size_t i = 0; i < entry_count(s); i++)
        size += record_of(s, i).len;
    return size <= s->o.memory / 4;
}

static int make_room(struct es_sorter *s) {
    const int rc = sort_records(s);

    if (rc != 0)
        return rc;
    return are_few_left(s) ? close_gaps(s) : write_run(s);
}

static bool needs_room(const struct es_sorter *s, size_t size) {
    const size_t count = entry_count(s);

    if (count > SPARE_RECORDS && (count - SPARE_RECORDS) / 2 >= s->o.limit)
        return true;
    /* Sorting takes a second array of entries. */
    return count > 0 && s->records.len + size + 2 * s->entries.len > s->o.memory;
}

int es_sorter_add(struct es_sorter *s, struct es_sort_key key, const struct esdb_text *texts, struct esdb_error *err) {
    const size_t size = encoded_size(s, texts);
    int rc;

    if (s->has_bound && !is_lower(key, s->bound))
        return 0;
    if (needs_room(s, size) && (rc = make_room(s)) != 0)
        return report(s, rc, err);

    const struct entry entry = {key, s->records.len};

    if (es_buffer_reserve(&s->records, size) != 0 || es_buffer_add(&s->entries, &entry, sizeof entry) != 0)
        return report(s, -ENOMEM, err);
    encode(s, (struct record){key.major, key.minor, (uint32_t)size}, texts, s->records.at + s->records.len);
    s->records.len += size;
    if (s->left < s->o.limit)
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
    size_t count = s->runs.len / sizeof(struct run), share = s->o.memory / count + sizeof(struct record);
    int rc = 0;

    es_buffer_release(&s->records);
    es_buffer_release(&s->entries);
    s->window_size = share < WINDOW_MAX ? share : WINDOW_MAX;
    if (!(s->windows = es_calloc(count, s->window_size)))
        return -ENOMEM;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct run *run = run_at(s, i);

        run->window = s->windows + i * s->window_size;
        if ((rc = read_next(s, run)) == 0)
            rc = es_buffer_add(&s->entries, &(struct entry){key_of(run->next), i}, sizeof(struct entry));
    }
    return rc == 0 ? sort_entries(s) : rc;
}

int es_sorter_finish(struct es_sorter *s, struct esdb_error *err) {
    int rc = sort_records(s);

    if (rc == 0 && s->fd >= 0)
        rc = write_run(s);
    if (rc == 0 && s->fd >= 0)
        rc = begin_merge(s);
    return report(s, rc, err);
}

int es_sorter_first(struct es_sorter *s, struct es_sort_key *key, struct esdb_text *texts, struct esdb_error *err) {
    assert(s->left > 0);
    if (s->fd < 0) {
        decode(s, record_of(s, entry_count(s) - (size_t)s->left).at, key, texts);
        return 0;
    }
    struct run *run = run_at(s, entries_of(s)[0].place);
    const char *bytes;
    int rc = look(s, run, run->next.size, &bytes);

    if (rc == 0)
        decode(s, bytes, key, texts);
    return report(s, rc, err);
}

/* Puts another entry in place of the first one of a heap. */
static void replace_top(struct entry *heap, size_t count, struct entry entry) {
    size_t at = 0;

    for (size_t child = 1; child < count; child = 2 * at + 1) {
        if (child + 1 < count && is_before(&heap[child + 1], &heap[child]))
            child++;
        if (!is_before(&heap[child], &entry))
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = entry;
}

int es_sorter_remove(struct es_sorter *s, struct esdb_error *err) {
    assert(s->left > 0);
    s->left--;
    if (s->fd < 0)
        return 0;
    struct entry *heap = entries_of(s);
    struct run *run = run_at(s, heap[0].place);

    run->at += run->next.size;
    if (run->at == run->end) {
        s->entries.len -= sizeof *heap;
        replace_top(heap, entry_count(s), heap[entry_count(s)]);
        return 0;
    }
    int rc = read_next(s, run);

    if (rc == 0)
        replace_top(heap, entry_count(s), (struct entry){key_of(run->next), heap[0].place});
    return report(s, rc, err);
}
