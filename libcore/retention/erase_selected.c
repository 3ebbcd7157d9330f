/* erase_selected.c: see erase_selected.h. */
#include "libcore/retention/erase_selected.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "format/text/utf8.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/archive_presence.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erase.h"
#include "libcore/retention/erase_ids.h"
#include "libcore/retention/erase_progress.h"
#include "libcore/retention/erase_snapshots.h"
#include "libcore/retention/erase_states.h"
#include "libcore/retention/only_copies.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/stream/erase_by_id.h"
#include "libcore/stream/origin.h"

struct search {
    struct es_erasing *x;
    esdb *db;
    esdb_archive *other;             /* may be NULL */
    esdb_archive *by_policy;         /* a chain */
    struct es_stream_filter streams; /* that are selected */
    esdb_upcaster *upcaster;         /* NULL: events are taken as they are stored */
    const struct esdb_query *query;  /* with it */
    struct es_buffer failures;       /* likewise: struct esdb_event with the positions of those that cannot be upcast */
    struct es_id_search by_id;       /* only in a search by id */
    int (*take)(struct search *s, const struct esdb_event *e, struct esdb_error *err);
};

static int add(struct search *s, const struct esdb_event *e, struct esdb_error *err) {
    struct es_erasing *x = s->x;
    struct esdb_event kept = {.position = e->position,
                              .version = e->version,
                              .epoch_us = e->epoch_us,
                              .stream_id = e->stream_id,
                              .event_type = e->event_type,
                              .event_id = e->event_id};
    bool is_gone;
    int rc = es_version_is_gone(s->db, e->stream_id, e->version, &is_gone, err);
    if (rc < 0 || is_gone)
        return rc;
    if (es_pool_keep(&x->texts, &kept.stream_id) < 0 || es_pool_keep(&x->texts, &kept.event_type) < 0 ||
        es_pool_keep(&x->texts, &kept.event_id) < 0 || es_buffer_add(&x->list, &kept, sizeof kept) < 0)
        return es_fail(err, -ENOMEM, "the events to erase");
    return 0;
}

/* Takes an event, or notes one that cannot be upcast. Returns any other result. */
static int take_result(struct search *s, int rc, const struct esdb_event *e, struct esdb_error *why) {
    if (rc != ESDB_EINVALID || !s->upcaster)
        return rc == 0 ? s->take(s, e, why) : rc;
    const struct esdb_event failure = {.position = why->offset};
    *why = (struct esdb_error){0};
    return es_buffer_add(&s->failures, &failure, sizeof failure) < 0 ? es_fail(why, -ENOMEM, "the events to erase") : 0;
}

