#include "libcore/backup/restore_archives.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/backup/backup_gaps.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/retention/replay_truncations.h"
#include "libcore/stream/origin.h"
#include "libcore/subscription/system_events.h"

static int report_loss(struct es_restored_archives *x, const char *reason) {
    struct esdb_finding f = {.kind = ESDB_FINDING_DAMAGE};
    x->lost++;
    if (!x->losses) {
        es_notice("%s", reason);
        return 0;
    }
    snprintf(f.text, sizeof f.text, "%.*s", (int)sizeof f.text - 1, reason);
    return x->losses->finding ? x->losses->finding(x->losses->context, &f) : 0;
}

/* An archive of the source. */
struct source {
    struct es_restored_archives *x;
    esdb_archive *folder; /* of the new store */
    const char *key;
    int fd;
    bool is_stale; /* it needs an erasure, so it cannot be omitted */
    struct es_archive_manifest m;
    uint64_t before;         /* the version after its last event that precedes the stop; 0: none does */
    struct esdb_event later; /* the numbers of its first event that does not; version UINT64_MAX: all do */
    struct es_archive_draft draft;
};

static int copy_whole(const struct source *s, struct esdb_error *err) {
    struct stat st;
    int rc = es_fstat(s->fd, &st);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->key);
    rc = s->is_stale ? 0 : es_omitted_add_if_identical(&s->x->omitted, s->key, s->fd, (uint64_t)st.st_size, err);
    if (rc != 0)
        return MIN(rc, 0);
    s->x->taken++;
    return es_archive_put(s->folder, s->key, s->fd, (uint64_t)st.st_size, err);
}

/* ---- when the store ends earlier than its source ---- */

static int note_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct source *s = context;
    (void)line, (void)err;
    if (e->position < s->x->stop && (s->x->stop == UINT64_MAX || e->epoch_us <= s->x->until_us))
        s->before = e->version + 1;
    else if (e->version < s->later.version)
        s->later = (struct esdb_event){.version = e->version, .position = e->position, .epoch_us = e->epoch_us};
    return 0;
}

static int add_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct source *s = context;
    (void)line;
    return e->version < s->before ? es_draft_add(&s->draft, e, s->m.salt, err) : 0;
}

static int copy_beginning(struct source *s, struct esdb_error *err) {
    esdb *db = s->x->to;
    struct es_archive_manifest *m = &s->draft.manifest;
    int rc = es_draft_begin(&s->draft, s->folder, ES_ARCHIVE_STREAM(&s->m), err);
    if (rc == 0 && es_buffer_add_text(&m->erased, es_buffer_text(&s->m.erased)) < 0)
        rc = es_fail(err, -ENOMEM, "%s", s->key);
    es_archive_manifest_release(&s->m);
    if (rc == 0)
        rc = es_archive_load_file(&s->folder->unpacker, s->fd, s->key, add_event, s, &s->m, err);
    if (rc == 0) {
        m->history = es_archive_history_at(db, m->last_position);
        m->is_lz4 = s->m.is_lz4;
        rc = es_draft_save(&s->draft, s->folder, NULL, err);
    }
    s->x->taken++;
    es_draft_release(&s->draft);
    return rc;
}

/* An archive of another history is as good as the source's own if the stop comes before the histories part. */
static int decide_owner_until_stop(const struct source *s, enum es_archive_owner *owner, struct esdb_error *err) {
    struct es_archive_fork fork;
    int rc = es_archive_decide_owner(s->x->from, &s->m, owner, err);
    if (rc < 0 || *owner != ES_ARCHIVE_OF_OTHER_HISTORY || s->later.version == UINT64_MAX)
        return rc;
    rc = es_archive_fork_find(s->x->from, &s->m, &fork, err);
    if (rc < 0)
        return rc;
    fork.reused_from = UINT64_MAX; /* the new store will not know what the source has done after the fork */
    rc = es_archive_fork_shares(s->x->from, &fork, &s->later, err);
    if (rc == 1)
        *owner = ES_ARCHIVE_OWN;
    return MIN(rc, 0);
}

