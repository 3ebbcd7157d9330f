#include "libcore/backup/restore_omitted.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/archive_destination.h"
#include "libcore/archive/archive_erasure_records.h"
#include "libcore/archive/archive_links.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

#define COMPARED_SIZE (32u << 10) /* of each read; two such buffers are on the stack */

/* ---- the directory ---- */

/* `whose` is for the message. */
static int check_outside(const char *place, const char *other, const char *whose, struct esdb_error *err) {
    char *top = es_archive_canonical(other);
    if (!top)
        return es_fail(err, -ENOMEM, "%s", other);
    const size_t len = strlen(top);
    const bool is_inside = strncmp(place, top, len) == 0 && (place[len] == '/' || place[len] == '\0');
    free(top);
    if (is_inside)
        return es_fail(err, ESDB_EUSAGE, "--archive: %s is inside %s; copy the archives to a directory of their own",
                       place, whose);
    return 0;
}

static int check_exists(const char *place, struct esdb_error *err) {
    int fd = es_open_directory(place);
    if (fd == -ENOENT)
        return es_fail(err, ESDB_ENOTFOUND, "%s: no such archive directory; mount its disk, or copy the archives there",
                       place);
    if (fd < 0)
        return es_fail(err, fd, "%s", place);
    es_close(&fd);
    return 0;
}

int es_omitted_check_directory(const char *directory, const char *backup, const char *target, struct esdb_error *err) {
    if (!directory[0] || fmt_begins(directory, "exec:") || strstr(directory, "://"))
        return es_fail(err, ESDB_EUSAGE, "--archive: '%s' is not the path of a directory", directory);
    char *place = es_archive_canonical(directory);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", directory);
    int rc = check_outside(place, backup, "the backup", err);
    if (rc == 0)
        rc = check_outside(place, target, "the new store", err);
    if (rc == 0)
        rc = check_exists(place, err);
    free(place);
    return rc;
}

int es_omitted_open(struct es_omitted_archives *o, esdb *db, const char *directory, struct esdb_error *err) {
    char *place = es_archive_canonical(directory);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", directory);
    int rc = es_archive_check_directory(db, place, err);
    if (rc == 0)
        rc = esdb_archive_open(db, place, ESDB_READ, &o->directory, err);
    free(place);
    return rc;
}

void es_omitted_release(struct es_omitted_archives *o) {
    esdb_archive_close(o->directory);
    es_buffer_release(&o->keys);
    es_buffer_release(&o->stale);
}

/* ---- identical files ---- */

/* False if either cannot be read. */
static bool has_same_bytes(int fd, uint64_t size, int other) {
    char ours[COMPARED_SIZE], theirs[COMPARED_SIZE];
    struct stat st;
    if (es_fstat(other, &st) < 0 || (uint64_t)st.st_size != size)
        return false;
    for (uint64_t at = 0; at < size; at += COMPARED_SIZE) {
        const size_t len = (size_t)MIN(size - at, COMPARED_SIZE);
        if (es_pread(fd, ours, len, at) != (ssize_t)len || es_pread(other, theirs, len, at) != (ssize_t)len ||
            memcmp(ours, theirs, len) != 0)
            return false;
    }
    return true;
}

int es_omitted_add_if_identical(struct es_omitted_archives *o, const char *key, int fd, uint64_t size,
                                struct esdb_error *err) {
    int other;
    if (!o->directory || es_archive_get(o->directory, key, &other, NULL) < 0)
        return 0;
    const bool is_identical = has_same_bytes(fd, size, other);
    es_close(&other);
    if (!is_identical)
        return 0;
    return es_buffer_printf(&o->keys, "%s\n", key) < 0 ? es_fail(err, -ENOMEM, "%s", key) : 1;
}

/* ---- erasures ---- */

struct erasures {
    esdb *db;
    struct es_tombstones *tombstones;
    struct es_buffer ids; /* struct es_hashed_id: what unfinished erasures are still searching for */
};

static int fail_if_erased(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    const struct erasures *x = context;
    const struct es_hashed_id *ids = (const void *)x->ids.at;
    bool is_spared;
    (void)line, (void)err;
    if (es_tombstones_erased(x->tombstones, e->stream_id, e->version) || es_archived_copy_is_stale(x->tombstones, e))
        return ESDB_ECONFLICT;
    if (x->ids.len > 0 && es_hashed_id_find(x->db, ids, x->ids.len / sizeof *ids, e, &is_spared))
        return ESDB_ECONFLICT;
    return 0;
}

/* True if in doubt. A key does not tell, since an archive keeps it when it loses an event in its middle. */
static bool needs_erasure(struct erasures *x, esdb_archive *directory, const struct es_archive_entry *e) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(e);
    struct es_archive_manifest m;
    struct esdb_error why = {0};
    if (es_archive_is_closed(x->tombstones, stream))
        return true;
    const bool may_have_stale_copies = fmt_is_link_stream(stream) && es_tombstones_have_erasures(x->tombstones);
    if (x->ids.len == 0 && !may_have_stale_copies && !es_tombstones_any_erased(x->tombstones, stream, e->from, e->to))
        return false;
    const int rc = es_archive_load(directory, e->key, fail_if_erased, x, &m, &why);
    es_archive_manifest_release(&m);
    return rc != 0;
}

