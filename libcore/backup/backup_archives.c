#include "libcore/backup/backup_archives.h"

#include <stdlib.h>

#include "libcore/backup/archive_tally.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/base/number.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

struct taking {
    struct es_backup_source *from;
    const struct es_archive_sink *sink;
    struct es_archive_tally tally;
    struct es_coverage absent; /* tally.absent */
    struct esdb_error *err;
};

static int add_to_manifest(struct taking *t, const struct es_backup_archive *a) {
    return es_buffer_add(&t->from->manifest.archives, a, sizeof *a) < 0 ? es_fail(t->err, -ENOMEM, "the manifest") : 0;
}

/* A lack of memory or descriptors says nothing about the archive, so the backup fails instead of going without it. */
static int leave_out(struct taking *t, const char *key, const struct esdb_error *why) {
    if (es_is_shortage(why->code))
        return es_pass_on(t->err, why->code, why);
    es_archive_tally_refuse(&t->tally, key, why->text);
    return 0;
}

/* Returns 1 and completes *a if the backup has the file now, or 0 if it was left out. */
static int copy_or_reuse(struct taking *t, esdb_archive *own, const char *key, int fd, struct es_backup_archive *a) {
    const struct es_archive_sink *sink = t->sink;
    const struct es_backup_archive *was = sink->was ? es_manifest_find_archive(sink->was, key) : NULL;
    struct esdb_error why = {0};
    uint64_t last_position;
    if (was && was->identity == a->identity) {
        a->digest = was->digest;
        const int kept = sink->keep(sink->context, key, was);
        if (kept != 0 && kept != ES_COPY_UNREADABLE)
            return kept;
    }
    if (es_archive_check_source(own, key, fd, &last_position, &why) < 0)
        return leave_out(t, key, &why);
    if (last_position > 0 && last_position >= t->tally.end) /* it was written after the backup began */
        return 0;
    int rc = es_file_digest(fd, a->size, &a->digest);
    if (rc == 0)
        rc = sink->put(sink->context, key, fd, a);
    return rc < 0 ? es_fail(t->err, rc, "%s", key) : 1;
}

static int take_file(struct taking *t, esdb_archive *own, const char *key, int fd) {
    struct stat st;
    int rc = es_fstat_with_times(fd, &st);
    if (rc < 0)
        return es_fail(t->err, rc, "%s", key);
    struct es_backup_archive a = {
        .key = fmt_checksum(key, strlen(key)), .size = (uint64_t)st.st_size, .identity = es_file_identity(key, &st)};
    rc = copy_or_reuse(t, own, key, fd, &a);
    if (rc != 1)
        return rc;
    es_archive_tally_take(&t->tally, key);
    return add_to_manifest(t, &a);
}

static int take_listed(struct taking *t, esdb_archive *own, struct esdb_text keys) {
    struct es_archive_entry e;
    int rc = 0;
    while (rc == 0 && es_key_list_next(&keys, &e)) {
        struct esdb_error why = {0};
        int fd = -1;
        const int opened = es_archive_get(own, e.key, &fd, &why);
        if (opened == 0)
            rc = take_file(t, own, e.key, fd);
        else if (opened == ESDB_ENOTFOUND)
            t->tally.is_overtaken = true;
        else
            rc = leave_out(t, e.key, &why);
        es_close(&fd);
    }
    return rc;
}

static int take_from_store(struct taking *t) {
    struct es_buffer keys = {0};
    esdb_archive *own = es_archive_tally_list(&t->tally, &keys);
    int rc = es_is_shortage(t->tally.listing_error) ? es_fail(t->err, t->tally.listing_error, "listing the archives")
                                                    : take_listed(t, own, es_buffer_text(&keys));
    esdb_archive_close(own);
    es_buffer_release(&keys);
    return rc;
}

