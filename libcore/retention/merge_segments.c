/* merge_segments.c: the steps of a merge. The process may stop after any of them.
 *
 *   1  splice the segments in memory, which checks all their frames
 *   2  record in store.yaml that the store may have merged segments
 *   3  create log/merging, and add the seams to log/seams
 *   4  write the merged segment, read it back, and rename it over the first one: now the merge has happened
 *   5  delete the files that it covers, then log/merging
 */
#include "libcore/retention/merge_segments.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/number.h"
#include "libcore/files/compress.h"
#include "libcore/files/file_names.h"
#include "libcore/files/seams.h"
#include "libcore/files/splice.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/retention/compact_segment.h"
#include "libcore/retention/heal_segment.h"

#define GROUP_MIN 4u                /* segments, so that not every night has a merge */
#define MERGED_SIZE_MAX (16u << 20) /* it is held in memory, and each erasure in it rewrites it */
#define SHORT_SIZE_MAX (2u << 20)   /* the same where memory is short */
#define CHEAP_SIZE (256u << 10)     /* a larger segment is merged only with as many other bytes, so only a few times */
#define FULL_SIZE_MIN (FMT_SEGMENT_SIZE_MIN / 2) /* if never rewritten, it may be as large as its writer wanted it */
#define GROWTH_MAX 256u /* of a segment whose first and last frames become holes or thinned frames */

/* ---- deleting covered files ---- */

struct covered {
    const esdb *db;
    uint64_t name, next; /* of a merged segment, and of the one after it */
};

static bool is_covered(const struct covered *c, const char *file) {
    uint64_t name;
    return es_index_parse(file, &name) && name > c->name && name < c->next && es_is_store_file("log", file);
}

static int delete_if_covered(void *context, const char *file) {
    const struct covered *c = context;
    int rc = is_covered(c, file) ? es_unlinkat(c->db->log, file) : 0;
    return rc == -ENOENT ? 0 : rc;
}

static bool go_on(void *context, uint64_t bytes) {
    (void)context, (void)bytes;
    return true;
}

static int check_merged(const struct covered *c, struct esdb_error *err) {
    struct es_scrubbed merged;
    struct fmt_segment next;
    int rc = es_scrub_segment(c->db, c->name, &(struct es_pace){.go_on = go_on}, &merged, err);
    if (rc == 0)
        rc = es_scrub_header(c->db, c->next, &next, err);
    if (rc == 0 && !es_continues(&next, &merged))
        return es_fail_segment(err, ESDB_ECORRUPT, c->db, c->name, 0, "the segment after it does not continue it");
    return rc;
}

static int delete_covered(const esdb *db, uint64_t name, uint64_t next, struct esdb_error *err) {
    struct covered c = {.db = db, .name = name, .next = next};
    int rc = check_merged(&c, err);
    if (rc == 0) /* the process that renamed it may have died before it did this */
        rc = es_fsync(db->log);
    if (rc == 0)
        rc = es_list_dir(db->dir, "log", delete_if_covered, &c);
    return rc == 0 ? es_fsync(db->log) : rc;
}

static bool has_marker(const esdb *db) {
    struct stat st;
    return es_fstatat(db->log, ES_MERGING_FILE, &st) != -ENOENT;
}

static int delete_marker(const esdb *db) {
    return has_marker(db) ? es_unlinkat(db->log, ES_MERGING_FILE) : 0;
}

static int add_number(void *numbers, const char *file) {
    uint64_t name;
    return es_index_parse(file, &name) && es_is_store_file("log", file) ? es_buffer_add(numbers, &name, sizeof name)
                                                                        : 0;
}

int es_merge_finish(esdb *db, struct esdb_error *err) {
    struct es_buffer numbers = {0}; /* of all segments and indexes, covered or not */
    assert(db->holds_compaction);
    int rc = es_list_dir(db->dir, "log", add_number, &numbers);
    uint64_t *names = (uint64_t *)(void *)numbers.at;
    const size_t count = numbers.len / sizeof *names;
    if (count > 0)
        qsort(names, count, sizeof *names, es_by_number);
    for (size_t i = 0; rc == 0 && i + 1 < count; i++) {
        struct fmt_segment header;
        const int is_merged = names[i] < names[i + 1] ? es_read_merged_header(db, names[i], &header) : 0;
        if (is_merged < 0 && has_marker(db)) /* the marker must stay as long as this one may cover files */
            rc = is_merged;
        else if (is_merged == 1 && names[i + 1] < header.next_index)
            rc = delete_covered(db, names[i], header.next_index, err);
    }
    es_buffer_release(&numbers);
    if (rc == 0)
        rc = delete_marker(db);
    return rc < 0 ? es_fail(err, rc, "%s/log: deleting segments that were merged", db->path) : 0;
}

