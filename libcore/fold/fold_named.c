/* fold_named.c: a projection: one state of many streams, stored under a name together with its position.
 *
 * The subscription NAME selects the events, and its lock admits one process at a time. State and position are one event in
 * "$fold:NAME" (FORMAT.md, "Projections"), so that they are saved atomically; the subscription's checkpoint follows, for lag and
 * retention. A new selector is saved only in the same append as its first state, so a run that fails changes neither. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/base/buffer.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/fold/fold.h"
#include "libcore/query/copies.h"
#include "libcore/query/one_event.h"
#include "libcore/query/projection.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/store/range_check.h"
#include "libcore/subscription/subscription.h"

#define LEASE_SLICE_MS 1000
#define SAVE_TRIES 100 /* each fails only if something is erased during one append */
#define FOLD_TRIES 5   /* each fails only if one of its own events is erased, or its schemas change, while it runs */

/* Results that ask for another try. */
enum { SAVE_AGAIN = ES_SUB_OVERTAKEN, FOLD_AGAIN };

static const char after_schema_change[] = "after a schema change";
static const char *const causes[] = {[ES_STALE_BY_UNDELETION] = "after a stream was undeleted",
                                     [ES_STALE_BY_ERASURE] = "after an erasure"};
static const char *const flaws[] = {[ES_FLAW_DELETED_STREAM] = "after a stream was deleted",
                                    [ES_FLAW_REPEATED_COPIES] = "after a link was created again"};

#define STARTS_OVER "--change --no-snapshot discards the state, and starts over without the removed events"

struct named {
    esdb_fold *fold;
    esdb *db;
    esdb_subscription *sub; /* owned */
    struct esdb_subscription_info info;
    char *selector; /* of this run, which may not be recorded yet; owned */
    struct esdb_text name;
    struct esdb_text stream; /* "$fold:NAME" */
    char room[FMT_NAME_ROOM];
    int64_t version; /* of its newest event; -1: none */
    struct es_projection made;
    struct es_buffer data;                  /* of the event that is being saved */
    char saved_init[ES_FOLD_CHECKSUM_ROOM]; /* of the initial state with which the saved one began; empty: unknown */
    uint64_t delivered;   /* the subscription's count once the loaded state is in it; UINT64_MAX: unknown */
    bool is_new;          /* this call has created the subscription */
    bool is_kept;         /* a saved state was loaded */
    bool is_taken_over;   /* it was kept although something has changed, such as the program, so it is saved again */
    uint64_t schemas_end; /* the schemas that it is continued with are those of the store when it ended here */
    bool has_copies;      /* that state may include copies of links */
    const char *rebuilds; /* why a state that it had cannot be kept; NULL: it is kept, or this is a beginning */
    struct es_fold_flaw *flaw; /* what an earlier try has found wrong with that state; borrowed */
};

/* ---- the subscription ---- */

static bool has_streams_of(const struct esdb_query *q, const struct esdb_query *other) {
    for (size_t i = 0; i < other->stream_count; i++) {
        size_t at = 0;
        while (at < q->stream_count && !fmt_text_equal(q->streams[at], other->streams[i]))
            at++;
        if (at == q->stream_count)
            return false;
    }
    return true;
}

/* An erasure finds the states that it ends by the streams of their selectors, so a state must keep those. */
static int check_same_streams(const struct named *n, const struct esdb_query *q, struct esdb_error *err) {
    esdb_selector *selector;
    const int rc = esdb_selector_read(n->info.selector, &selector, err);
    if (rc < 0)
        return rc;
    const struct esdb_query *recorded = esdb_selector_query(selector);
    const bool is_same = !((q->flags ^ recorded->flags) & (ESDB_ALL | ESDB_LITERAL | ESDB_REGEX | ESDB_WITH_SYSTEM)) &&
                         q->partitions == recorded->partitions && q->partition == recorded->partition &&
                         has_streams_of(q, recorded) && has_streams_of(recorded, q);
    esdb_selector_close(selector);
    if (is_same)
        return 0;
    return es_fail_stream(err, ESDB_EUSAGE, n->name, "can keep its state only with the same streams: %.*s",
                          (int)n->info.selector.len, n->info.selector.at);
}

