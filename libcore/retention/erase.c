/* erase.c: erases events by their ids or versions, from the log and from archives.
 *
 * The library reaches the store's own folder of archives and the locations that the caller has opened for writing. It
 * reports any other location that the store knows of. In a cluster, this node first gets the archives of the others,
 * which apply the recorded erasure to their copies. */
#include "libcore/retention/erase.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/utf8.h"
#include "libcore/archive/archive_erase.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/archive_presence.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/files/lock_probe.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/os/calls.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erase_doubts.h"
#include "libcore/retention/erase_ids.h"
#include "libcore/retention/erase_inherited.h"
#include "libcore/retention/erase_progress.h"
#include "libcore/retention/erase_related.h"
#include "libcore/retention/erase_returned.h"
#include "libcore/retention/erase_selected.h"
#include "libcore/retention/only_copies.h"
#include "libcore/retention/replaced_archives.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/erase_by_id.h"

/* ---- erasing ---- */

struct erasure {
    esdb *db;
    struct esdb_text source, reason;
    struct es_state_guard *guard; /* NULL for unfinished erasures */
    size_t count;
    bool were_unarchived; /* as in struct es_archive_erasure */
    bool is_own_current;  /* likewise, of the store's own folder */
    bool is_gathered;     /* this node has the archives of all others */
    bool was_on_record;   /* it repeats an unfinished erasure */
    bool is_log_pending;  /* it has gone on record, so the next scavenge would erase its events from the log */
    struct es_archive_pass pass;
    struct es_doubts doubts;
    uint64_t logged_by_hash; /* events that unfinished erasures have erased in the log */
    size_t failures;         /* in the current location */
    /* For each id. All but `hashed_ids` and `logged` are owned. */
    const struct es_hashed_id *hashed_ids; /* of unfinished erasures, which have neither `ids` nor `logged` */
    struct esdb_text *ids;
    char (*made)[ES_MADE_ID_ROOM];
    uint64_t *logged;   /* events erased in the log */
    uint64_t *shown;    /* events that the log showed before the erasure went on record */
    uint64_t *archived; /* in all archives */
    uint64_t *here;     /* in those of one location */
};

static int make_counts(struct erasure *x, struct esdb_error *err) {
    x->archived = calloc(x->count + 1, sizeof *x->archived);
    x->here = calloc(x->count + 1, sizeof *x->here);
    return x->archived && x->here ? 0 : es_fail(err, -ENOMEM, "%s", x->db->path);
}

int es_id_as_stored(struct esdb_text id, struct esdb_text source, char room[ES_MADE_ID_ROOM], struct esdb_text *out,
                    struct esdb_error *err) {
    *out = id;
    if (!source.at || id.len <= FMT_EVENT_ID_MAX)
        return 0;
    *out = (struct esdb_text){room, ES_MADE_ID_ROOM - 1};
    return esdb_cloudevent_id(source, id, room, err);
}

static int prepare(struct erasure *x, const struct esdb_text *ids, struct esdb_error *err) {
    x->ids = calloc(x->count + 1, sizeof *x->ids);
    x->made = calloc(x->count + 1, sizeof *x->made);
    x->shown = calloc(x->count + 1, sizeof *x->shown);
    if (!x->ids || !x->made || !x->shown)
        return es_fail(err, -ENOMEM, "%s", x->db->path);
    int rc = make_counts(x, err);
    for (size_t i = 0; rc == 0 && i < x->count; i++)
        rc = es_id_as_stored(ids[i], x->source, x->made[i], &x->ids[i], err);
    return rc;
}

static void release(struct erasure *x) {
    free(x->ids);
    free(x->made);
    free(x->shown);
    free(x->archived);
    free(x->here);
    es_archive_pass_release(&x->pass);
    es_doubts_release(&x->doubts);
}

static int count_if_named(void *context, const struct esdb_event *e) {
    struct erasure *x = context;
    if (x->source.at && !esdb_event_names(e, FMT_TEXT("source"), x->source))
        return 0;
    for (size_t i = 0; i < x->count; i++)
        if (fmt_text_equal(e->event_id, x->ids[i])) {
            x->shown[i]++;
            break;
        }
    return 0;
}

/* In a store with archives, an erasure goes on record first. A scavenge may then erase its events before it finds them itself.
 * Failures are left to its own search to report. */
static void count_shown(struct erasure *x) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.ids = x->ids;
    q.id_count = x->count;
    (void)es_each_event(x->db, &q, count_if_named, x, NULL);
}