static int keep_needed(struct taking *t) {
    const struct es_archive_sink *sink = t->sink;
    const struct es_buffer *listed = &t->from->manifest.archives;
    const size_t taken = es_manifest_archive_count(&t->from->manifest);
    struct es_archive_entry e;
    int rc = 0;
    es_archive_tally_search_outside(&t->tally, sink->earlier);
    if (taken > 0)
        qsort(listed->at, taken, sizeof(struct es_backup_archive), es_by_number);
    for (struct esdb_text keys = sink->earlier; rc == 0 && es_key_list_next(&keys, &e);) {
        const struct es_backup_archive *was = es_manifest_find_archive(sink->was, e.key);
        assert(was);
        const bool is_taken = taken > 0 && bsearch(was, listed->at, taken, sizeof *was, es_by_number);
        if (is_taken || !es_archive_tally_needs(&t->tally, e.key))
            continue;
        rc = sink->keep(sink->context, e.key, was);
        if (rc == ES_COPY_UNREADABLE)
            return es_fail(t->err, ESDB_EDENIED, "%s: the earlier backup has the only copy, which cannot be read",
                           e.key);
        if (rc == 1) {
            es_archive_tally_keep(&t->tally, e.key);
            rc = add_to_manifest(t, was);
        }
    }
    return rc;
}

static uint64_t stream_of(const struct es_backup_source *s, const struct es_archive_gap *gap) {
    return es_origin_name(s->db->settings.user.store_id, ES_ARCHIVE_STREAM(&gap->versions));
}

int es_backup_note_gap(struct es_backup_source *s, const struct es_archive_gap *gap, struct esdb_error *err) {
    const struct es_backup_gap noted = {stream_of(s, gap), gap->versions.from, gap->versions.to, gap->position};
    return es_buffer_add(&s->gaps, &noted, sizeof noted) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

/* The other gaps are archives outside the store, which this backup is not meant to have. */
static int note_if_absent(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct taking *t = context;
    if (!es_coverage_overlaps(&t->absent, stream_of(t->from, gap), gap->versions.from, gap->versions.to))
        return 0;
    return es_backup_note_gap(t->from, gap, err);
}

static int list_gaps(struct taking *t) {
    struct es_archive_rules rules;
    int rc = es_archive_rules_before(t->from->db, t->tally.end, &rules, t->err);
    if (rc == 0)
        rc = es_coverage_add(&t->absent, t->from->db, es_buffer_text(&t->tally.absent), t->err);
    if (rc == 0)
        rc = es_coverage_each_gap(&t->tally.have, &rules, t->tally.end, note_if_absent, t, t->err);
    es_coverage_release(&t->absent);
    es_archive_rules_release(&rules);
    return rc;
}

int es_backup_archives(struct es_backup_source *s, const struct es_archive_sink *sink, struct esdb_error *err) {
    struct taking t = {.from = s, .sink = sink, .tally = {.db = s->db, .end = s->end.position}, .err = err};
    const bool expects_all =
        es_backup_kind_of(s->db) != ES_BACKUP_WITHOUT_ARCHIVES; /* a backup can be backed up, too */
    if (expects_all || s->manifest.with_archive)
        s->manifest.archive_runs = sink->was ? sink->was->archive_runs + 1 : 1;
    if (s->manifest.with_archive)
        return es_backup_all_archives(s, sink, err);
    int rc = take_from_store(&t);
    if (rc == 0)
        rc = keep_needed(&t);
    if (rc == 0)
        rc = es_archive_tally_audit(&t.tally, err);
    if (rc == 0 && t.tally.is_overtaken)
        rc = es_fail(err, ESDB_EUNAVAILABLE, ES_ARCHIVES_CHANGED, s->db->path);
    s->flaw = expects_all && t.tally.lacking > 0 ? ES_LACKS_ARCHIVES : NULL;
    if (rc == 0 && s->flaw)
        rc = list_gaps(&t);
    if (rc == 0)
        es_archive_tally_warn(&t.tally);
    es_archive_tally_release(&t.tally);
    return rc;
}