/* An archive that was written after the stop belongs to the store only for earlier events that compaction has taken
 * from the log. */
static int copy_until_stop(struct source *s, struct esdb_error *err) {
    enum es_archive_owner owner;
    int rc = decide_owner_until_stop(s, &owner, err);
    if (rc < 0)
        return rc;
    if (owner == ES_ARCHIVE_OF_OTHER_STORE) /* no erasure would reach it */
        return 0;
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY && s->before > 0)
        return copy_whole(s, err);
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        return es_buffer_printf(&s->x->abandoned, "%s\n", s->key) < 0 ? es_fail(err, -ENOMEM, "%s", s->key) : 0;
    const struct es_stream_length length = {fmt_checksum(s->m.stream, s->m.stream_len), s->before, s->later.version};
    uint64_t intact = 0;
    if (es_buffer_add(s->x->lengths, &length, sizeof length) < 0)
        return es_fail(err, -ENOMEM, "%s", s->key);
    rc = s->before > 0 ? es_intact_from(s->x->from, s->x->to, ES_ARCHIVE_STREAM(&s->m), &intact, err) : 0;
    s->before = MIN(s->before, intact);
    if (rc < 0 || s->before <= s->m.from)
        return rc;
    return s->before <= s->m.to ? copy_beginning(s, err) : copy_whole(s, err);
}

/* ---- copying ---- */

static int take_one(struct es_restored_archives *x, esdb_archive *from, esdb_archive *to, const char *key,
                    struct esdb_error *err) {
    struct source s = {.x = x, .folder = to, .key = key, .fd = -1, .later.version = UINT64_MAX};
    struct esdb_error why = {0};
    int rc = es_archive_get(from, key, &s.fd, &why);
    if (rc == 0)
        rc = es_archive_load_file(&to->unpacker, s.fd, key, note_event, &s, &s.m, &why);
    if (rc == 0) {
        rc = x->stop == UINT64_MAX ? copy_whole(&s, err) : copy_until_stop(&s, err);
        if (rc == 0 && s.before > 0 && es_archive_check_history(x->from, key, &s.m, &why) < 0)
            rc = report_loss(x, why.text);
    } else if (rc == ESDB_EUSAGE) { /* the helper is not installed, which must not prevent a restore */
        es_warn(ES_WARN_MISSING_ARCHIVES, "%s was restored without a check: %s", key, why.text);
        rc = copy_whole(&s, err);
    } else {
        rc = report_loss(x, why.text);
    }
    es_archive_manifest_release(&s.m);
    es_close(&s.fd);
    return rc;
}

int es_restore_archives(struct es_restored_archives *x, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_archive_entry e;
    struct esdb_error why = {0};
    esdb_archive *from = NULL, *to = NULL;
    size_t listed = 0;
    int rc = esdb_archive_open(x->to, NULL, ESDB_APPEND, &to, err);
    if (rc < 0)
        return rc;
    if (esdb_archive_open(x->from, NULL, ESDB_READ, &from, &why) < 0 || es_key_list_of(from, &list, &why) < 0)
        rc = report_loss(x, why.text);
    if (rc == 0 && x->manifest->with_archive) /* even without archives, lost directories are relocated to it */
        rc = es_archive_make(to, err);
    for (struct esdb_text keys = es_buffer_text(&list); rc == 0 && es_key_list_next(&keys, &e);) {
        listed += es_manifest_find_archive(x->manifest, e.key) != NULL;
        rc = take_one(x, from, to, e.key, err);
    }
    if (rc == 0 && listed < es_manifest_archive_count(x->manifest))
        rc = report_loss(x, "archives that the backup's manifest lists are missing");
    esdb_archive_close(from);
    esdb_archive_close(to);
    es_buffer_release(&list);
    return rc;
}

/* ---- skipped versions ---- */