static int erase_logged(struct erasure *x, bool only_archived, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < x->count; i++)
        if (!only_archived || x->archived[i] > 0)
            rc = es_id_erase(x->db, x->ids[i], x->source, x->reason, &x->logged[i], err);
    return rc;
}

static int note_if_truncated(void *context, const struct esdb_event *record) {
    struct erasure *x = context;
    struct es_erased_event erased;
    uint64_t truncated_before;
    if (es_erased_event_read(record, &erased) && es_json_number(record->data, "truncated_before", &truncated_before) &&
        erased.version < truncated_before)
        x->were_unarchived = false;
    return 0;
}

/* Sets x->were_unarchived by the erasures that were recorded from the position `begin` on. */
static int judge_logged(struct erasure *x, uint64_t begin, struct esdb_error *err) {
    const struct esdb_query records = es_erasures_query(begin);
    for (size_t i = 0; i < x->count; i++)
        if (x->logged[i] == 0)
            return 0;
    x->were_unarchived = true;
    return es_each_event(x->db, &records, note_if_truncated, x, err);
}

/* The first failure in a location is returned; the others are notices. */
static void tell_failure(void *context, const char *key, const struct esdb_error *why) {
    struct erasure *x = context;
    if (why->code != ESDB_EHISTORY) /* what is left there is of another history, and no later pass would erase it */
        es_missed_add_key(&x->pass.unread, x->db, key);
    if (++x->failures > 1)
        es_notice("%s", why->text);
}

static void note_spared(void *context, const struct esdb_event *e) {
    struct erasure *x = context;
    es_doubts_take(&x->doubts, e);
    if (x->hashed_ids) /* only now is the id known. If this fails, a doubt is reported that the log could have settled */
        (void)es_doubts_search(&x->doubts, x->db, e->event_id, NULL);
}

static int erase_archived(struct erasure *x, esdb_archive *a, struct esdb_error *err) {
    struct esdb_error why = {0};
    x->failures = 0;
    const struct es_archive_erasure request = {.event_ids = x->ids,
                                               .hashed_ids = x->hashed_ids,
                                               .id_count = x->count,
                                               .source = x->source,
                                               .reason = x->reason,
                                               .counts = x->here,
                                               .failed = tell_failure,
                                               .context = x,
                                               .listed = &x->pass.listed,
                                               .spared = note_spared,
                                               .is_current = a->own ? &x->is_own_current : NULL,
                                               .were_unarchived = x->were_unarchived};
    const size_t listed_before = x->pass.listed.ranges.len;
    int rc = es_archive_erase_ids(a, &request, &why);
    if (rc == 0 || x->failures > 0)
        es_archive_pass_add_place(&x->pass, a);
    else /* the location has failed as a whole */
        x->pass.listed.ranges.len = listed_before;
    for (size_t i = 0; i < x->count; i++)
        x->archived[i] += x->here[i];
    if (rc == 0)
        return 0;
    if (x->ids)
        es_notice("%.*s%s: may still be in archives in %s", (int)x->ids[0].len, x->ids[0].at,
                  x->count > 1 ? " and others" : "", a->where);
    return es_pass_on(err, rc, &why);
}

static bool found_any(const struct erasure *x) {
    for (size_t i = 0; i < x->count; i++)
        if ((x->logged && x->logged[i] > 0) || x->archived[i] > 0)
            return true;
    return x->logged_by_hash > 0;
}

/* Returns whether a record takes the search to every location anyway. The copies of an event have its id, so a location that
 * was searched before the event turned up has none left. But a copy may lack the source, and is then found only by the tombstone. */
static bool is_followed_up(const struct erasure *x) {
    if (!x->hashed_ids)
        return !x->source.at && x->was_on_record;
    for (size_t i = 0; i < x->count; i++)
        if (x->hashed_ids[i].source != 0)
            return false;
    return true;
}

/* Leaves those known locations outdated that are not open. Compaction reports one in which this fails. */
static int outdate_others(const struct erasure *x, struct esdb_error *err) {
    uint64_t count;
    int rc = found_any(x) && !is_followed_up(x) ? es_archives_outdate(x->db, err) : 0;
    for (esdb_archive *a = x->db->archives; rc == 0 && a; a = a->next)
        if (es_archive_is_noted(a))
            (void)esdb_archive_forget(a, &count, NULL);
    return rc;
}

static int check_doubts(struct erasure *x, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < x->count; i++)
        rc = es_doubts_search(&x->doubts, x->db, x->ids[i], err);
    return rc == 0 ? es_doubts_check(&x->doubts, x->db, err) : rc;
}