/* Takes the requested query, or else the recorded one. They may differ only if the projection starts over, or in their filters if
 * it keeps its state. A selector that was saved while this run waited is newer than the request, so it is not replaced. */
static int choose_selector(struct named *n, const struct esdb_query *q, bool anew, const char *before_wait,
                           struct esdb_error *err) {
    if (!q) {
        n->selector = strdup(n->sub->record.selector);
        return n->selector ? 0 : es_fail(err, -ENOMEM, "%s", n->sub->name);
    }
    int rc = esdb_selector_write(q, &n->selector, err);
    if (rc != 0 || fmt_text_is(n->info.selector, n->selector))
        return rc;
    if (!(anew || n->fold->keeps_state) || !fmt_text_is(n->info.selector, before_wait))
        return es_fail_stream(err, ESDB_EUSAGE, n->name, "exists with a different selector: %.*s",
                              (int)n->info.selector.len, n->info.selector.at);
    rc = anew ? 0 : check_same_streams(n, q, err);
    return rc == 0 ? es_sub_check_query(n->db, q, err) : rc;
}

/* Only a process that watches a lease for its whole length can be sure that it has expired. */
static int wait_out_lease(struct named *n, int timeout_ms, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = esdb_subscription_hold(n->sub, timeout_ms, &why);
    while (rc == ESDB_EUNAVAILABLE && esdb_subscription_info(n->sub, &n->info, NULL) == 0 && n->info.lapsing) {
        why = (struct esdb_error){0};
        rc = esdb_subscription_hold(n->sub, LEASE_SLICE_MS, &why);
    }
    return es_pass_on(err, rc, &why);
}

static int open_or_create(struct named *n, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = esdb_subscription_open(n->db, n->name, 0, &n->sub, &why);
    if (rc != ESDB_ENOTFOUND || !q)
        return es_pass_on(err, rc, &why);
    why = (struct esdb_error){0};
    rc = es_sub_create_projection(n->db, n->name, q, &n->sub, &why);
    n->is_new = rc == 0;
    if (rc == ESDB_ECONFLICT) /* created by another process meanwhile */
        return esdb_subscription_open(n->db, n->name, 0, &n->sub, err);
    return es_pass_on(err, rc, &why);
}

static int hold(struct named *n, const struct esdb_query *q, bool anew, int timeout_ms, struct esdb_error *err) {
    int rc = open_or_create(n, q, err);
    if (rc < 0)
        return rc;
    char *found = strdup(n->sub->record.selector);
    if (!found)
        return es_fail(err, -ENOMEM, "%s", n->sub->name);
    n->sub->is_of_fold = true;
    rc = wait_out_lease(n, timeout_ms, err);
    if (rc == 0)
        rc = esdb_subscription_info(n->sub, &n->info, err);
    if (rc == 0)
        rc = choose_selector(n, q, anew, found, err);
    free(found);
    return rc;
}

/* ---- the state ---- */

static void take_init_checksum(struct named *n, struct esdb_text data) {
    const struct esdb_text json = fmt_json_get(data, "init");
    const size_t len = fmt_text_begins(json, "\"") ? fmt_json_decode(json, n->saved_init, sizeof n->saved_init) : 0;
    n->saved_init[len < sizeof n->saved_init ? len : 0] = '\0';
}

/* Makes a saved state the fold's initial one. */
static int begin_with_state(struct named *n, struct esdb_text data, struct esdb_error *err) {
    esdb_fold *f = n->fold;
    const struct esdb_text recorded = fmt_json_get(data, "fold");
    const struct esdb_text kind = fmt_text_begins(recorded, "\"") ? fmt_json_body(recorded) : FMT_TEXT("");
    struct es_tagged_why why;
    es_buffer_clear(&f->saved_state);
    int rc = es_fold_convert(f, kind, fmt_json_get(data, "state"), &f->saved_state, &why);
    if (rc == 0 && n->is_taken_over)
        rc = es_fold_check_state(f, es_buffer_text(&f->saved_state), &why);
    if (rc == ESDB_EINVALID)
        return es_fail_stream(err, rc, n->name, "its state does not suit this kind of fold%s%s",
                              why.text[0] ? ": " : "", why.text);
    f->init = es_buffer_text(&f->saved_state);
    return rc < 0 ? es_fail(err, rc, "fold") : 0;
}

