#include "libcore/files/seams.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "format/seam_list.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/files/segment.h"
#include "libcore/files/splice.h"
#include "libcore/os/calls.h"

#define SEAMS_KEPT 256u /* of earlier compactions: a cursor may rest for about so many nights */
#define SLICE_TRIES 8u  /* the covering segment may itself be merged before it is opened */

struct es_seams {
    uint64_t series, number; /* the handle sees the merges of the seams before that number */
    struct es_buffer later;  /* struct fmt_segment: the seams from `number` on, without a gap */
    bool are_lost;           /* the next of those has left the file before it was read */
    bool may_have_covered;   /* a listing must read the headers even if it finds no ES_MERGING_FILE */
};

static uint64_t *names_of(const struct es_buffer *names) {
    return (uint64_t *)(void *)names->at;
}

static size_t name_count(const struct es_buffer *names) {
    return names->len / sizeof(uint64_t);
}

static const struct fmt_segment *later_at(const struct es_seams *s, size_t i) {
    return (const struct fmt_segment *)(const void *)s->later.at + i;
}

static size_t later_count(const struct es_seams *s) {
    return s->later.len / sizeof(struct fmt_segment);
}

static void assert_invariants(const struct es_seams *s) {
    assert(s->later.len % sizeof(struct fmt_segment) == 0);
    /* Numbers count within a series, so a handle that has never seen log/seams has none to remember or to lose. */
    assert(s->series != 0 || (s->number == 0 && later_count(s) == 0 && !s->are_lost));
}

/* ---- the files as they are ---- */

static bool read_header(int fd, uint64_t offset, struct fmt_segment *out) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    bool newer;
    return es_pread(fd, bytes, sizeof bytes, offset) == sizeof bytes &&
           !fmt_segment_decode(bytes, sizeof bytes, out, &newer);
}

/* As es_read_merged_header(), given the result of opening the file. */
static int read_if_merged(int fd, uint64_t name, struct fmt_segment *out) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    bool newer;
    const ssize_t n = fd < 0 ? fd : es_pread(fd, bytes, sizeof bytes, 0);
    if (n < 0)
        return n == -ENOENT ? 0 : (int)n;
    return !fmt_segment_decode(bytes, (size_t)n, out, &newer) && fmt_is_merged(out) && out->first_index == name;
}

static int open_log_file(const esdb *db, uint64_t name) {
    char file[ES_NAME_SIZE];
    es_segment_name(name, ES_NAME_LOG, file);
    return es_openat(db->log, file, O_RDONLY, 0);
}

int es_read_merged_header(const esdb *db, uint64_t name, struct fmt_segment *out) {
    int fd = open_log_file(db, name);
    int rc = read_if_merged(fd, name, out);
    es_close(&fd);
    return rc;
}

struct listing {
    struct es_buffer *names;
    bool is_merging;  /* it has found ES_MERGING_FILE */
    bool has_covered; /* it has left out covered files */
};

/* A segment has 16 hexadecimal digits and ".log"; all other files in the folder are not segments. */
static int add_name(void *context, const char *text) {
    struct listing *l = context;
    uint64_t name;
    if (es_index_parse(text, &name) && strcmp(text + 16, ".log") == 0 && name != 0)
        return es_buffer_add(l->names, &name, sizeof name);
    l->is_merging |= strcmp(text, ES_MERGING_FILE) == 0;
    return 0;
}

static void sort_unique(struct es_buffer *buffer) {
    uint64_t *names = names_of(buffer);
    size_t kept = 0;
    if (name_count(buffer) > 0)
        qsort(names, name_count(buffer), sizeof *names, es_by_number);
    for (size_t i = 0; i < name_count(buffer); i++)
        if (kept == 0 || names[i] != names[kept - 1])
            names[kept++] = names[i];
    buffer->len = kept * sizeof *names;
}

/* Returns 1 if there were any, or 0, or -errno. A file that cannot be read is left to those who need it. */
static int drop_covered(const esdb *db, struct es_buffer *buffer) {
    uint64_t *names = names_of(buffer), covered_before = 0;
    const size_t count = name_count(buffer);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct fmt_segment header;
        if (names[i] < covered_before)
            continue;
        int rc = i + 1 < count ? es_read_merged_header(db, names[i], &header) : 0;
        if (es_is_shortage(rc))
            return rc;
        if (rc == 1)
            covered_before = header.next_index;
        names[kept++] = names[i];
    }
    buffer->len = kept * sizeof *names;
    return kept < count;
}

static int list_files(const esdb *db, struct listing *l) {
    int rc = es_list_dir(db->dir, "log", add_name, l);
    if (rc < 0)
        return rc;
    sort_unique(l->names);
    if (!db->seams || !(l->is_merging || db->seams->may_have_covered))
        return 0;
    rc = drop_covered(db, l->names);
    l->has_covered = rc == 1;
    return rc < 0 ? rc : 0;
}