static struct es_erasure_request request_of(const struct erasure *x) {
    return (struct es_erasure_request){.ids = x->ids,
                                       .id_count = x->count,
                                       .source = x->source,
                                       .reason = x->reason,
                                       .choice = es_buffer_text(&x->guard->choice)};
}

static int ask_first(const struct erasure *x, struct esdb_error *err) {
    const struct es_erasure_request request = request_of(x);
    return es_state_guard_has_work(x->guard) ? es_erasing_ask_of_ids(x->db, &request, x->guard, err) : 0;
}

static int note_intended(struct erasure *x, struct esdb_error *err) {
    const struct es_erasure_request request = request_of(x);
    const int rc = es_erasure_note_intended(x->db, &request, x->pass.end, err);
    x->was_on_record = rc == ES_INTENT_WAS_ON_RECORD;
    x->is_log_pending = rc == ES_INTENT_RECORDED;
    return rc < 0 ? rc : 0;
}

/* Records which archives the search has missed. Returns the failure of a location, if there was one. ESDB_EINCOMPLETE: more
 * events may have the ids. */
static int check_finished(struct erasure *x, const struct esdb_error *failure, struct esdb_error *err) {
    struct esdb_error why = {0};
    const bool is_whole = failure->code == 0 && x->is_gathered;
    const int listed = is_whole ? es_archives_check_listed(x->db, &x->pass.listed, x->pass.end, &why) : 0;
    const struct es_erasure_request request = request_of(x);
    x->pass.lacks_nothing = is_whole && listed == 0;
    es_pass_on(err, failure->code, failure);
    int rc = es_erasure_note_begun(x->db, &request, &x->pass, err);
    if (rc == 0)
        rc = es_erasure_note_repeated(x->db, &request, &x->pass, err);
    if (failure->code < 0)
        return failure->code;
    if (rc == 0 && !x->is_gathered)
        return es_archives_check_reached(x->db, err);
    if (rc == 0)
        rc = es_pass_on(err, listed, &why);
    if (rc == 0)
        rc = es_archives_check_reached(x->db, err);
    return rc == 0 && x->source.at ? check_doubts(x, err) : rc;
}

/* Erases from the log and from the archives, then from the log again, in case an event was restored in between. A
 * location that fails does not keep the others from being done. */
static int erase(struct erasure *x, struct esdb_error *err) {
    struct esdb_error left = {0};
    uint64_t related = 0;
    bool changed = false;
    const bool needs_record = es_erasure_needs_record(x->db); /* asked once, so that nothing is recorded uncounted */
    if (needs_record)
        count_shown(x);
    int rc = esdb_end_position(x->db, &x->pass.end, err);
    if (rc == 0 && needs_record)
        rc = note_intended(x, err);
    if (rc == 0)
        rc = erase_logged(x, false, err);
    if (rc < 0)
        return rc;
    x->is_log_pending = false;
    rc = judge_logged(x, x->pass.end, err);
    if (rc == 0)
        es_archives_warn_of_missing(x->db, x->pass.end);
    for (esdb_archive *a = x->db->archives; rc == 0 && a; a = a->next)
        (void)erase_archived(x, a, &left);
    if (rc == 0)
        rc = erase_logged(x, true, err);
    if (rc == 0)
        rc = es_related_erase(x->db, x->db, x->reason, &related, &changed, err);
    if (changed || x->db->archives->next) /* more may have been erased since that folder was listed */
        x->is_own_current = false;
    if (rc == 0)
        rc = outdate_others(x, err);
    if (rc < 0)
        return rc;
    es_needs_warn_of_erasures(x->db, x->pass.end);
    for (size_t i = 0; i < x->count; i++)
        if (x->logged[i] < x->archived[i]) /* until compaction, the log has archived events too */
            x->logged[i] = x->archived[i];
        else if (x->logged[i] == 0)
            x->logged[i] = x->shown[i];
    return check_finished(x, &left, err);
}

static int begin_erasing(esdb *db, struct esdb_text reason, struct esdb_error *err) {
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    if (!fmt_utf8_valid(reason.at, reason.len, NULL))
        return es_fail(err, ESDB_EINVALID, "the reason is not valid UTF-8");
    for (esdb_archive *a = db->archives; a; a = a->next)
        (void)es_archive_note_reach(a, NULL);
    return es_archive_note_inherited(db, err);
}

int es_erasure_catch_up(esdb *db, struct esdb_error *err) {
    return db->settings.replicated && db->flags & ESDB_APPEND ? esdb_confirm(db, db->lock_timeout_ms, err) : 0;
}

