#include "libcore/backup/restore_archives.h"

#include <stdio.h>

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/replaced_truncations.h"
#include "libcore/stream/origin.h"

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
    struct es_archive_manifest m;
    uint64_t before; /* the version after its last event that precedes the stop; 0: none does */
    struct es_archive_draft draft;
};

static int copy_whole(const struct source *s, struct esdb_error *err) {
    struct stat st;
    int rc = es_fstat(s->fd, &st);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->key);
    s->x->taken++;
    return es_archive_put(s->folder, s->key, s->fd, (uint64_t)st.st_size, err);
}

/* ---- when the store ends earlier than its source ---- */

static int note_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct source *s = context;
    (void)line, (void)err;
    if (e->position < s->x->stop)
        s->before = e->version + 1;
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
    int rc = es_draft_begin(&s->draft, db, ES_ARCHIVE_STREAM(&s->m), err);
    if (rc == 0 && es_buffer_add_text(&m->erased, es_buffer_text(&s->m.erased)) < 0)
        rc = es_fail(err, -ENOMEM, "%s", s->key);
    es_archive_manifest_release(&s->m);
    if (rc == 0)
        rc = es_archive_load_file(s->fd, s->key, add_event, s, &s->m, err);
    if (rc == 0) {
        m->history = es_archive_history_at(db, m->last_position);
        rc = es_draft_save(&s->draft, s->folder, NULL, err);
    }
    s->x->taken++;
    es_draft_release(&s->draft);
    return rc;
}

static int count_event(void *count, const struct esdb_event *e) {
    (void)e;
    ++*(uint64_t *)count;
    return 0;
}

/* Returns whether the new log shows all versions of the archive that precede the stop. */
static bool is_in_log(const struct source *s) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(&s->m);
    struct esdb_query q = es_stream_query(&stream, 0);
    uint64_t count = 0;
    q.from_version = s->m.from;
    q.to_version = s->before - 1;
    return es_each_event(s->x->to, &q, count_event, &count, NULL) == 0 && count == s->before - s->m.from;
}

/* An archive that was written after the stop belongs to the store only for earlier events that compaction has taken
 * from the log. */
static int copy_until_stop(struct source *s, struct esdb_error *err) {
    const enum es_archive_owner owner = es_archive_owner_by(s->x->from, &s->m);
    if (owner == ES_ARCHIVE_OF_OTHER_STORE) /* no erasure would reach it */
        return 0;
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        return s->before > 0 ? copy_whole(s, err) : 0;
    const bool has_later = s->before <= s->m.to;
    if (has_later) {
        char key[FMT_ARCHIVE_KEY_ROOM];
        fmt_archive_key(ES_ARCHIVE_STREAM(&s->m), s->before > 0 ? s->before : s->m.from, s->m.to, key);
        if (es_buffer_printf(&s->x->later, "%s\n", key) < 0)
            return es_fail(err, -ENOMEM, "%s", key);
    }
    if (s->before == 0 || is_in_log(s))
        return 0;
    return has_later ? copy_beginning(s, err) : copy_whole(s, err);
}

/* ---- copying ---- */