/* ---- choosing ---- */

/* The sealed segments. The newest one is never merged, because readers, backups and other nodes have only just left it. */
struct plan {
    struct fmt_segment *headers; /* owned; as stored */
    uint64_t *sizes;             /* owned; uncompressed. 0: the segment must be left alone */
    size_t count;
    uint64_t size_max;
};

static uint64_t examine(const esdb *db, uint64_t name, struct fmt_segment *header) {
    struct stat st;
    if (es_scrub_header(db, name, header, NULL) < 0 || es_segment_stat(db, name, ES_NAME_LOG, &st) < 0 ||
        (db->settings.replicated && es_heal_is_unfinished(db, name)))
        return 0;
    if (header->rewritten_us == 0 && st.st_size >= FULL_SIZE_MIN)
        return 0;
    return GROWTH_MAX + (fmt_is_compressed(header) ? header->content_size : (uint64_t)st.st_size);
}

/* Call plan_release in any case. */
static int plan_init(struct plan *p, const esdb *db, uint64_t active, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    *p = (struct plan){.size_max = es_memory_is_short() ? SHORT_SIZE_MAX : MERGED_SIZE_MAX};
    if (p->size_max > db->settings.user.segment_size)
        p->size_max = db->settings.user.segment_size;
    int rc = es_segment_list_until(db, active - 1, &names, &count, err);
    if (rc < 0)
        return rc;
    p->headers = calloc(count + 1, sizeof *p->headers);
    p->sizes = calloc(count + 1, sizeof *p->sizes);
    for (; p->headers && p->sizes && p->count < count; p->count++)
        p->sizes[p->count] = examine(db, names[p->count], &p->headers[p->count]);
    free(names);
    return p->count == count ? 0 : es_fail(err, -ENOMEM, "%s", db->path);
}

static void plan_release(struct plan *p) {
    free(p->headers);
    free(p->sizes);
}

/* Returns how many segments from `first` on should be merged, at most `most`; 1: none. */
static size_t group_size(const struct plan *p, size_t first, size_t most) {
    uint64_t total = 0, largest = 0;
    size_t best = 1;
    for (size_t n = 1; n <= most && first + n < p->count; n++) {
        const uint64_t size = p->sizes[first + n - 1];
        const uint64_t positions = p->headers[first + n].first_position - p->headers[first].first_position;
        total += size;
        if (size == 0 || p->sizes[first + n] == 0 || total > p->size_max || positions > FMT_MERGED_POSITIONS_MAX)
            break;
        if (size > largest)
            largest = size;
        if (n >= GROUP_MIN && (largest <= CHEAP_SIZE || largest <= total - largest))
            best = n;
    }
    return best;
}

/* ---- one merge ---- */

struct merge {
    esdb *db;
    struct es_horizon visible;
    size_t seams;                      /* made by this compaction */
    const struct fmt_segment *headers; /* of the group, and then of the next segment */
    size_t count;
    size_t fitting; /* after ESDB_ECONFLICT: so many of them can be merged */
};

/* Returns the first header, with a rewritten_us that is greater than those of all segments in the group. */
static struct fmt_segment merged_header(const struct merge *m) {
    struct fmt_segment header = m->headers[0];
    for (size_t i = 0; i < m->count; i++)
        if (header.rewritten_us <= m->headers[i].rewritten_us)
            header.rewritten_us = m->headers[i].rewritten_us + 1;
    return header;
}

static int add_segment(const struct merge *m, struct es_splice *s, size_t i, struct esdb_error *err) {
    const uint64_t name = m->headers[i].first_index;
    const struct fmt_segment *next = &m->headers[i + 1];
    struct stat st;
    int fd = -1, rc = es_segment_open_file(m->db, name, O_RDONLY, &fd, &st, err);
    if (rc == 0)
        rc = es_splice_add(s, fd);
    es_close(&fd);
    if (rc < 0)
        return es_fail_segment(err, rc, m->db, name, 0, "%s", s->fault ? s->fault : "reading it");
    if (s->at.index != next->first_index || s->at.prev_checksum != next->prev_checksum ||
        s->at.position != next->first_position)
        return es_fail_segment(err, ESDB_ECORRUPT, m->db, name, 0, "the segment after it does not continue it");
    return 0;
}