static int find_logged(struct search *s, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c = NULL;
    int rc = esdb_cursor_resume(s->db, q, NULL, 0, &c, err);
    while (rc == 0) {
        rc = s->upcaster ? esdb_upcaster_read(s->upcaster, c, &e, err) : esdb_cursor_next(c, &e, err);
        rc = take_result(s, rc, &e, err);
    }
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

static int next_archived(void *cursor, struct esdb_event *e, struct esdb_error *err) {
    return esdb_archive_cursor_next(cursor, e, err);
}

static int find_archived(struct search *s, esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_archive_cursor *c = NULL;
    int rc = esdb_archive_cursor_open(a, q, &c, &why);
    while (rc == 0) {
        rc = s->upcaster ? esdb_upcaster_next(s->upcaster, next_archived, c, &e, &why) : next_archived(c, &e, &why);
        rc = take_result(s, rc, &e, &why);
    }
    esdb_archive_cursor_close(c);
    if (rc == ESDB_EHISTORY) /* their versions mean other events here */
        s->x->gap = why;
    return rc == ESDB_END || rc == ESDB_EHISTORY ? 0 : es_pass_on(err, rc, &why);
}

/* Returns the location outside the store that follows `a`, or the first one for NULL. */
static esdb_archive *next_location(const struct search *s, const esdb_archive *a) {
    if (!a && s->other)
        return s->other;
    return a == s->other ? s->by_policy : a->companion;
}

/* Comes before the search, which thus cannot lack an archive that comes back meanwhile and is listed here. */
static int list_archives(struct search *s, struct esdb_error *err) {
    struct es_buffer keys = {0};
    int rc = esdb_end_position(s->db, &s->x->pass.end, err);
    if (rc == 0)
        rc = es_key_list_of_store(s->db, &keys, err);
    for (esdb_archive *a = NULL; rc == 0 && (a = next_location(s, a));)
        rc = es_key_list_of(a, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&s->x->pass.listed, s->db, es_buffer_text(&keys), err);
    es_buffer_release(&keys);
    return rc;
}

static int find_in_archives(struct search *s, const struct esdb_query *q, struct esdb_error *err) {
    esdb_archive *own = NULL;
    int rc = esdb_archive_open(s->db, NULL, ESDB_READ, &own, err);
    if (rc == 0)
        rc = find_archived(s, own, q, err);
    esdb_archive_close(own);
    for (esdb_archive *a = NULL; rc == 0 && (a = next_location(s, a));)
        rc = find_archived(s, a, q, err);
    return rc;
}

static int by_position(const void *a, const void *b) {
    const struct esdb_event *x = a, *y = b;
    return (x->position > y->position) - (x->position < y->position);
}

/* Until compaction, the log has archived events too. */
static void sort(struct es_erasing *x) {
    const size_t found = x->list.len / sizeof *x->events;
    x->count = 0;
    x->events = (struct esdb_event *)(void *)x->list.at;
    if (found > 0)
        qsort(x->events, found, sizeof *x->events, by_position);
    for (size_t i = 0; i < found; i++)
        if (x->count == 0 || x->events[i].position != x->events[x->count - 1].position)
            x->events[x->count++] = x->events[i];
    x->list.len = x->count * sizeof *x->events;
}

static int list_versions(struct es_erasing *x, const esdb *db, struct esdb_error *err) {
    for (ES_EACH(esdb_event, e, x->list))
        es_coverage_put(&x->versions, es_origin_name(db->settings.user.store_id, e->stream_id), e->version, e->version);
    return es_coverage_join(&x->versions, err);
}

/* ---- events that match after upcasting ---- */

static bool selects_type(const struct esdb_query *q, struct esdb_text type) {
    for (size_t i = 0; i < q->type_count; i++)
        if (esdb_pattern_match(q->types[i], type))
            return true;
    return q->type_count == 0;
}

static bool may_upcast(esdb *db, const struct esdb_query *q) {
    const struct esdb_schema *def;
    esdb_schemas *schemas;
    bool found = false;
    if (esdb_schemas_open(db, UINT64_MAX, &schemas, NULL) < 0)
        return true; /* the upcaster then fails too */
    for (size_t i = 0; !found && (def = esdb_schemas_at(schemas, i)); i++)
        found = (def->version > 1 || def->former_type_count > 0) && selects_type(q, def->event_type);
    esdb_schemas_close(schemas);
    return found;
}

/* An upcaster gives the events of all names of a type. But a former name must not erase the events that have the present one. */
static int add_upcast(struct search *s, const struct esdb_event *e, struct esdb_error *err) {
    return selects_type(s->query, e->event_type) ? add(s, e, err) : 0;
}

/* Returns the position of an event that could not be upcast, and is not erased anyway, or UINT64_MAX. */
static uint64_t find_undecided(const struct search *s) {
    for (ES_EACH(esdb_event, e, s->failures))
        if (s->x->count == 0 || !bsearch(e, s->x->events, s->x->count, sizeof *e, by_position))
            return e->position;
    return UINT64_MAX;
}

/* A step may have moved a field or renamed the type. A failure must not prevent the erasure of what was found, and its text may quote
 * an event. */
static int find_upcast(struct search s, struct esdb_query q, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_query stored;
    q.flags |= ESDB_UPCAST;
    s.query = &q;
    s.take = add_upcast;
    int rc = esdb_upcaster_open(s.db, &q, &stored, &s.upcaster, &why);
    if (rc == 0)
        rc = find_logged(&s, &stored, &why);
    if (rc == 0)
        rc = find_in_archives(&s, &stored, &why);
    esdb_upcaster_close(s.upcaster);
    sort(s.x);
    const uint64_t undecided = find_undecided(&s);
    es_buffer_release(&s.failures);
    if (es_is_shortage(rc))
        return es_pass_on(err, rc, &why);
    if (undecided != UINT64_MAX)
        (void)es_failure(ES_WARN_INCOMPLETE_ERASURE,
                         "the event at position %" PRIu64
                         " cannot be upcast, so it was tested only as it is stored; esdb-read "
                         "--upcast says why",
                         undecided);
    else if (rc < 0)
        (void)es_failure(ES_WARN_INCOMPLETE_ERASURE,
                         "cannot tell whether more events match after upcasting; esdb-read --upcast says why");
    return 0;
}

/* ---- what the search cannot reach ---- */

static int check_archives(struct search *s, struct esdb_error *err) {
    struct esdb_error why = {0};
    for (esdb_archive *a = NULL; (a = next_location(s, a));) {
        if (es_archive_seems_absent(a))
            es_archive_fail_absent(a, &s->x->gap);
        else
            es_archive_pass_add_place(&s->x->pass, a);
    }
    if (s->x->gap.code != 0)
        return 0;
    int rc = es_archives_check_listed(s->db, &s->x->pass.listed, s->x->pass.end, &why);
    s->x->pass.lacks_nothing = rc == 0;
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    s->x->gap = why;
    return 0;
}

static bool was_found(const struct es_erasing *x, const struct es_copy_source *original) {
    for (size_t i = 0; i < x->count; i++)
        if (x->events[i].version == original->version &&
            fmt_text_equal(x->events[i].stream_id, es_copy_source_stream(original)))
            return true;
    return false;
}

/* A link's program may have changed what the filters look at, so the copy is only reported. */
static int note_if_orphan(struct search *s, const struct esdb_event *copy, struct esdb_error *err) {
    struct es_copy_source original;
    struct es_event_trace trace;
    bool is_gone;
    if (!es_copy_source_of(copy->stream_id, copy->metadata, &original))
        return 0;
    const struct esdb_text stream = es_copy_source_stream(&original);
    if (!es_stream_filter_wants(&s->streams, stream))
        return 0;
    int rc = es_stream_trace(s->db, stream, original.version, &trace, err);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        return rc;
    if ((rc == 0 && trace.checksum != 0) || was_found(s->x, &original))
        return 0;
    rc = es_version_is_gone(s->db, stream, original.version, &is_gone, err);
    if (rc < 0 || is_gone)
        return rc;
    es_fail(&s->x->gap, ESDB_EINCOMPLETE,
            "not erased: a link has a matching copy of an event that was scavenged; erase it by its id: --erase %s",
            ES_SHELL_TEXT(copy->event_id));
    return ESDB_END;
}

static int check_copies(struct search *s, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query copies = *q;
    copies.flags = ESDB_WITH_SYSTEM | ES_WITH_HIDDEN;
    copies.streams = &FMT_TEXT(FMT_LINK_PREFIX "*");
    copies.stream_count = 1;
    int rc = es_stream_filter_init(&s->streams, q, err);
    if (rc < 0)
        return rc;
    s->take = note_if_orphan;
    rc = find_logged(s, &copies, err);
    if (rc == 0)
        rc = find_in_archives(s, &copies, err);
    es_stream_filter_release(&s->streams);
    return rc;
}

/* ---- dry runs ---- */

static int add_once(void *context, const struct es_copy_source *event, uint64_t epoch_us, struct esdb_error *err) {
    struct search *s = context;
    struct es_erasing *x = s->x;
    const struct esdb_event e = {.stream_id = es_copy_source_stream(event),
                                 .version = event->version,
                                 .epoch_us = epoch_us,
                                 .event_type = FMT_TEXT(""),
                                 .event_id = s->by_id.id};
    const int rc = was_found(x, event) ? 0 : add(s, &e, err);
    x->events = (struct esdb_event *)(void *)x->list.at;
    x->count = x->list.len / sizeof *x->events;
    return rc;
}

static int take_with_id(struct search *s, const struct esdb_event *e, struct esdb_error *err) {
    return es_id_search_take(&s->by_id, e, err);
}

int es_erasing_find_id(struct es_erasing *x, esdb *db, struct esdb_text id, struct esdb_text source,
                       esdb_archive *other, struct esdb_error *err) {
    const struct esdb_text streams[] = {FMT_TEXT("*"), FMT_TEXT(FMT_LINK_PREFIX "*")};
    struct search s = {.x = x, .db = db, .other = other, .take = take_with_id};
    char room[ES_MADE_ID_ROOM];
    struct esdb_query q;
    s.by_id = (struct es_id_search){.source = source, .take = add_once, .context = &s};
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM | ES_WITH_HIDDEN;
    q.streams = streams;
    q.stream_count = sizeof streams / sizeof *streams;
    q.ids = &s.by_id.id;
    q.id_count = 1;
    int rc = es_id_as_stored(id, source, room, &s.by_id.id, err);
    if (rc == 0)
        rc = es_id_search_log(db, &s.by_id, err);
    if (rc == 0)
        (void)es_archive_open_directories(db, ESDB_READ, &s.by_policy, &x->gap);
    if (rc == 0)
        rc = list_archives(&s, err);
    if (rc == 0)
        rc = find_in_archives(&s, &q, err);
    if (rc == 0)
        rc = check_archives(&s, err);
    esdb_archive_close(s.by_policy);
    return rc;
}

/* ---- asking first ---- */

/* What only repeats an unfinished erasure was decided when that began. */
static int ask(const struct es_erasing *x, esdb *db, const struct es_erasure_request *request,
               struct es_state_guard *guard, struct esdb_error *err) {
    const struct es_erasure_record *repeated = NULL;
    struct es_erasure_records records;
    bool is_new = false;
    (void)es_erasure_records_load(db, &records, NULL); /* the erasure reports a failure */
    for (size_t i = 0; i < x->count; i++) {
        const struct esdb_event *e = &x->events[i];
        const struct es_erasure_record *r = es_erasure_find_recorded(db, &records, request, e);
        if (r)
            repeated = r;
        else if (es_state_guard_has_work(guard))
            es_state_guard_ask(guard, e->stream_id, &(struct es_erased_event){e->version, e->epoch_us, 0});
        is_new |= !r;
    }
    for (ES_EACH(es_saved_state, state, x->states))
        es_state_guard_note_text(guard, *state);
    if (repeated && !is_new)
        es_state_guard_recall(guard, repeated->choice);
    es_erasure_records_release(&records);
    return es_state_guard_check(guard, err);
}

static bool has_streams(esdb *db, const char *prefix) {
    struct esdb_text *names = NULL;
    size_t count = 0;
    const int rc = es_readable_stream_names(db, fmt_text(prefix), &names, &count, NULL);
    free(names);
    return rc != 0 || count > 0;
}

static int take_with_own_id(struct search *s, const struct esdb_event *e, struct esdb_error *err) {
    s->by_id.id = e->event_id;
    return es_id_search_take(&s->by_id, e, err);
}

/* Archives are read only if there are any, and some event is neither in them nor in the log: otherwise no state is at risk. */
static void find_archived_ids(struct search *s, const struct es_erasure_request *request) {
    const struct esdb_text streams[] = {FMT_TEXT("*"), FMT_TEXT(FMT_LINK_PREFIX "*")};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM;
    q.streams = streams;
    q.stream_count = sizeof streams / sizeof *streams;
    if (!es_erasure_needs_record(s->db) || es_archives_complete(s->db, &q))
        return;
    q.flags |= ES_WITH_HIDDEN;
    q.ids = request->ids;
    q.id_count = request->id_count;
    for (esdb_archive *a = s->db->archives; a; a = a->next)
        (void)find_archived(s, a, &q, NULL);
}

/* What cannot be searched here cannot be erased either, and the erasure reports that. */
int es_erasing_ask_of_ids(esdb *db, const struct es_erasure_request *request, struct es_state_guard *guard,
                          struct esdb_error *err) {
    struct es_erasing x = {0};
    struct search s = {.x = &x, .db = db, .take = take_with_own_id};
    struct esdb_error why = {0};
    int rc = 0;
    if (!has_streams(db, FMT_FOLD_PREFIX) && !has_streams(db, FMT_SNAPSHOT_PREFIX))
        return 0;
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    s.by_id = (struct es_id_search){.source = request->source, .take = add_once, .context = &s};
    for (size_t i = 0; !es_is_shortage(rc) && i < request->id_count; i++) {
        s.by_id.id = request->ids[i];
        why.code = 0;
        rc = es_id_search_log(db, &s.by_id, &why);
    }
    find_archived_ids(&s, request);
    es_audience_swap(user);
    rc = es_is_shortage(rc) ? es_pass_on(err, rc, &why) : ask(&x, db, request, guard, err);
    es_erasing_release(&x);
    return rc;
}

static int warn_of_needs(const struct es_erasing *x, esdb *db, struct esdb_error *err) {
    struct es_needs needs = {.db = db, .asks_first = true};
    struct es_buffer kept = {0};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < x->count; i++) {
        const struct esdb_event *e = &x->events[i];
        es_buffer_clear(&kept);
        rc = db->keeper->list(db->keeper->context, e->stream_id, &(struct es_erased_event){e->version, e->epoch_us, 0},
                              &kept, err);
        needs.spared = es_buffer_text(&kept);
        es_needs_note(&needs,
                      &(struct es_loss){ES_LOSS_ERASURE, e->stream_id, e->version, e->version + 1, e->epoch_us});
    }
    es_needs_warn(&needs, true);
    es_needs_release(&needs);
    es_buffer_release(&kept);
    return rc;
}

