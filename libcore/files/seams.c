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
    uint64_t series, number;   /* the handle sees the merges of the seams before that number */
    struct es_buffer later;    /* struct fmt_segment: the seams from `number` on */
    bool are_lost;             /* some of those have left the file before they were read */
    struct fmt_seam_list list; /* as last read; all zero: there is no such file */
    uint64_t done;             /* the number up to which merges had happened at the last es_seams_behind() */
    bool is_unreadable;        /* that call could not read the file */
    bool may_have_covered;     /* the next listing must read the headers */
    bool has_unmarked;         /* the last one found covered files, but no ES_MERGING_FILE */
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
    bool is_merging;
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

static int list_files(const esdb *db, struct es_buffer *names) {
    struct es_seams *s = db->seams;
    struct listing l = {.names = names};
    int rc = es_list_dir(db->dir, "log", add_name, &l);
    if (rc < 0)
        return rc;
    sort_unique(names);
    if (s && (l.is_merging || s->may_have_covered)) {
        rc = drop_covered(db, names);
        if (rc < 0)
            return rc;
        s->may_have_covered = rc == 1;
        s->has_unmarked = s->may_have_covered && !l.is_merging;
    }
    return 0;
}

/* Opens the merged segment with a lower name that holds a frame. Returns a descriptor, -ENOENT or another -errno. */
static int open_covering(const esdb *db, uint64_t index, struct fmt_segment *header) {
    struct es_buffer names = {0};
    int rc = list_files(db, &names);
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
    if (!db->seams || !db->seams->has_unmarked)
        return 0;
    int rc = es_create_file(db, db->log, ES_MERGING_FILE, "", 0);
    return rc < 0 ? es_fail(err, rc, "%s/log/" ES_MERGING_FILE, db->path) : 0;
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

/* Reads the seams that are new. A merge is announced before it happens, so these explain all files that were seen before. */
static int read_news(const esdb *db) {
    struct es_seams *s = db->seams;
    int fd, rc = open_list(db, &fd, &s->list);
    if (s->series == 0)
        s->series = s->list.series;
    s->are_lost |= s->series != s->list.series || s->number + later_count(s) > s->list.end;
    while (rc == 0 && !s->are_lost && s->number + later_count(s) < s->list.end) {
        struct fmt_segment seam;
        s->are_lost = !read_seam(fd, &s->list, s->number + later_count(s), &seam);
        if (!s->are_lost)
            rc = es_buffer_add(&s->later, &seam, sizeof seam);
    }
    es_close(&fd);
    return rc;
}

static int require_news(const esdb *db, struct esdb_error *err) {
    int rc = read_news(db);
    if (rc < 0)
        return es_fail(err, rc, "%s/log/" ES_SEAMS_FILE, db->path);
    if (db->seams->are_lost)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: too many segments were merged since this read began; start it again", db->path);
    return 0;
}

/* Returns the number up to which the merges of the list have happened, or have been given up. */
static uint64_t find_done(const esdb *db) {
    struct es_seams *s = db->seams;
    struct fmt_segment header;
    struct stat st;
    if (s->list.series == 0 || es_fstatat(db->log, ES_MERGING_FILE, &st) == -ENOENT)
        return s->list.end;
    s->may_have_covered = true; /* a listing may see them, and miss the marker that is removed after them */
    const bool has_happened =
        es_read_merged_header(db, s->list.merged, &header) == 1 && header.next_index >= s->list.next_index;
    return has_happened ? s->list.end : s->list.latest;
}

/* ---- the segments as the handle sees them ---- */

int es_seams_open(esdb *db, bool is_copy, struct esdb_error *err) {
    struct es_seams *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "%s", db->path);
    db->seams = s;
    int fd, rc = open_list(db, &fd, &s->list);
    es_close(&fd);
    if (rc < 0)
        return es_fail_open(err, rc, db->path, "log/" ES_SEAMS_FILE);
    s->may_have_covered = is_copy;
    s->series = s->list.series;
    s->number = find_done(db);
    return 0;
}

void es_seams_close(esdb *db) {
    if (db->seams)
        es_buffer_release(&db->seams->later);
    free(db->seams);
    db->seams = NULL;
}

int es_seams_list(const esdb *db, struct es_buffer *names, struct esdb_error *err) {
    int rc = list_files(db, names);
    if (rc == 0 && db->seams)
        rc = require_news(db, err);
    const size_t count = db->seams ? later_count(db->seams) : 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = es_buffer_add(names, &later_at(db->seams, i)->first_index, sizeof(uint64_t));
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
static int open_successor(const esdb *db, uint64_t name, int *fd, struct fmt_segment *merged, struct fmt_segment *first,
                          struct esdb_error *err) {
    int rc = require_news(db, err);
    if (rc < 0 || !find_seam(db->seams, name, name + 1, first))
        return rc;
    *fd = open_covering_patiently(db, name, merged);
    return *fd < 0 && *fd != -ENOENT ? es_fail(err, *fd, "%s/log", db->path) : 0;
}

int es_seams_slice(const esdb *db, uint64_t name, int *fd, struct stat *st, struct esdb_error *err) {
    struct fmt_segment merged = {0}, seam;
    if (!db->seams || (*fd < 0 && *fd != -ENOENT))
        return 0;
    const int is_merged = read_if_merged(*fd, name, &merged);
    if (is_merged < 0 && es_seams_behind(db) > name) {
        es_close(fd);
        return es_fail_segment(err, is_merged, db, name, 0, "reading its header");
    }
    if (*fd >= 0 && is_merged != 1)
        return 0;
    struct fmt_segment first = merged;
    int rc = *fd == -ENOENT ? open_successor(db, name, fd, &merged, &first, err) : 0;
    if (*fd < 0)
        return rc;
    rc = require_news(db, err);
    if (rc == 0 && !find_seam(db->seams, merged.first_index + 1, merged.next_index, &seam))
        return 0;
    const int slice = rc < 0 ? rc : write_slice(db, *fd, &merged, first, st, err);
    es_close(fd);
    if (slice < 0)
        return slice;
    *fd = slice;
    return 1;
}

uint64_t es_seams_behind(const esdb *db) {
    struct es_seams *s = db->seams;
    uint64_t greatest = 0;
    if (!s)
        return 0;
    s->is_unreadable = read_news(db) < 0;
    if (s->is_unreadable)
        return UINT64_MAX;
    if (!s->are_lost && later_count(s) == 0)
        return 0;
    s->done = find_done(db);
    if (s->are_lost)
        return UINT64_MAX;
    for (size_t i = 0; s->number + i < s->done; i++)
        if (later_at(s, i)->first_index > greatest)
            greatest = later_at(s, i)->first_index;
    return greatest;
}

bool es_seams_advance(esdb *db) {
    struct es_seams *s = db->seams;
    if (s->is_unreadable)
        return false;
    es_buffer_release(&s->later);
    s->series = s->list.series;
    s->number = s->done;
    s->are_lost = false;
    return true;
}