static int splice_group(struct merge *m, int fd, struct esdb_error *err) {
    const struct fmt_segment header = merged_header(m);
    struct es_splice s;
    int rc = 0;
    es_splice_init(&s, fd, &header, &m->headers[m->count]);
    for (size_t i = 0; rc == 0 && i < m->count; i++) {
        m->fitting = i;
        rc = add_segment(m, &s, i, err);
    }
    if (rc == 0)
        rc = es_splice_finish(&s);
    es_splice_release(&s);
    return rc;
}

static int keep_all(struct es_compaction *c, const struct fmt_event *e, uint64_t clock_us) {
    (void)c, (void)e, (void)clock_us;
    return ES_KEEP;
}

/* The merged segment is compressed like the newest compressed one of the group, if there is one. */
static int write_merged(const struct merge *m, int fd, struct esdb_error *err) {
    struct esdb_compaction counts = {0};
    struct esdb_codec codec;
    struct es_compaction c = {.db = m->db, .visible = m->visible, .form = ES_PLAIN, .fate = keep_all, .out = &counts};
    for (size_t i = 0; i < m->count; i++) {
        if (!fmt_is_compressed(&m->headers[i]))
            continue;
        codec = es_codec_of(&m->headers[i]);
        c.codec = &codec;
        c.form = ES_COMPRESSED;
    }
    return es_rewrite_segment_from(&c, fd, m->headers[0].first_index, m->headers[m->count].first_index, err);
}

static int install(struct merge *m, int fd, struct esdb_error *err) {
    int rc = es_settings_add_features(m->db, ES_OPTION_UPGRADED, ES_FEATURE_MERGED, err);
    if (rc == 0)
        rc = es_seams_announce(m->db, m->headers, m->count, m->seams);
    if (rc == 0)
        rc = write_merged(m, fd, err);
    es_follow_merges(m->db, UINT64_MAX); /* the rename may have happened in spite of an error */
    if (rc == 0)
        rc = delete_covered(m->db, m->headers[0].first_index, m->headers[m->count].first_index, err);
    if (rc < 0)
        return rc;
    m->seams += m->count - 1;
    return delete_marker(m->db);
}

/* Merges the group that begins with that segment, if there is one. Sets m->count to the number of segments that it has dealt with. */
static int merge_from(struct merge *m, const struct plan *p, size_t first, struct esdb_error *err) {
    m->headers = p->headers + first;
    for (m->count = group_size(p, first, SIZE_MAX); m->count > 1; m->count = group_size(p, first, m->fitting)) {
        struct esdb_error why = {0};
        int fd = es_memory_file("merged");
        int rc = fd < 0 ? fd : splice_group(m, fd, &why);
        if (rc == 0)
            rc = install(m, fd, &why);
        es_close(&fd);
        if (rc != ESDB_ECONFLICT)
            return rc < 0 ? es_pass_on(err, es_fail(&why, rc, "%s/log", m->db->path), &why) : 0;
    }
    return 0;
}

/* ---- all merges ---- */

static int merge_round(struct merge *m, struct esdb_error *err) {
    struct plan p;
    int rc = plan_init(&p, m->db, m->visible.segment, err);
    for (size_t first = 0; rc == 0 && first < p.count; first += m->count)
        rc = merge_from(m, &p, first, err);
    plan_release(&p);
    return rc;
}

int es_merge_segments(const struct es_compaction *c, struct esdb_error *err) {
    struct merge m = {.db = c->db, .visible = c->visible};
    struct esdb_error why = {0};
    size_t seams_before;
    int rc;
    assert(c->db->holds_compaction && c->db->borrowers == 1);
    do { /* merged segments may be small enough for another round, and the next run should find nothing to do */
        seams_before = m.seams;
        rc = merge_round(&m, &why);
    } while (rc == 0 && m.seams > seams_before);
    if (rc != -ENOSPC && rc != -EDQUOT && rc != -ENOMEM && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_UNNAMED, "small segments were not merged: %s", why.text);
    return 0;
}