int es_erasing_preview(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_text source,
                       const struct esdb_consent *consent, struct esdb_error *err) {
    struct es_state_guard guard;
    int rc = es_state_guard_open(&guard, db, consent, err);
    if (rc == 0)
        rc = ask(x, db, &(struct es_erasure_request){.selection = q, .source = source}, &guard, err);
    if (rc == 0)
        rc = warn_of_needs(x, db, err);
    if (rc == 0)
        rc = es_erasing_give_up_states(x, db, &guard, true, err);
    es_state_guard_close(&guard);
    return rc;
}

/* ---- finding and erasing ---- */

/* The log comes first, because events move from there to the archives. */
int es_erasing_find(struct es_erasing *x, esdb *db, const struct esdb_query *q, esdb_archive *other,
                    struct esdb_error *err) {
    struct esdb_query hidden_too = *q;
    struct search s = {.x = x, .db = db, .other = other, .take = add};
    hidden_too.flags |= ES_WITH_HIDDEN;
    int rc = es_erasure_catch_up(db, err);
    if (rc == 0)
        rc = es_archive_note_inherited(db, err);
    if (rc == 0)
        rc = find_logged(&s, &hidden_too, err);
    if (rc == 0 && db->flags & ESDB_APPEND)
        (void)es_archives_gather(db, &x->gap);
    if (rc == 0)
        (void)es_archive_open_directories(db, db->flags & ESDB_APPEND, &s.by_policy, &x->gap);
    if (rc == 0)
        rc = list_archives(&s, err);
    if (rc == 0)
        rc = find_in_archives(&s, &hidden_too, err);
    if (rc == 0)
        sort(x);
    if (rc == 0 && esdb_query_has_filter(q) && may_upcast(db, q))
        rc = find_upcast(s, hidden_too, err);
    if (rc == 0)
        rc = list_versions(x, db, err);
    if (rc == 0)
        rc = es_erasing_find_states(x, db, q, err);
    if (rc == 0)
        rc = check_archives(&s, err);
    if (rc == 0 && x->gap.code == 0) {
        es_erasing_warn_of_snapshots(x, db, q);
        rc = check_copies(&s, q, err);
    }
    esdb_archive_close(s.by_policy);
    return rc;
}