static int take_one(struct es_restored_archives *x, esdb_archive *from, esdb_archive *to, const char *key,
                    struct esdb_error *err) {
    struct source s = {.x = x, .folder = to, .key = key, .fd = -1};
    struct esdb_error why = {0};
    int rc = es_archive_get(from, key, &s.fd, &why);
    if (rc == 0)
        rc = es_archive_load_file(s.fd, key, note_event, &s, &s.m, &why);
    if (rc == 0) {
        rc = x->stop == UINT64_MAX ? copy_whole(&s, err) : copy_until_stop(&s, err);
        if (rc == 0 && s.before > 0 && es_archive_check_history(x->from, key, &s.m, &why) < 0)
            rc = report_loss(x, why.text);
    } else if (rc == ESDB_EUSAGE) { /* the helper is not installed, which must not prevent a restore */
        es_notice("warning: %s was restored without a check: %s", key, why.text);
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

/* ---- afterwards ---- */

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
    es_notice("warning: erased events may remain in archives: %s", why.text);
    return 0;
}

static const struct es_audit_request own_keys = {.depth = ES_AUDIT_KEYS};

/* A summary of truncations can make the store expect versions from after the stop (FORMAT.md section 6). */
static int give_up_later(const struct es_restored_archives *x, struct esdb_error *err) {
    struct es_archive_audit audit;
    struct es_archive_entry e;
    int rc = es_archive_audit(x->to, &own_keys, &audit, err);
    for (struct esdb_text keys = es_buffer_text(&x->later); rc == 0 && es_key_list_next(&keys, &e);) {
        struct esdb_error why = {0};
        rc = es_archive_give_up(x->to, &audit, e.key, true, &why);
        rc = rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
    }
    es_archive_audit_release(&audit);
    return rc;
}

struct archived_part {
    struct es_stream_tombstones tombstones;
    struct es_removal removal;
};

static int add_if_truncated(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct archived_part *part = context;
    (void)line, (void)err;
    if (e->version >= part->tombstones.truncated_before)
        return 0;
    part->removal.last_version = e->version;
    part->removal.last_position = e->position;
    part->removal.last_epoch_us = e->epoch_us;
    part->removal.own_before = e->version + 1;
    return 0;
}

static int record_archived(esdb_archive *own, const struct es_archive_entry *e, struct esdb_error *err) {
    struct archived_part part = {
        .removal = {.stream = ES_ARCHIVE_STREAM(e), .first_version = e->from, .archived = 1, .own_from = e->from}};
    struct es_archive_manifest m;
    struct esdb_error why = {0};
    int rc = es_tombstones_of(own->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &part.tombstones, err);
    if (rc < 0)
        return rc;
    rc = es_archive_load(own, e->key, add_if_truncated, &part, &m, &why);
    if (rc == 0 && es_archive_owner_by(own->db, &m) == ES_ARCHIVE_OWN) {
        part.removal.first_position = m.first_position;
        part.removal.first_epoch_us = m.first_epoch_us;
        /* The tombstones point into the log, which was read since. */
        rc = es_tombstones_of(own->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &part.tombstones, &why);
        if (rc == 0)
            rc = es_removal_append(own->db, &part.removal, &part.tombstones, &why);
    }
    es_archive_manifest_release(&m);
    return rc == ESDB_EUSAGE ? 0 : es_pass_on(err, rc, &why); /* take_one() has warned that the helper is missing */
}

struct expected {
    const esdb *db;
    struct es_coverage versions;
};

static int add_expected(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct expected *expected = context;
    const struct es_archive_entry *e = &gap->versions;
    const uint64_t stream = es_origin_name(expected->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    (void)err;
    es_coverage_put(&expected->versions, stream, e->from, e->to);
    return 0;
}

/* The new log has no record of archives that were written after the stop. Without one, nothing would notice their loss. */
static int record_later_archives(esdb *db, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct expected expected = {.db = db};
    struct es_archive_rules rules;
    struct es_archive_entry e;
    struct es_buffer list = {0};
    esdb_archive *own = NULL;
    int rc = es_archive_rules_load(db, &rules, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, &rules, UINT64_MAX, add_expected, &expected, err);
    if (rc == 0)
        rc = es_coverage_join(&expected.versions, err);
    if (rc == 0)
        rc = esdb_archive_open(db, NULL, ESDB_READ, &own, err);
    if (rc == 0)
        rc = es_key_list_of(own, &list, err);
    for (struct esdb_text keys = es_buffer_text(&list); rc == 0 && es_key_list_next(&keys, &e);)
        if (es_archive_is_needed(&expected.versions, &rules, &e))
            rc = record_archived(own, &e, err);
    esdb_archive_close(own);
    es_buffer_release(&list);
    es_coverage_release(&expected.versions);
    es_archive_rules_release(&rules);
    return rc;
}

static int report_missing(struct es_restored_archives *x) {
    struct es_archive_audit audit;
    struct esdb_error why = {0};
    int rc = 0;
    if (es_archive_audit(x->to, &own_keys, &audit, &why) < 0) {
        es_notice("warning: not checked: whether archives are missing: %s", why.text);
    } else if (audit.counts[ES_AUDIT_MISSING] > 0 && es_backup_kind_of(x->from) == ES_BACKUP_WITHOUT_ARCHIVES) {
        es_notice("warning: %s: lacks the store's archives, because an earlier version made it; copy the directory "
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

int es_restore_settle_archives(struct es_restored_archives *x, struct esdb_error *err) {
    int rc = x->taken > 0 ? apply_erasures(x->to, err) : 0;
    if (rc == 0 && x->taken > 0 && x->stop != UINT64_MAX)
        rc = record_later_archives(x->to, err);
    if (rc == 0 && x->later.len > 0)
        rc = give_up_later(x, err);
    return rc == 0 ? report_missing(x) : rc;
}