int es_omitted_find_stale(struct es_omitted_archives *o, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_buffer current = {0};
    struct es_archive_entry e;
    if (o->keys.len == 0)
        return 0;
    struct erasures x = {.db = o->directory->db};
    int rc = es_erasure_records_load(x.db, &records, err);
    if (rc == 0)
        rc = es_erasure_records_ids(&records, &x.ids, err);
    if (rc == 0)
        rc = es_link_open_tombstones(x.db, &x.tombstones, err);
    for (struct esdb_text keys = es_buffer_text(&o->keys); rc == 0 && es_key_list_next(&keys, &e);)
        if (es_buffer_printf(needs_erasure(&x, o->directory, &e) ? &o->stale : &current, "%s\n", e.key) < 0)
            rc = es_fail(err, -ENOMEM, "%s", e.key);
    es_buffer_release(&o->keys);
    o->keys = current;
    es_tombstones_close(x.tombstones);
    es_buffer_release(&x.ids);
    es_erasure_records_release(&records);
    return rc;
}

/* ---- recording the directory ---- */

struct arrival {
    struct es_archive_rules rules;
    const struct es_archive_place *recorded; /* the directory; NULL: the store does not know it */
    struct es_evidence found;                /* what the directory has */
    bool is_news;                            /* nobody would look for some of that there */
    bool is_from_store;                      /* some of that was not in any outside location */
    const struct es_archive_place *from;     /* the oldest location in which the rest may have been */
};

static bool is_expected(const struct arrival *a, const struct es_archive_gap *gap) {
    return a->recorded && es_archive_gap_may_be_in(gap, a->recorded);
}

static int want_if_unexpected(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct arrival *a = context;
    (void)err;
    if (!is_expected(a, gap))
        es_evidence_want(&a->found, a->rules.db, &gap->versions);
    return 0;
}

static int note_origin(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct arrival *a = context;
    const struct es_archive_entry *e = &gap->versions;
    const uint64_t stream = es_origin_name(a->rules.db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    bool was_outside = false;
    (void)err;
    if (is_expected(a, gap) || !es_coverage_overlaps(&a->found.verified, stream, e->from, e->to))
        return 0;
    for (ES_EACH(es_archive_place, p, a->rules.notes.places)) {
        if (!es_archive_gap_may_be_in(gap, p))
            continue;
        was_outside = true;
        if (!a->from || p->since < a->from->since)
            a->from = p;
    }
    a->is_news = true;
    a->is_from_store |= !was_outside;
    return 0;
}

/* The directory may also have archives that the backup lacks, and the whole of those that were cut. */
static int examine_directory(const struct es_omitted_archives *o, struct arrival *a, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    int rc = es_coverage_add(&a->found.verified, a->rules.db, es_buffer_text(&o->keys), err);
    if (rc == 0)
        rc = es_coverage_add(&a->found.verified, a->rules.db, es_buffer_text(&o->stale), err);
    if (rc == 0)
        rc = es_coverage_each_gap(&a->found.verified, &a->rules, UINT64_MAX, want_if_unexpected, a, err);
    if (rc == 0)
        rc = es_evidence_gather(&a->found, o->directory, NULL, err);
    a->is_news = !a->recorded && a->found.verified.ranges.len > 0;
    return rc == 0 ? es_coverage_each_gap(&nothing, &a->rules, UINT64_MAX, note_origin, a, err) : rc;
}

int es_omitted_record(struct es_omitted_archives *o, struct esdb_error *err) {
    esdb *db = o->directory->db;
    struct arrival a = {0};
    int rc = es_archive_rules_load(db, &a.rules, err);
    a.recorded = es_archive_place_find(&a.rules.notes, o->directory->where);
    if (rc == 0)
        rc = examine_directory(o, &a, err);
    if (rc == 0 && a.is_news)
        rc = es_archive_record_move(&a.rules, a.is_from_store ? NULL : a.from, o->directory, &a.found.verified, err);
    /* No erasure is known to have reached files of which the store knew nothing. */
    if (rc == 0 && (o->stale.len > 0 || (a.is_news && es_tombstones_have_erasures(a.rules.tombstones))))
        rc = es_archives_outdate(db, err);
    const bool is_used = a.found.verified.ranges.len > 0;
    if (rc == 0 && is_used) {
        es_known_place_remember(db, o->directory->where); /* so that its empty mount point is not taken for a loss */
        es_archive_warn_if_in_memory(o->directory);
    }
    es_evidence_release(&a.found);
    es_archive_rules_release(&a.rules);
    return rc < 0 ? rc : is_used;
}