int es_erasure_result_once_begun(int rc, struct esdb_error *err) {
    struct esdb_error whole = {0};
    if (rc != ESDB_EUNAVAILABLE)
        return rc;
    if (err) {
        es_fail(&whole, ESDB_EUNKNOWN, "the erasure has begun; repeat it, because a later step was refused: %s",
                err->text);
        *err = whole;
    }
    return ESDB_EUNKNOWN;
}

int es_ids_erase(esdb *db, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                 struct esdb_text reason, const struct esdb_consent *consent, uint64_t *counts,
                 bool *are_archives_current, struct esdb_error *err) {
    struct es_state_guard guard;
    struct erasure x = {
        .db = db, .source = source, .reason = reason, .guard = &guard, .count = id_count, .logged = counts};
    struct esdb_error elsewhere = {0};
    esdb_archive *opened = NULL;
    *are_archives_current = false;
    if (id_count == 0)
        return 0;
    memset(counts, 0, id_count * sizeof *counts);
    int rc = begin_erasing(db, reason, err);
    if (rc == 0)
        rc = es_erasure_catch_up(db, err);
    if (rc < 0)
        return rc;
    int announcement = es_announce_erasure(db);
    const int gathered = es_archives_gather(db, &elsewhere);
    x.is_gathered = gathered == 0;
    rc = es_state_guard_open(&guard, db, consent, err);
    if (rc == 0)
        rc = es_archives_reach(db, &opened, err);
    if (rc == 0)
        rc = prepare(&x, event_ids, err);
    if (rc == 0)
        rc = ask_first(&x, err);
    bool has_begun = false;
    if (rc == 0) {
        rc = erase(&x, err);
        has_begun = x.is_log_pending || found_any(&x);
    }
    *are_archives_current = rc == 0 && x.is_own_current;
    es_state_guard_close(&guard);
    release(&x);
    esdb_archive_close(opened);
    es_close(&announcement);
    if (rc == ESDB_EINCOMPLETE && gathered < 0)
        es_notice("%s", elsewhere.text);
    if (rc == 0)
        rc = es_pass_on(err, gathered, &elsewhere);
    return has_begun ? es_erasure_result_once_begun(rc, err) : rc;
}

int esdb_event_erase_with(esdb *db, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                          struct esdb_text reason, const struct esdb_consent *consent, uint64_t *counts,
                          struct esdb_error *err) {
    bool are_archives_current;
    return es_ids_erase(db, event_ids, id_count, source, reason, consent, counts, &are_archives_current, err);
}

int esdb_event_erase_all(esdb *db, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                         struct esdb_text reason, uint64_t *counts, struct esdb_error *err) {
    return esdb_event_erase_with(db, event_ids, id_count, source, reason, NULL, counts, err);
}

int esdb_event_erase_from(esdb *db, struct esdb_text event_id, struct esdb_text source, struct esdb_text reason,
                          uint64_t *count, struct esdb_error *err) {
    struct esdb_error why = {0};
    uint64_t erased;
    int rc = esdb_event_erase_all(db, &event_id, 1, source, reason, &erased, &why);
    if (count)
        *count = erased;
    if (erased == 0 && (rc == 0 || rc == ESDB_EINCOMPLETE))
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: %s%s", (int)event_id.len, event_id.at,
                       rc < 0 ? "was not found, but may be in archives that were not searched; " : "no such event",
                       why.text);
    return es_pass_on(err, rc, &why);
}

int esdb_event_erase(esdb *db, struct esdb_text event_id, struct esdb_text reason, uint64_t *count,
                     struct esdb_error *err) {
    return esdb_event_erase_from(db, event_id, (struct esdb_text){NULL, 0}, reason, count, err);
}

/* ---- unfinished erasures ---- */

/* Such an erasure may not have got through the log. */
static bool may_be_interrupted(const struct es_erasure_records *records) {
    for (ES_EACH(es_erasure_record, r, records->all))
        if (r->kind == ES_ERASURE_BY_IDS && es_unsearched_is_unlisted(&r->backlog))
            return true;
    return false;
}