/* Accepts whatever has changed since the state was saved. */
static int take_over(struct named *n, struct esdb_text data, bool schemas_differ, struct esdb_error *err) {
    char room[ES_FOLD_SIGNATURE_ROOM], init[ES_FOLD_CHECKSUM_ROOM];
    es_fold_init_checksum(n->fold, init);
    const bool has_other_init = n->fold->given_init.len > 0 && strcmp(init, n->saved_init) != 0;
    if (has_other_init)
        memcpy(n->saved_init, init, sizeof init);
    n->is_taken_over = has_other_init || schemas_differ || strcmp(n->selector, n->sub->record.selector) != 0 ||
                       !fmt_json_string_equal(fmt_json_get(data, "fold"), es_fold_signature(n->fold, room));
    return schemas_differ ? esdb_end_position(n->db, &n->schemas_end, err) : 0;
}

/* The link whose new copies take the place of the earlier ones, or "". */
static const char *recreated_link(const struct named *n) {
    return n->flaw->kind == ES_FLAW_REPEATED_COPIES ? n->flaw->stream : "";
}

/* Returns whether the removed events of the users' streams are known to have had other types than the selected ones. */
static bool has_lost_only_other_types(const struct named *n, bool reads_archives) {
    const struct esdb_query *q = n->made.query;
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .reads_archives = reads_archives};
    return q->type_count > 0 && !es_may_select_system(q) && es_range_check(n->db, q, &check, NULL) == 0;
}

/* ESDB_EINCOMPLETE: events that a rebuild needs are gone. */
static int check_rebuildable(const struct named *n, struct esdb_error *err) {
    const esdb_fold *f = n->fold;
    const bool reads_archives = f->archive.is_wanted && !(f->flags & ESDB_FOLD_NO_ARCHIVES);
    struct esdb_error why = {0};
    const int rc = es_projection_check_whole(n->db, n->made.query, n->sub->record.made_since, reads_archives,
                                             recreated_link(n), &why);
    return rc == ESDB_EINCOMPLETE && has_lost_only_other_types(n, reads_archives) ? 0 : es_pass_on(err, rc, &why);
}

/* Uses a state of this subscription, unless its selector was changed afterwards or it is stale. */
static int take_state(struct named *n, const struct esdb_event *e, struct esdb_error *err) {
    struct esdb_text state = fmt_json_get(e->data, "state");
    const bool keeps_state = n->fold->keeps_state;
    enum es_stale stale;
    bool schemas_differ;
    n->rebuilds = NULL;
    if (!fmt_text_is(fmt_json_get(e->data, "selector"), n->sub->record.selector))
        return 0;
    if (!state.at || !es_json_number(e->data, "position", &n->made.position))
        return es_fail(err, ESDB_ECORRUPT, "%s: version %" PRIu64 " is not a valid projection state", n->room,
                       e->version);
    if (!keeps_state && es_fold_is_of_other_zone(n->fold, fmt_json_get(e->data, "fold"), false))
        return es_fail_stream(err, ESDB_EUSAGE, n->name,
                              "its state was computed in another time zone; set TZ as before");
    if (!keeps_state && !es_fold_accepts(n->fold, fmt_json_get(e->data, "fold")))
        return es_fail_stream(err, ESDB_EUSAGE, n->name,
                              "its state was computed with different options or a different program");
    n->made.passed = n->info.position > n->made.position ? n->info.position : n->made.position;
    n->made.name = n->name;
    n->made.saved_us = e->epoch_us;
    if (es_sources_read(&n->made.sources, e->data, n->made.query) < 0)
        return es_fail(err, -ENOMEM, "%s", n->room);
    int rc = es_projection_check(n->db, &n->made, &stale, err);
    if (rc == 0)
        rc = es_schemas_compare(n->db, n->made.query, n->made.position, &schemas_differ, err);
    if (rc != 0)
        return rc;
    take_init_checksum(n, e->data);
    const bool outlasts_undeletion =
        stale == ES_STALE_BY_UNDELETION && keeps_state && check_rebuildable(n, NULL) == ESDB_EINCOMPLETE;
    if (stale != ES_NOT_STALE && !outlasts_undeletion)
        n->rebuilds = causes[stale];
    else
        n->rebuilds = schemas_differ && !keeps_state ? after_schema_change : flaws[n->flaw->kind];
    if (n->rebuilds) {
        es_buffer_release(&n->made.sources.names);
        n->made = (struct es_projection){.query = n->made.query};
        return 0;
    }
    n->is_kept = true;
    n->has_copies = n->made.sources.count > 0 || n->made.sources.is_any;
    if (!es_json_number(e->data, "delivered", &n->delivered))
        n->delivered = UINT64_MAX;
    n->schemas_end = n->made.position;
    rc = keeps_state ? take_over(n, e->data, schemas_differ, err) : 0;
    n->is_taken_over |= outlasts_undeletion;
    return rc == 0 ? begin_with_state(n, e->data, err) : rc;
}