/* Opens the merged segment with a lower name that holds a frame. Returns a descriptor, -ENOENT or another -errno. */
static int open_covering(const esdb *db, uint64_t index, struct fmt_segment *header) {
    struct es_buffer names = {0};
    int rc = list_files(db, &(struct listing){.names = &names});
    const size_t before = rc == 0 ? es_segments_before(names_of(&names), name_count(&names), index) : 0;
    const uint64_t name = before > 0 ? names_of(&names)[before - 1] : 0;
    es_buffer_release(&names);
    if (name == 0)
        return rc < 0 ? rc : -ENOENT;
    int fd = open_log_file(db, name);
    if (fd < 0 || (read_if_merged(fd, name, header) == 1 && header->next_index > index))
        return fd;
    es_close(&fd);
    return -ENOENT;
}

static int open_covering_patiently(const esdb *db, uint64_t index, struct fmt_segment *header) {
    int fd = -ENOENT;
    for (unsigned tries = 0; fd == -ENOENT && tries < SLICE_TRIES; tries++)
        fd = open_covering(db, index, header);
    return fd;
}

bool es_segment_is_covered(const esdb *db, uint64_t name) {
    struct fmt_segment header;
    int fd = open_covering_patiently(db, name, &header);
    const bool is_covered = fd >= 0;
    es_close(&fd);
    return is_covered;
}

int es_note_covered_files(const esdb *db, struct esdb_error *err) {
    struct es_buffer names = {0};
    struct listing l = {.names = &names};
    int rc = db->seams && db->seams->may_have_covered ? list_files(db, &l) : 0;
    es_buffer_release(&names);
    if (rc < 0)
        return es_fail(err, rc, "%s/log", db->path);
    if (!l.has_covered || l.is_merging)
        return 0;
    rc = es_create_file(db, db->log, ES_MERGING_FILE, "", 0);
    return rc < 0 ? es_fail_at(err, rc, "log/" ES_MERGING_FILE, 0, "%s/log/" ES_MERGING_FILE, db->path) : 0;
}

/* ---- log/seams ---- */

/* A missing or damaged file counts as an empty one. The caller closes *fd in any case. */
static int open_list(const esdb *db, int *fd, struct fmt_seam_list *out) {
    unsigned char bytes[FMT_SEAM_LIST_SIZE];
    *fd = es_openat(db->log, ES_SEAMS_FILE, O_RDONLY, 0);
    const ssize_t n = *fd < 0 ? *fd : es_pread(*fd, bytes, sizeof bytes, 0);
    if (n < 0 && n != -ENOENT)
        return (int)n;
    if (n < 0 || !fmt_seam_list_decode(bytes, (size_t)n, out))
        *out = (struct fmt_seam_list){0};
    return 0;
}

static bool read_seam(int fd, const struct fmt_seam_list *l, uint64_t number, struct fmt_segment *out) {
    return number >= l->first &&
           read_header(fd, FMT_SEAM_LIST_SIZE + (number - l->first) * FMT_SEGMENT_HEADER_SIZE, out);
}

static void add_seam(struct es_buffer *file, const struct fmt_segment *seam) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    fmt_segment_encode(seam, bytes);
    es_buffer_add(file, bytes, sizeof bytes);
}

/* Adds the latest seams of the old file, and returns the number of the first of them. */
static uint64_t carry_over(int fd, const struct fmt_seam_list *old, uint64_t most, struct es_buffer *file) {
    uint64_t first = old->end - old->first > most ? old->end - most : old->first;
    const size_t empty = file->len;
    for (uint64_t number = first; number < old->end; number++) {
        struct fmt_segment seam;
        if (read_seam(fd, old, number, &seam)) {
            add_seam(file, &seam);
        } else {
            file->len = empty;
            first = number + 1;
        }
    }
    return first;
}

int es_seams_announce(const esdb *db, const struct fmt_segment *headers, size_t count, size_t recent) {
    static const unsigned char room[FMT_SEAM_LIST_SIZE];
    struct es_buffer file = {0};
    struct fmt_seam_list l = {0};
    assert(db->holds_compaction && count > 1);
    int fd, rc = open_list(db, &fd, &l);
    es_buffer_add(&file, room, sizeof room);
    l.first = carry_over(fd, &l, SEAMS_KEPT + recent, &file);
    es_close(&fd);
    for (size_t i = 1; i < count; i++)
        add_seam(&file, &headers[i]);
    l.latest = l.end;
    l.end += count - 1;
    l.merged = headers[0].first_index;
    l.next_index = headers[count].first_index;
    while (rc == 0 && l.series == 0)
        rc = es_random(&l.series, sizeof l.series);
    if (rc == 0)
        rc = es_buffer_check(&file);
    if (rc == 0) /* first, or a reader of the list would take the merge for done */
        rc = es_create_file(db, db->log, ES_MERGING_FILE, "", 0);
    if (rc == 0) {
        fmt_seam_list_encode(&l, file.at);
        rc = es_create_file(db, db->log, ES_SEAMS_FILE, file.at, file.len);
    }
    es_buffer_release(&file);
    return rc;
}