static int take_if_skipped(struct es_restored_archives *x, esdb_archive *from, esdb_archive *to,
                           const struct es_archive_entry *e, struct esdb_error *err) {
    struct source s = {.x = x, .folder = to, .key = e->key, .fd = -1};
    const struct es_version_range versions = {e->from, e->to};
    struct es_archive_fork fork;
    struct es_coverage skipped = {0};
    int rc = es_archive_get(from, e->key, &s.fd, err);
    if (rc == 0)
        rc = es_archive_load_file(&to->unpacker, s.fd, e->key, NULL, NULL, &s.m, err);
    if (rc == 0)
        rc = es_archive_fork_find(x->from, &s.m, &fork, err);
    if (rc == 0)
        rc = es_archive_fork_cover(x->to, &fork, ES_ARCHIVE_STREAM(e), versions, &skipped, err);
    if (rc == 0 && skipped.ranges.len > 0)
        rc = copy_whole(&s, err);
    es_coverage_release(&skipped);
    es_archive_manifest_release(&s.m);
    es_close(&s.fd);
    return rc;
}

int es_restore_abandoned_archives(struct es_restored_archives *x, struct esdb_error *err) {
    struct es_archive_entry e;
    esdb_archive *from = NULL, *to = NULL;
    if (x->abandoned.len == 0)
        return 0;
    int rc = esdb_archive_open(x->to, NULL, ESDB_APPEND, &to, err);
    if (rc == 0)
        rc = esdb_archive_open(x->from, NULL, ESDB_READ, &from, err);
    for (struct esdb_text keys = es_buffer_text(&x->abandoned); rc == 0 && es_key_list_next(&keys, &e);)
        rc = take_if_skipped(x, from, to, &e, err);
    esdb_archive_close(from);
    esdb_archive_close(to);
    return rc;
}

/* ---- outside locations ---- */