/* The events go before the records say so, in case of a crash. */
static int search_again(struct erasure *x, struct es_erasure_records *records, const struct es_buffer *ids,
                        struct esdb_error *err) {
    struct esdb_error left = {0};
    uint64_t related = 0;
    bool changed = false;
    int rc = esdb_end_position(x->db, &x->pass.end, err);
    if (rc == 0 && may_be_interrupted(records))
        rc = es_hashed_ids_erase(x->db, ids, &x->logged_by_hash, err);
    for (esdb_archive *a = x->db->archives; rc == 0 && a; a = a->next)
        (void)erase_archived(x, a, &left);
    if (rc == 0 && found_any(x)) {
        rc = es_related_erase(x->db, x->db, FMT_TEXT(""), &related, &changed, err);
        if (rc == 0)
            rc = outdate_others(x, err);
        es_needs_warn_of_erasures(x->db, x->pass.end);
    }
    if (rc == 0)
        rc = es_erasures_note_resumed(x->db, records, &x->pass, err);
    if (rc == 0)
        rc = es_pass_on(err, left.code, &left);
    return rc == 0 ? es_doubts_check(&x->doubts, x->db, err) : rc;
}

struct resumption {
    esdb *db;
    bool has_erased;
};

static int resume_run(void *context, struct es_erasure_records *run, const struct es_buffer *ids,
                      struct esdb_error *err) {
    struct resumption *r = context;
    struct erasure x = {.db = r->db,
                        .hashed_ids = (const struct es_hashed_id *)(const void *)ids->at,
                        .count = ids->len / sizeof *x.hashed_ids};
    esdb_archive *opened = NULL;
    int rc = make_counts(&x, err);
    if (rc == 0)
        rc = es_archives_reach(r->db, &opened, err);
    if (rc == 0) {
        rc = search_again(&x, run, ids, err);
        r->has_erased |= found_any(&x);
    }
    esdb_archive_close(opened);
    release(&x);
    return rc;
}

int es_erasures_resume(esdb *db, bool *has_erased, struct esdb_error *err) {
    struct es_erasure_records records;
    struct resumption r = {.db = db};
    int rc = es_erasure_records_load(db, &records, err);
    if (rc == 0)
        rc = es_erasures_each_run(db, &records, resume_run, &r, err);
    if (rc == 0)
        rc = es_returned_archives_check(db, &records, err);
    *has_erased |= r.has_erased;
    es_erasure_records_release(&records);
    return rc;
}

/* ---- before compaction ---- */

/* Returns the first failure; the other locations are still done. */
static int forget_in_reach(esdb *db, struct esdb_error *err) {
    esdb_archive *opened;
    uint64_t count;
    int first = es_archives_reach(db, &opened, err);
    for (esdb_archive *a = db->archives; a; a = a->next) {
        int rc = esdb_archive_forget(a, &count, err);
        if (first == 0)
            first = rc;
    }
    esdb_archive_close(opened);
    return first;
}

int es_archives_forget(esdb *db, bool are_current, struct esdb_error *err) {
    struct es_tombstones *tombstones;
    struct esdb_error why = {0};
    bool has_erased = false;
    const int resumed = es_erasures_resume(db, &has_erased, &why);
    int rc = es_tombstones_open_unexpired(db, UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    const bool has_erasures = es_tombstones_have_erasures(tombstones);
    if (has_erasures && (has_erased || !are_current))
        rc = forget_in_reach(db, err);
    if (has_erasures) {
        const int replaced = es_replaced_archives_erase(db, tombstones, err);
        rc = rc < 0 ? rc : replaced;
    }
    if (rc == 0)
        rc = es_pass_on(err, resumed, &why);
    if (rc == 0)
        rc = es_erasures_check_finished(db, err);
    if (has_erasures) {
        es_archive_index_drop_unknown(db);
        const int others = es_archives_check_examined(db, tombstones, err);
        rc = rc < 0 ? rc : others;
    }
    es_tombstones_close(tombstones);
    return rc;
}

/* ---- by stream and version ---- */

int es_events_erase(esdb *db, const struct esdb_event *events, size_t count, struct esdb_text reason, size_t *erased,
                    struct esdb_error *err) {
    uint64_t begin = 0, related = 0;
    bool changed = false;
    int rc = begin_erasing(db, reason, err);
    *erased = 0;
    if (rc == 0)
        rc = esdb_end_position(db, &begin, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = es_version_erase(db, events[i].stream_id, events[i].version, events[i].epoch_us, reason, err);
        *erased += rc == 0;
    }
    if (rc == 0)
        rc = es_related_erase(db, db, reason, &related, &changed, err);
    if (rc == 0 && count > 0)
        rc = es_archives_outdate(db, err);
    if (rc < 0)
        return rc;
    es_needs_warn_of_erasures(db, begin);
    return forget_in_reach(db, err);
}
