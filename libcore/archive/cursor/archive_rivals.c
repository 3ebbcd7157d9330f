/* archive_rivals.c: finds archives of other stores or histories that are in the way of this store's. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_plan.h"
#include "libcore/archive/cursor/archive_read.h"
#include "libcore/base/error.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"

/* A key consists of the stream and the versions, so the next archive can only meet one that begins with the same version. */
static bool is_rival(esdb_archive *a, const struct es_archive_entry *e) {
    struct esdb_stream_info s;
    return esdb_stream_info(a->db, ES_ARCHIVE_STREAM(e), &s, NULL) == 0 && s.first_version == e->from &&
           es_archive_is_foreign(a, e->key);
}

/* ---- what an older copy of the store leaves over ---- */

#define LEFT_OVER "%s/%s: has events of another history, as after an older copy of the store was put back"

enum left_over {
    NOT_LEFT_OVER,
    OF_OTHER_INCARNATION, /* readers can always tell, as after a restore */
    OF_SAME_INCARNATION   /* only the events in the log tell it from the store's own archives */
};

/* A copy that was put back keeps its incarnation, so only its new events tell it from the history that it has lost. */
static bool log_contradicts(esdb *db, const struct es_archive_manifest *m) {
    struct esdb_event e;
    esdb_cursor *c;
    uint64_t end;
    int64_t newest;
    if (m->count == 0 || esdb_end_position(db, &end, NULL) != 0)
        return false;
    if (es_stored_event(db, ES_ARCHIVE_STREAM(m), m->to, &c, &e, NULL) != 0) /* other streams may have the position */
        return m->last_position < end && es_stream_version_before(db, ES_ARCHIVE_STREAM(m), end, &newest, NULL) == 0 &&
               (uint64_t)(newest + 1) <= m->to;
    const bool differs = e.position != m->last_position || e.epoch_us != m->last_epoch_us;
    esdb_cursor_close(c);
    return differs;
}

/* Returns whether an archive of another history will pass for the store's own once the log has grown to its last position. */
static bool is_only_ahead(esdb *db, const struct es_archive_manifest *m) {
    const struct es_settings *s = &db->settings;
    uint64_t end;
    if (esdb_end_position(db, &end, NULL) != 0 || m->last_position < end)
        return false;
    if (m->history != 0)
        return m->history == s->incarnation;
    return m->incarnation == (s->restored ? s->incarnation : 0);
}

/* Returns whether the store expects versions of the archive that no other has, here or in its own folder. True if in doubt. */
static bool is_only_copy(esdb_archive *a, const struct es_archive_entry *e) {
    struct es_coverage others = {0};
    struct es_archive_rules rules;
    int rc = es_archive_rules_load(a->db, &rules, NULL);
    if (rc == 0)
        rc = es_coverage_add_others(&others, a, e->key, NULL);
    const bool is_needed = rc < 0 || es_archive_is_needed(&others, &rules, e);
    es_coverage_release(&others);
    es_archive_rules_release(&rules);
    return is_needed;
}

/* After an older copy was put over the store, there are archives of versions that the log has yet to remove, or to get.
 * Only those are opened. */
static enum left_over judge_left_over(esdb_archive *a, const struct es_archive_entry *e) {
    struct es_stream_tombstones tombstones;
    struct es_archive_manifest m;
    enum es_archive_owner owner;
    enum left_over verdict = NOT_LEFT_OVER;
    if (es_tombstones_of(a->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, NULL) != 0 || tombstones.closed ||
        e->to < tombstones.truncated_before)
        return NOT_LEFT_OVER;
    const int rc = es_archive_load_own(a, e->key, NULL, NULL, &m, &owner, NULL);
    if (rc == 0 && owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        verdict = is_only_ahead(a->db, &m) ? OF_SAME_INCARNATION : OF_OTHER_INCARNATION;
    else if (rc == 0 && owner == ES_ARCHIVE_OWN && log_contradicts(a->db, &m))
        verdict = OF_SAME_INCARNATION;
    es_archive_manifest_release(&m);
    /* A restore may end in the middle of an archive, which then stays in use for its earlier events. Readers omit the later
     * ones, because the record of the next removal shows that their versions were used again (archive_fork.h). */
    const bool spans_restore = a->db->settings.restored && e->from < tombstones.truncated_before;
    return verdict != NOT_LEFT_OVER && spans_restore && is_only_copy(a, e) ? NOT_LEFT_OVER : verdict;
}

/* ---- for the doctor ---- */

/* A restored store may share a place outside with its original. */
static bool is_left_over(esdb_archive *a, const struct es_archive_entry *e) {
    const enum left_over verdict = judge_left_over(a, e);
    return verdict == OF_SAME_INCARNATION || (verdict == OF_OTHER_INCARNATION && es_archive_is_in_store(a));
}

static bool overlaps(const struct es_archive_entry *a, const struct es_archive_entry *b) {
    return fmt_text_equal(ES_ARCHIVE_STREAM(a), ES_ARCHIVE_STREAM(b)) && a->from <= b->to && b->from <= a->to;
}

/* Reads the versions of an archive of another history as a user would. */
static bool fails_readers(esdb_archive *a, const struct es_archive_entry *entry) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(entry);
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | ESDB_AS_SHOWN);
    struct esdb_event e;
    enum es_archive_owner owner;
    esdb_archive_cursor *c = NULL;
    if (es_archive_owner_of(a, entry->key, &owner, NULL) != 0 || owner != ES_ARCHIVE_OF_OTHER_HISTORY)
        return false;
    q.from_version = entry->from;
    q.to_version = entry->to;
    int rc = esdb_archive_cursor_open(a, &q, &c, NULL);
    while (rc == 0)
        rc = esdb_archive_cursor_next(c, &e, NULL);
    const bool hides_loss = rc == ESDB_EINCOMPLETE || (rc == ESDB_END && es_archive_cursor_is_whole(c, NULL) == 1);
    esdb_archive_cursor_close(c);
    return rc == ESDB_EHISTORY || hides_loss;
}