/* Remembers the seams that are new, and sets *list to the header of their file. A merge is announced before it happens, so these
 * explain all files that were seen before. */
static int read_news(struct es_seams *s, const esdb *db, struct fmt_seam_list *list) {
    int fd, rc = open_list(db, &fd, list);
    if (rc == 0 && s->series == 0)
        s->series = list->series;
    if (rc == 0 && (s->series != list->series || s->number + later_count(s) > list->end))
        s->are_lost = true;
    while (rc == 0 && !s->are_lost && s->number + later_count(s) < list->end) {
        struct fmt_segment seam;
        s->are_lost = !read_seam(fd, list, s->number + later_count(s), &seam);
        if (!s->are_lost)
            rc = es_buffer_add(&s->later, &seam, sizeof seam);
    }
    es_close(&fd);
    assert(rc < 0 || s->are_lost || s->number + later_count(s) == list->end);
    assert_invariants(s);
    return rc;
}

static int require_news(struct es_seams *s, const esdb *db, struct esdb_error *err) {
    struct fmt_seam_list list;
    int rc = read_news(s, db, &list);
    if (rc < 0)
        return es_fail(err, rc, "%s/log/" ES_SEAMS_FILE, db->path);
    if (s->are_lost)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: too many segments were merged since this read began; start it again", db->path);
    return 0;
}

/* Finds the number up to which the merges of the list have happened, or have been given up. */
static struct es_merges find_done(const esdb *db, const struct fmt_seam_list *list) {
    struct es_merges done = {.is_known = true, .series = list->series, .number = list->end};
    struct fmt_segment header;
    struct stat st;
    done.is_merging = list->series != 0 && es_fstatat(db->log, ES_MERGING_FILE, &st) != -ENOENT;
    if (!done.is_merging)
        return done;
    const bool has_happened =
        es_read_merged_header(db, list->merged, &header) == 1 && header.next_index >= list->next_index;
    if (!has_happened)
        done.number = list->latest;
    return done;
}

/* Forgets the seams of those merges, so that nothing hides them any longer. */
static void move_to(struct es_seams *s, const struct es_merges *done) {
    es_buffer_release(&s->later);
    s->series = done->series;
    s->number = done->number;
    s->are_lost = false;
    /* A listing may see the covered files, and miss the marker that is removed after them. */
    s->may_have_covered |= done->is_merging;
    assert_invariants(s);
}

/* ---- the segments as the handle sees them ---- */

int es_seams_open(esdb *db, bool is_copy, struct esdb_error *err) {
    struct fmt_seam_list list;
    assert(!db->seams);
    struct es_seams *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "%s", db->path);
    db->seams = s;
    int fd, rc = open_list(db, &fd, &list);
    es_close(&fd);
    if (rc < 0)
        return es_fail_open(err, rc, db->path, "log/" ES_SEAMS_FILE);
    const struct es_merges done = find_done(db, &list);
    s->may_have_covered = is_copy;
    move_to(s, &done);
    return 0;
}

void es_seams_close(esdb *db) {
    if (db->seams)
        es_buffer_release(&db->seams->later);
    free(db->seams);
    db->seams = NULL;
}

int es_seams_list(struct es_seams *s, const esdb *db, struct es_buffer *names, struct esdb_error *err) {
    struct listing l = {.names = names};
    assert(s == db->seams && names->len == 0);
    int rc = list_files(db, &l);
    if (rc == 0 && s) {
        s->may_have_covered = l.has_covered;
        rc = require_news(s, db, err);
    }
    const size_t count = s ? later_count(s) : 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = es_buffer_add(names, &later_at(s, i)->first_index, sizeof(uint64_t));
    if (rc < 0)
        return es_fail(err, rc, "%s/log", db->path);
    if (count > 0)
        sort_unique(names);
    return 0;
}

/* Finds the first seam in from .. before - 1. False: there is none, and *out is unchanged. */
static bool find_seam(const struct es_seams *s, uint64_t from, uint64_t before, struct fmt_segment *out) {
    bool found = false;
    for (size_t i = 0; i < later_count(s); i++) {
        const struct fmt_segment *seam = later_at(s, i);
        if (seam->first_index < from || seam->first_index >= before)
            continue;
        *out = *seam;
        before = seam->first_index;
        found = true;
    }
    return found;
}