static int copy_note(const struct es_restored_archives *x, uint64_t position, struct esdb_error *err) {
    const struct esdb_text stream = FMT_TEXT(FMT_ARCHIVES_STREAM);
    struct es_buffer data = {0};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.from_position = q.to_position = position;
    int rc = es_newest_event(x->from, stream, &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    es_buffer_add(&data, e.data.at, e.data.len - 1); /* without the brace */
    rc = es_append_record(x->to, stream, e.event_type, &data, 0, err);
    esdb_cursor_close(c);
    return rc;
}

struct place_search {
    const struct es_restored_archives *x;
    uint64_t last_record; /* the position of the last one that may have sent wanted events outside */
};

static int note_if_outside(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct place_search *s = context;
    uint64_t intact = 0;
    if (!r->archived || (r->own_from <= r->first_version && r->own_before > r->last_version))
        return 0;
    int rc = es_intact_from(s->x->from, s->x->to, r->stream, &intact, err);
    if (r->first_version < intact)
        s->last_record = r->position;
    return rc;
}

static int find_last_outside(struct place_search *s, struct esdb_error *err) {
    struct es_stream_filter all;
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.to_position = s->x->stop - 1;
    int rc = es_stream_filter_init(&all, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(s->x->from, &all, &q, s->x->stop, UINT64_MAX, note_if_outside, s, err);
    es_stream_filter_release(&all);
    return rc;
}

int es_restore_archive_places(struct es_restored_archives *x, struct esdb_error *err) {
    struct es_archive_notes later, known = {0};
    struct place_search s = {.x = x};
    int rc = es_archive_notes_load(x->from, &later, err);
    if (rc == 0)
        rc = es_archive_notes_load(x->to, &known, err);
    if (rc == 0 && later.places.len > 0 && x->stop > 0)
        rc = find_last_outside(&s, err);
    x->has_outside = s.last_record > 0;
    for (ES_EACH(es_archive_place, p, later.places))
        if (rc == 0 && p->since < s.last_record && !es_archive_place_find(&known, p->where))
            rc = copy_note(x, p->position, err);
    es_archive_notes_release(&later);
    es_archive_notes_release(&known);
    return rc;
}

/* ---- afterwards ---- */

/* Whether an omitted archive needs an erasure is known only after all of them were recorded. */
static int copy_stale(struct es_restored_archives *x, struct esdb_error *err) {
    struct es_archive_entry e;
    esdb_archive *from = NULL, *to = NULL;
    int rc = es_omitted_find_stale(&x->omitted, err);
    if (rc < 0 || x->omitted.stale.len == 0)
        return rc;
    rc = esdb_archive_open(x->to, NULL, ESDB_APPEND, &to, err);
    if (rc == 0)
        rc = esdb_archive_open(x->from, NULL, ESDB_READ, &from, err);
    for (struct esdb_text keys = es_buffer_text(&x->omitted.stale); rc == 0 && es_key_list_next(&keys, &e);) {
        struct source s = {.x = x, .folder = to, .key = e.key, .fd = -1, .is_stale = true};
        rc = es_archive_get(from, e.key, &s.fd, err);
        if (rc == 0)
            rc = copy_whole(&s, err);
        es_close(&s.fd);
    }
    esdb_archive_close(from);
    esdb_archive_close(to);
    return rc;
}

/* A backup keeps its copy of a lost archive, which may be older than an erasure. */
static int apply_erasures(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_archive *own;
    uint64_t deleted;
    int rc = esdb_archive_open(db, NULL, ESDB_APPEND, &own, err);
    if (rc < 0)
        return rc;
    rc = esdb_archive_forget(own, &deleted, &why);
    esdb_archive_close(own);
    if (rc != ESDB_EHISTORY && rc != ESDB_EUSAGE && rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_INCOMPLETE_ERASURE, "erased events may remain in archives: %s", why.text);
    return 0;
}

/* Audits the keys in the new store's own folder. The omitted archives count as if they were there. */
static int audit_restored(const struct es_restored_archives *x, struct es_archive_audit *out, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_audit_request request = {.depth = ES_AUDIT_KEYS};
    if (x->omitted.keys.len == 0)
        return es_archive_audit(x->to, &request, out, err);
    *out = (struct es_archive_audit){0};
    int rc = es_key_list_of_store(x->to, &list, err);
    if (rc == 0 && es_buffer_add_text(&list, es_buffer_text(&x->omitted.keys)) < 0)
        rc = es_fail(err, -ENOMEM, "archives");
    if (rc == 0)
        rc = esdb_end_position(x->to, &request.copied_end, err);
    const struct esdb_text keys = es_buffer_text(&list);
    request.copied = &keys;
    if (rc == 0)
        rc = es_archive_audit(x->to, &request, out, err);
    es_buffer_release(&list);
    return rc;
}

/* Gives up what `absent` has of the versions from .. to. */
static int give_up(struct es_restored_archives *x, const struct es_archive_entry *absent, uint64_t from, uint64_t to,
                   bool is_news, struct esdb_error *err) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(absent);
    struct es_archive_deletion d = {.stream = es_origin_name(x->to->settings.user.store_id, stream),
                                    .from = MAX(from, absent->from),
                                    .to = MIN(to, absent->to)};
    struct es_stream_tombstones now;
    if (d.from > d.to)
        return 0;
    int rc = es_tombstones_of(x->to, stream, UINT64_MAX, &now, err);
    while (rc == 0 && d.from <= d.to &&
           es_tombstones_in_ranges(now.erased, d.from)) /* no archive is expected to have it */
        d.from++;
    if (rc != 0 || d.from > d.to)
        return rc;
    if (is_news && d.to >= now.deleted_before) {
        es_notice("%.*s: lacks versions %" PRIu64 "..%" PRIu64 ", whose archive was deleted or given up later",
                  (int)stream.len, stream.at, MAX(d.from, now.deleted_before), d.to);
        x->lost++;
    }
    return es_archive_append_deletion(x->to, &d, err);
}

static int give_up_like_source(struct es_restored_archives *x, const struct es_archive_rules *source,
                               const struct es_audit_finding *f, struct esdb_error *err) {
    struct es_stream_tombstones later;
    struct es_archive_entry absent;
    size_t count;
    int rc = es_archive_entry_parse(f->key, &absent, err);
    const struct esdb_text stream = ES_ARCHIVE_STREAM(&absent);
    if (rc == 0)
        rc = es_tombstones_of(x->from, stream, UINT64_MAX, &later, err);
    if (rc != 0)
        return rc;
    const uint64_t unwanted_before = later.closed ? UINT64_MAX : later.archived_from;
    if (f->kind == ES_AUDIT_MISSING && unwanted_before > absent.from) {
        rc = give_up(x, &absent, 0, unwanted_before - 1, true, err);
        absent.from = unwanted_before;
    }
    const uint64_t name = es_origin_name(x->to->settings.user.store_id, stream);
    for (const struct es_archive_deletion *d = es_archive_deletions_of(&source->notes.deletions, name, &count);
         rc == 0 && count-- > 0; d++)
        rc = give_up(x, &absent, d->from, d->to, true, err);
    /* The erasures that were not repeated. They were named as such. A link notes its erased copies only when its archives
     * leave them out, so those are in no location. */
    for (const struct es_version_range *r = es_tombstones_ranges(source->tombstones, stream, &count); count-- > 0; r++)
        if (rc == 0 && (f->kind == ES_AUDIT_MISSING || fmt_is_link_stream(stream)))
            rc = give_up(x, &absent, r->from, r->to, false, err);
    return rc;
}

/* The new store would take for damage the absence of archives that its source has dropped on purpose since. */
static int give_up_dropped(struct es_restored_archives *x, struct esdb_error *err) {
    struct es_archive_rules source = {0};
    struct es_archive_audit audit;
    int rc = audit_restored(x, &audit, err);
    if (rc == 0 && audit.finding_count > 0)
        rc = es_archive_rules_load(x->from, &source, err);
    for (size_t i = 0; rc == 0 && i < audit.finding_count; i++)
        if (audit.findings[i].kind == ES_AUDIT_MISSING || audit.findings[i].kind == ES_AUDIT_UNSEEN)
            rc = give_up_like_source(x, &source, &audit.findings[i], err);
    es_archive_rules_release(&source);
    es_archive_audit_release(&audit);
    return rc;
}

static int report_missing(struct es_restored_archives *x) {
    struct es_archive_audit audit;
    struct esdb_error why = {0};
    int rc = 0;
    if (audit_restored(x, &audit, &why) < 0) {
        es_warn(ES_WARN_MISSING_ARCHIVES, "not checked: whether archives are missing: %s", why.text);
    } else if (audit.counts[ES_AUDIT_MISSING] > 0 && es_backup_kind_of(x->from) == ES_BACKUP_WITHOUT_ARCHIVES) {
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "%s: lacks the store's archives, because an earlier version made it; copy the directory "
                "archive into the new store",
                x->from->path);
    } else {
        for (size_t i = 0; rc == 0 && i < audit.finding_count; i++)
            if (audit.findings[i].kind == ES_AUDIT_MISSING)
                rc = report_loss(x, audit.findings[i].text);
    }
    es_archive_audit_release(&audit);
    return rc;
}

static int record_directory(struct es_restored_archives *x, struct esdb_error *err) {
    const int rc = es_omitted_record(&x->omitted, err);
    if (rc == 0)
        es_notice("--archive: no archive was left out, because %s has no usable copy of one that the backup has",
                  x->omitted.directory->where);
    return MIN(rc, 0);
}

static int report_gaps_of_backup(struct es_restored_archives *x, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_backup_check_gaps(x->from, x->to, &why);
    return rc == ESDB_EINCOMPLETE ? report_loss(x, why.text) : es_pass_on(err, rc, &why);
}

int es_restore_settle_archives(struct es_restored_archives *x, struct esdb_error *err) {
    int rc = copy_stale(x, err);
    if (rc == 0 && x->taken > 0)
        rc = apply_erasures(x->to, err);
    if (rc == 0 && x->stop != UINT64_MAX)
        rc = give_up_dropped(x, err);
    if (rc == 0 && x->manifest->with_archive)
        rc = report_gaps_of_backup(x, err);
    if (rc == 0)
        rc = report_missing(x);
    /* This comes last, because an audit cannot tell what is missing once a place that it has not checked is on record. */
    return rc == 0 && x->omitted.directory ? record_directory(x, err) : rc;
}