int es_archive_check_rivals(esdb_archive *a, bool opens_all, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    size_t count = 0;
    int rc = es_archive_entries(a, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (is_left_over(a, &list[i]))
            rc = es_fail(err, ESDB_EHISTORY, LEFT_OVER, a->where, list[i].key);
        else if (!es_archive_is_in_store(a) && is_rival(a, &list[i]))
            rc = es_fail(err, ESDB_ECONFLICT,
                         "%s/%s: belongs to another store, and may have the name of this store's next archive",
                         a->where, list[i].key);
    for (size_t i = 0; rc == 0 && i < count && !es_archive_is_in_store(a); i++) {
        const struct es_archive_entry *e = &list[i];
        const bool is_suspect = opens_all || (i > 0 && overlaps(e - 1, e)) || (i + 1 < count && overlaps(e, e + 1));
        if (is_suspect && fails_readers(a, e))
            rc = es_fail(err, is_only_copy(a, e) ? ESDB_EINCOMPLETE : ESDB_EHISTORY,
                         "%s/%s: has events of another history, so reading its versions ends with status 9", a->where,
                         e->key);
    }
    free(list);
    return rc;
}

/* ---- before a scavenge ---- */

struct stream_cut {
    struct esdb_text stream; /* first, for fmt_text_order() */
    struct esdb_cut *cut;
};

struct search {
    esdb_archive *a;
    struct stream_cut *cuts; /* those that were not empty at first, by stream */
    size_t count;
    struct esdb_error *refusal;
};

/* Names every such archive, so that one run tells all that must be moved. */
static int refuse_if_left_over(void *context, const char *key) {
    const struct search *s = context;
    struct es_archive_entry e;
    struct esdb_error why = {0};
    if (es_archive_entry_parse(key, &e, NULL) < 0)
        return 0;
    const struct esdb_text stream = ES_ARCHIVE_STREAM(&e);
    const struct stream_cut *found = bsearch(&stream, s->cuts, s->count, sizeof *s->cuts, fmt_text_order);
    if (!found || judge_left_over(s->a, &e) != OF_SAME_INCARNATION)
        return 0;
    found->cut->before = found->cut->from;
    es_fail(&why, ESDB_ECONFLICT, LEFT_OVER "; to scavenge its stream, move the file out of %s, and keep it",
            s->a->where, key, es_archive_is_in_store(s->a) ? "the store" : "that location");
    snprintf(why.stream_id, sizeof why.stream_id, "%.*s", (int)e.stream_len, e.stream);
    if (s->refusal->code == 0)
        *s->refusal = why;
    else
        es_notice("%s", why.text);
    return 0;
}

int es_archive_refuse_left_over(esdb *db, esdb_archive *target, struct esdb_cut *cuts, size_t count,
                                struct esdb_error *refusal, struct esdb_error *err) {
    struct search s = {.cuts = calloc(count + 1, sizeof(struct stream_cut)), .refusal = refusal};
    if (!s.cuts)
        return es_fail(err, -ENOMEM, "archives");
    for (size_t i = 0; i < count; i++)
        if (cuts[i].before > cuts[i].from)
            s.cuts[s.count++] = (struct stream_cut){cuts[i].stream_id, &cuts[i]};
    qsort(s.cuts, s.count, sizeof *s.cuts, fmt_text_order);

    /* A place that cannot be listed must not stop retention. Archiving and the doctor report it. */
    if (s.count > 0 && esdb_archive_open(db, NULL, ESDB_READ, &s.a, NULL) == 0) {
        (void)es_archive_keys(s.a, refuse_if_left_over, &s, NULL);
        esdb_archive_close(s.a);
    }
    s.a = target;
    if (s.count > 0 && target && !es_archive_is_in_store(target))
        (void)es_archive_keys(target, refuse_if_left_over, &s, NULL);
    free(s.cuts);
    return 0;
}