/* Returns the descriptor of the slice from `first` to the next seam, or an error. */
static int write_slice(const esdb *db, int source, const struct fmt_segment *merged, struct fmt_segment first,
                       struct stat *st, struct esdb_error *err) {
    struct fmt_segment next = {.first_index = merged->next_index};
    struct es_splice splice;
    assert(fmt_is_merged(merged));
    find_seam(db->seams, first.first_index + 1, merged->next_index, &next);
    first.rewritten_us = merged->rewritten_us > 1 ? merged->rewritten_us - 1 : 1; /* no index on disk belongs to it */
    int fd = es_memory_file("slice");
    es_splice_init(&splice, fd, &first, &next);
    int rc = fd < 0 ? fd : es_splice_add(&splice, source);
    if (rc == 0)
        rc = es_splice_finish(&splice);
    if (rc == 0)
        rc = es_fstat(fd, st);
    es_splice_release(&splice);
    if (rc == 0)
        return fd;
    es_close(&fd);
    return es_fail_segment(err, rc, db, merged->first_index, 0, "%s",
                           splice.fault ? splice.fault : "reading a part of it");
}

/* Opens the merged segment that has taken in a missing one. Leaves *fd at -ENOENT if that is missing for another reason. */
static int open_successor(struct es_seams *s, const esdb *db, uint64_t name, int *fd, struct fmt_segment *merged,
                          struct fmt_segment *first, struct esdb_error *err) {
    int rc = require_news(s, db, err);
    if (rc < 0 || !find_seam(s, name, name + 1, first))
        return rc;
    *fd = open_covering_patiently(db, name, merged);
    return *fd < 0 && *fd != -ENOENT ? es_fail(err, *fd, "%s/log", db->path) : 0;
}

int es_seams_slice(struct es_seams *s, const esdb *db, uint64_t name, int *fd, struct stat *st,
                   struct esdb_error *err) {
    struct fmt_segment merged = {0}, seam;
    assert(s == db->seams);
    if (!s || (*fd < 0 && *fd != -ENOENT))
        return 0;
    const int is_merged = read_if_merged(*fd, name, &merged);
    if (is_merged < 0 && es_seams_behind(db) > name) {
        es_close(fd);
        return es_fail_segment(err, is_merged, db, name, 0, "reading its header");
    }
    if (*fd >= 0 && is_merged != 1)
        return 0;
    struct fmt_segment first = merged;
    int rc = *fd == -ENOENT ? open_successor(s, db, name, fd, &merged, &first, err) : 0;
    if (*fd < 0)
        return rc;
    rc = require_news(s, db, err);
    if (rc == 0 && !find_seam(s, merged.first_index + 1, merged.next_index, &seam))
        return 0;
    const int slice = rc < 0 ? rc : write_slice(db, *fd, &merged, first, st, err);
    es_close(fd);
    if (slice < 0)
        return slice;
    *fd = slice;
    return 1;
}

/* ---- moving on ---- */

static struct es_merges find_merges(struct es_seams *s, const esdb *db) {
    struct fmt_seam_list list;
    if (read_news(s, db, &list) < 0)
        return (struct es_merges){.last = UINT64_MAX};
    if (!s->are_lost && later_count(s) == 0)
        return (struct es_merges){0};
    struct es_merges done = find_done(db, &list);
    if (s->are_lost) {
        done.last = UINT64_MAX;
        return done;
    }
    assert(done.number <= s->number + later_count(s));
    for (size_t i = 0; s->number + i < done.number; i++)
        if (later_at(s, i)->first_index > done.last)
            done.last = later_at(s, i)->first_index;
    return done;
}

struct es_merges es_seams_update(esdb *db) {
    return db->seams ? find_merges(db->seams, db) : (struct es_merges){0};
}

uint64_t es_seams_behind(const esdb *db) {
    if (!db->seams)
        return 0;
    struct es_seams copy = *db->seams;
    copy.later = (struct es_buffer){0};
    const int rc =
        later_count(db->seams) > 0 ? es_buffer_add(&copy.later, db->seams->later.at, db->seams->later.len) : 0;
    const uint64_t last = rc < 0 ? UINT64_MAX : find_merges(&copy, db).last;
    es_buffer_release(&copy.later);
    return last;
}

void es_seams_advance(esdb *db, const struct es_merges *done) {
    struct es_seams *s = db->seams;
    assert(done->is_known && done->last != 0);
    assert(s->are_lost || (done->series == s->series && done->number > s->number)); /* it never goes back */
    move_to(s, done);
}