/* In case of a crash, a new erasure goes on record first, and archives come off an older record last. */
static int apply(struct es_erasing *x, esdb *db, const struct es_erasure_request *request, struct esdb_error *err) {
    int rc = es_erasure_note_intended(db, request, x->pass.end, err);
    if (rc >= 0)
        rc = es_erasure_note_begun(db, request, &x->pass, err);
    if (rc < 0)
        return rc;
    rc = es_events_erase(db, x->events, x->count, request->reason, &x->erased, err);
    if (x->erased == x->count) {
        /* The log has them all now, so compaction makes up for a failure in the archives. */
        const int noted = es_erasure_note_repeated(db, request, &x->pass, err);
        rc = rc < 0 ? rc : noted;
    }
    return x->erased > 0 ? es_erasure_result_once_begun(rc, err) : rc;
}

int es_erasing_apply(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_text reason,
                     const struct esdb_consent *consent, struct esdb_error *err) {
    struct es_erasure_request request = {.selection = q, .reason = reason};
    struct es_state_guard guard;
    if (!fmt_utf8_valid(reason.at, reason.len, NULL))
        return es_fail(err, ESDB_EINVALID, "the reason is not valid UTF-8");
    int rc = es_state_guard_open(&guard, db, consent, err);
    if (rc == 0)
        rc = ask(x, db, &request, &guard, err);
    request.choice = es_buffer_text(&guard.choice);
    if (rc == 0)
        rc = es_erasing_give_up_states(x, db, &guard, false, err);
    if (rc == 0)
        rc = apply(x, db, &request, err);
    es_state_guard_close(&guard);
    return rc;
}

void es_erasing_release(struct es_erasing *x) {
    es_buffer_release(&x->list);
    es_coverage_release(&x->versions);
    es_buffer_release(&x->states);
    es_pool_release(&x->texts);
    es_archive_pass_release(&x->pass);
}