static int load(struct named *n, bool anew, struct esdb_error *err) {
    esdb_cursor *cursor;
    struct esdb_event e;
    uint64_t created_us;
    int rc = es_stream_version_before(n->db, n->stream, UINT64_MAX, &n->version, err);
    if (rc < 0 || anew)
        return rc;
    if (n->info.position > n->info.start) /* it has had a state */
        n->rebuilds = "because its state was erased or lost";
    rc = n->version < 0 ? ESDB_END : es_stored_event(n->db, n->stream, (uint64_t)n->version, &cursor, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    if (es_json_number(e.data, "created_us", &created_us) && created_us == n->info.created_us)
        rc = take_state(n, &e, err);
    esdb_cursor_close(cursor);
    return rc;
}

static int encode(const struct named *n, struct es_buffer *b) {
    char room[ES_FOLD_SIGNATURE_ROOM], own_init[ES_FOLD_CHECKSUM_ROOM];
    es_fold_init_checksum(n->fold, own_init);
    const char *init = n->is_kept ? n->saved_init : own_init;
    es_put_object(b, NULL);
    es_put_number(b, "position", n->made.position);
    es_put_number(b, "created_us", n->info.created_us);
    es_put_number(b, "delivered", n->info.counts.delivered + n->fold->state[0].events);
    es_put_text(b, "fold", es_fold_signature(n->fold, room));
    if (init[0])
        es_put_string(b, "init", init);
    es_put_json(b, "selector", fmt_text(n->selector));
    es_sources_put(&n->made.sources, b);
    es_fold_put(b, "state", n->fold, &n->fold->state[0], true);
    es_put_end(b);
    return es_buffer_check(b);
}

/* Adds the state to a batch, unless it has an event that was erased meanwhile, whose compaction may be over by now. Yet another
 * erasure before the append causes a conflict, and so does a concurrent save. */
static int add_state(void *context, esdb_batch *b, struct esdb_error *err) {
    const struct named *n = context;
    enum es_stale stale;
    uint64_t end;
    int rc = esdb_end_position(n->db, &end, err);
    if (rc == 0)
        rc = es_projection_check(n->db, &n->made, &stale, err);
    if (rc < 0)
        return rc;
    if (stale == ES_STALE_BY_ERASURE)
        return FOLD_AGAIN;
    rc = es_copies_expect_no_erasure(b, n->db, end, err);
    if (rc == 0)
        rc = esdb_batch_expect(b, n->stream, n->version, err);
    return rc == 0 ? es_system_add(b, n->stream, "$folded", es_buffer_text(&n->data), err) : rc;
}

static int try_append(struct named *n, esdb_batch *b, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_receipt receipt;
    esdb_batch_clear(b);
    int rc = add_state(n, b, err);
    if (rc != 0)
        return rc;
    rc = esdb_append(n->db, b, 0, &receipt, &why);
    return es_copies_met_erasure(&why) ? SAVE_AGAIN : es_pass_on(err, rc, &why);
}

static int append_alone(struct named *n, struct esdb_error *err) {
    esdb_batch *b;
    int rc = SAVE_AGAIN;
    if (esdb_batch_open(&b) < 0)
        return es_fail(err, -ENOMEM, "%s", n->room);
    for (int i = 0; rc == SAVE_AGAIN && i < SAVE_TRIES; i++)
        rc = try_append(n, b, err);
    esdb_batch_close(b);
    return rc;
}

static int append_with_record(struct named *n, uint64_t made_since, bool accepts_removals, struct esdb_error *err) {
    struct es_sub_record record = n->sub->record;
    record.made_since = made_since;
    record.accepts_removals = accepts_removals;
    record.selector = strdup(n->selector);
    if (!record.selector)
        return es_fail(err, -ENOMEM, "%s", n->room);
    const struct es_sub_change change = {
        .kind = ES_SUB_CHANGED, .record = &record, .add_events = add_state, .context = n};
    const int rc = es_sub_carry_out(n->sub, &change, err);
    if (rc != 0) {
        free(record.selector);
        return rc;
    }
    free(n->sub->record.selector);
    record.version = n->sub->state.record;
    n->sub->record = record;
    return 0;
}

/* Saves state and position in one event. made_since goes into the subscription's record, because an erasure blanks the state. */
static int save(struct named *n, uint64_t made_since, struct esdb_error *err) {
    const struct es_sub_record *record = &n->sub->record;
    const bool is_beginning = !n->is_kept && !n->rebuilds; /* it would have been refused without consent */
    const bool accepts_removals = made_since > 0 && (is_beginning || n->fold->accepts_losses ||
                                                     record->accepts_removals || record->made_since == 0);
    n->made.position = n->made.passed = n->fold->end;
    n->made.is_unsaved = true;
    if (encode(n, &n->data) < 0)
        return es_fail(err, -ENOMEM, "%s", n->room);
    if (made_since == record->made_since && accepts_removals == record->accepts_removals &&
        strcmp(n->selector, record->selector) == 0)
        return append_alone(n, err);
    return append_with_record(n, made_since, accepts_removals, err);
}

/* ---- folding ---- */

static int note_source(void *context, const struct esdb_event *e, struct esdb_error *err) {
    struct named *n = context;
    return es_sources_add(&n->made.sources, e) < 0 ? es_fail(err, -ENOMEM, "%s", n->room) : 0;
}

/* Returns whether only folds can have moved the checkpoint since the state was saved, and none of them has met an event. */
static bool has_passed_nothing(const struct named *n) {
    return n->sub->record.owner == ES_SUB_OWNER_PROJECTION && n->delivered == n->info.counts.delivered;
}

/* Returns whether saving the state again would spare later runs the search of find_start(). */
static bool lacks_count(const struct named *n) {
    return n->sub->record.owner == ES_SUB_OWNER_PROJECTION && !has_passed_nothing(n) &&
           n->made.passed > n->made.position;
}

/* A run without new events only advances the checkpoint, and what retention removes before it is no loss. But an
 * earlier version of esdb let consumers move it, too: then there are events before it that the state lacks. */
static int find_start(const struct named *n, uint64_t *out, struct esdb_error *err) {
    struct esdb_query passed = *n->made.query;
    struct esdb_event e;
    esdb_cursor *c = NULL;
    *out = has_passed_nothing(n) ? n->made.passed : n->made.position;
    if (*out == n->made.passed)
        return 0;
    passed.from_position = n->made.position;
    passed.to_position = n->made.passed - 1;
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    int rc = esdb_cursor_resume(n->db, &passed, NULL, 0, &c, err);
    if (rc == 0 && esdb_cursor_next(c, &e, NULL) == ESDB_END) /* the fold meets anything else again */
        *out = n->made.passed;
    esdb_cursor_close(c);
    es_audience_swap(user);
    return rc;
}

static int fold_events(struct named *n, struct esdb_error *err) {
    struct esdb_query rest = *n->made.query;
    struct esdb_error why = {0}, what = {0};
    esdb_fold *f = n->fold;
    rest.from_position = n->made.position;
    f->resumes = n->is_kept;
    f->may_filter_types = rest.type_count > 0 || rest.match.len > 0;
    int rc = f->resumes ? find_start(n, &rest.from_position, err) : 0;
    if (rc < 0)
        return rc;
    f->copies = (struct es_fold_copies){note_source, n};
    rc = esdb_fold_read(f, n->db, &rest, &why);
    f->copies = (struct es_fold_copies){0};
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    es_fail_stream(&what, rc, n->name, "%s", why.text);
    if (!f->resumes || f->archive.source)
        return es_pass_on(err, rc, &what);
    return es_fold_refuse(f, &what, "--no-snapshot goes on without them", err);
}

/* Asked before folding, so that no warning describes a result that never comes. Asked again afterwards, since retention may run
 * until the cursor is open. */
static int check_rebuilt(struct named *n, struct esdb_error *err) {
    esdb_fold *f = n->fold;
    struct esdb_error why = {0}, what = {0};
    const int rc = check_rebuildable(n, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    const bool is_of_schemas = n->rebuilds == after_schema_change;
    const char *advice = is_of_schemas ? "--keep-state keeps it too; " STARTS_OVER : STARTS_OVER;
    if (f->flags & ESDB_FOLD_NO_ARCHIVES)
        advice = "without --no-archive, archived events are included; " STARTS_OVER;
    else if (n->rebuilds == flaws[n->flaw->kind])
        advice = "--no-snapshot keeps the state as it is; " STARTS_OVER;
    else if (n->rebuilds == causes[ES_STALE_BY_UNDELETION])
        advice = "--keep-state keeps the state as it is; " STARTS_OVER;
    es_fail_stream(
        &what, rc, n->name, "must be rebuilt %s, but %s%s", n->rebuilds, why.text,
        is_of_schemas ? "; it keeps its state if you undo that change with esdb-schema unregister and register" : "");
    return es_fold_refuse(f, &what, advice, err);
}

/* Saves a state that was folded from the first event. It remembers the removals up to now if it lacks some of their events, so that
 * only later ones keep it from being rebuilt. is_partial: selected events had been truncated. */
static int save_first(struct named *n, bool is_partial, struct esdb_error *err) {
    const esdb_fold *f = n->fold;
    const uint64_t since = n->rebuilds && !recreated_link(n)[0] ? n->sub->record.made_since : f->end;
    if (is_partial && f->archive.source)
        is_partial = es_projection_check_whole(n->db, n->made.query, 0, true, "", NULL) == ESDB_EINCOMPLETE;
    return save(n, is_partial && f->state[0].snapshot_version < 0 ? since : 0, err);
}

static int check_continued(const struct named *n, bool will_save, struct es_fold_flaw *flaw, struct esdb_error *err) {
    const struct es_fold_run run = {n->made.position, n->made.passed, n->has_copies, will_save};
    const int rc = es_fold_check_continued(n->fold, n->db, n->made.query, n->made.passed, flaw, err);
    return rc == 0 ? es_fold_check_links(n->fold, n->db, n->made.query, &run, flaw, err) : rc;
}

/* Returns whether this run accepts something at which the next one would stop, unless the state is saved again. */
static bool has_new_consent(const struct named *n) {
    struct es_fold_flaw flaw = {0};
    if (n->sub->record.made_since > 0 && !n->sub->record.accepts_removals)
        return true;
    return check_continued(n, false, &flaw, NULL) == ESDB_EINCOMPLETE || flaw.kind != ES_NO_FLAW;
}

/* Saves a state that was continued. */
static int save_continued(struct named *n, struct esdb_error *err) {
    bool schemas_differ;
    int rc = es_schemas_compare(n->db, n->made.query, n->schemas_end, &schemas_differ, err);
    if (rc != 0)
        return rc;
    /* If they have changed since the state was loaded, its new position could hide that from later runs. */
    if (schemas_differ)
        return FOLD_AGAIN;
    const struct es_sub_record *record = &n->sub->record;
    bool is_due = n->fold->state[0].events > 0 || n->is_taken_over || lacks_count(n);
    if (n->fold->accepts_losses)
        is_due = is_due || has_new_consent(n);
    else
        rc = check_continued(n, is_due, n->flaw, err);
    if (rc == 0 && n->flaw->kind != ES_NO_FLAW)
        return FOLD_AGAIN;
    if (rc != 0 || !is_due || es_fold_is_refused())
        return rc;
    return save(n, record->made_since, err);
}

static int go_on(struct named *n, struct esdb_error *err) {
    esdb_fold *f = n->fold;
    const bool is_partial =
        !n->is_kept && es_projection_check_whole(n->db, n->made.query, 0, false, "", NULL) == ESDB_EINCOMPLETE;
    /* A new projection of a stream that has lost its first events needs a snapshot, like any fold of that stream. */
    if (n->is_kept || (n->rebuilds && n->sub->record.accepts_removals))
        f->flags |= ESDB_FOLD_NO_SNAPSHOTS;
    else if (!is_partial)
        f->flags |= ESDB_FOLD_ALL_EVENTS;
    f->knows_removals = n->is_kept || n->rebuilds;
    int rc = is_partial && n->rebuilds ? check_rebuilt(n, err) : 0;
    if (rc == 0)
        rc = fold_events(n, err);
    if (rc == 0 && n->rebuilds)
        rc = check_rebuilt(n, err);
    if (rc < 0 || f->end == UINT64_MAX || f->state[0].missing) /* nothing was ever appended, or there is no state */
        return rc;
    if (es_fold_is_refused())
        return 0;
    struct esdb_subscription_counts counts = {.delivered = f->state[0].events};
    rc = n->is_kept ? save_continued(n, err) : save_first(n, is_partial, err);
    if (rc != 0 || es_fold_is_refused())
        return rc;
    es_fold_hint_at_init(f, n->name, n->saved_init, n->is_kept);
    return esdb_subscription_save(n->sub, f->end, &counts, ESDB_SAVE_LAZY, err);
}

/* flags: those that the fold was opened with. */
static int try_run(const struct named *held, bool anew, unsigned flags, struct esdb_error *err) {
    struct named n = *held;
    es_fold_clear(n.fold);
    n.fold->flags = flags;
    n.fold->init = es_buffer_text(&n.fold->given_init);
    int rc = load(&n, anew, err);
    if (rc == 0)
        rc = go_on(&n, err);
    es_buffer_release(&n.data);
    es_buffer_release(&n.made.sources.names);
    return rc;
}

static int run(const struct named *n, bool anew, struct esdb_error *err) {
    unsigned flags = n->fold->flags;
    int rc = FOLD_AGAIN;
    for (int i = 0; rc > 0 && i < FOLD_TRIES; i++)
        rc = try_run(n, anew, flags, err);
    return rc > 0 ? es_fail_stream(err, ESDB_EUNAVAILABLE, n->name, "events are being erased; try again") : rc;
}

/* A projection whose first run saved no state would hold back retention from position 0, and nobody would know of it. */
static int run_first(const struct named *n, bool anew, struct esdb_error *err) {
    int64_t before, after;
    int rc = es_stream_version_before(n->db, n->stream, UINT64_MAX, &before, err);
    if (rc < 0)
        return rc;
    rc = run(n, anew, err);
    const bool has_failed = rc < 0 || es_fold_is_refused() || (n->fold->count > 0 && n->fold->state[0].missing);
    if (has_failed && es_stream_version_before(n->db, n->stream, UINT64_MAX, &after, NULL) == 0 && after == before)
        (void)esdb_subscription_remove(n->sub, 0, NULL);
    return rc;
}

int esdb_fold_continue(esdb_fold *f, esdb *db, struct esdb_text name, const struct esdb_query *q, bool anew,
                       int timeout_ms, struct esdb_error *err) {
    struct es_fold_flaw flaw = {0};
    struct named n = {.fold = f, .db = db, .name = name, .flaw = &flaw};
    esdb_selector *selector = NULL;
    if (f->flags & ESDB_FOLD_PER_STREAM || f->kind == ESDB_FOLD_STATS)
        return es_fail(err, ESDB_EUSAGE, "a projection has a single state, and cannot compute statistics");
    if (f->count > 0)
        return es_fail(err, ESDB_EUSAGE, "this fold already has a state");
    if (q && q->flags & ESDB_WITH_ERASURES)
        return es_fail(err, ESDB_EUSAGE, "a projection takes no notices of erasures; it is rebuilt after one");
    f->is_projection = true;
    int rc = es_begin_read(db, (struct esdb_text){0}, err);
    if (rc == 0)
        rc = hold(&n, q, anew, timeout_ms, err);
    if (rc == 0)
        rc = esdb_selector_read(fmt_text(n.selector), &selector, err);
    if (rc == 0) {
        n.stream = fmt_name_join(n.room, FMT_FOLD_PREFIX, name);
        n.made.query = esdb_selector_query(selector);
        es_fold_note_zone(f, n.made.query->select);
        rc = n.is_new && n.info.position == n.info.start ? run_first(&n, anew, err) : run(&n, anew, err);
    }
    esdb_selector_close(selector);
    free(n.selector);
    esdb_subscription_close(n.sub);
    return rc;
}
