/* erase_states.c: see erase_states.h. */
#include "libcore/retention/erase_states.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/roll.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erased_states.h"
#include "libcore/retention/named_texts.h"
#include "libcore/retention/only_copies.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/snapshot/deleted_kinds.h"
#include "libcore/stream/origin.h"

struct search {
    struct es_erasing *x;
    esdb *db;
    struct es_named_texts texts;
    struct es_stream_filter scope;
    struct es_deleted_kinds deleted;
    struct es_buffer projections; /* struct es_saved_projection */
    struct es_buffer state;       /* of a snapshot that was compressed */
    struct esdb_text *names;      /* of all streams; NULL: not needed yet */
    size_t name_count;
    struct esdb_error *err;
};

/* The states of a stream come one after another. */
static int add_state(struct search *s, struct es_saved_state state) {
    const struct es_saved_state *first = (const struct es_saved_state *)(const void *)s->x->states.at;
    for (size_t i = s->x->states.len / sizeof state; i-- > 0 && fmt_text_equal(first[i].stream, state.stream);)
        if (fmt_text_equal(first[i].name, state.name) && first[i].is_aggregate == state.is_aggregate)
            return 0;
    if (es_pool_keep(&s->x->texts, &state.stream) < 0 || es_pool_keep(&s->x->texts, &state.name) < 0 ||
        es_buffer_add(&s->x->states, &state, sizeof state) < 0)
        return -ENOMEM;
    return 0;
}

/* ---- states of many streams ---- */

/* Sets *out if the state may contain this event, so that erasing it would discard the state. */
typedef int covers_fn(struct search *s, void *state, const struct esdb_event *e, bool *out);

/* Sets *out if the state is made from a selected stream, but from none of the selected events. */
static int outlasts(struct search *s, covers_fn *covers, void *state, bool *out) {
    bool is_discarded = false;
    int rc = 0;
    *out = false;
    for (size_t i = 0; rc == 0 && !is_discarded && i < s->x->count; i++)
        rc = covers(s, state, &s->x->events[i], &is_discarded);
    if (rc != 0 || is_discarded)
        return rc;
    if (!s->names)
        rc = es_readable_stream_names(s->db, FMT_TEXT(""), &s->names, &s->name_count, s->err);
    for (size_t i = 0; rc == 0 && !*out && i < s->name_count; i++)
        if (!fmt_is_system(s->names[i]) && es_stream_filter_wants(&s->scope, s->names[i]))
            rc = covers(s, state, &(struct esdb_event){.stream_id = s->names[i], .version = UINT64_MAX}, out);
    return rc;
}

static int projection_covers(struct search *s, void *state, const struct esdb_event *e, bool *out) {
    struct es_saved_projection *p = state;
    *out = !es_projection_is_older(&p->made, e->epoch_us) &&
           es_projection_may_contain(s->db, &p->made, &p->streams, e->stream_id, e->version);
    return 0;
}

struct link_snapshot {
    struct esdb_text sources;
    uint64_t saved_us;
};

static int link_snapshot_covers(struct search *s, void *state, const struct esdb_event *e, bool *out) {
    const struct link_snapshot *snapshot = state;
    return e->epoch_us > snapshot->saved_us ? 0 : es_link_sources_include(snapshot->sources, e->stream_id, out, s->err);
}

/* ---- projections ---- */

/* Returns NULL if a later state has replaced this one, or the projection was removed. */
static struct es_saved_projection *projection_of(const struct search *s, const struct esdb_event *e) {
    for (ES_EACH(es_saved_projection, p, s->projections))
        if (fmt_text_is(fmt_name_after(e->stream_id, FMT_FOLD_PREFIX), p->name) && e->epoch_us >= p->made.saved_us)
            return p;
    return NULL;
}

static int take_projection(void *context, const struct esdb_event *e) {
    struct search *s = context;
    bool does_outlast;
    int rc = e->binary ? 0 : es_named_texts_find(&s->texts, fmt_json_get(e->data, "state"), true);
    if (rc <= 0)
        return rc;
    struct es_saved_projection *p = projection_of(s, e);
    if (!p) {
        s->x->has_old_states = true;
        return 0;
    }
    rc = outlasts(s, projection_covers, p, &does_outlast);
    return rc == 0 && does_outlast ? add_state(s, (struct es_saved_state){FMT_TEXT(""), fmt_text(p->name), false}) : rc;
}

static int search_projections(struct search *s) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM;
    q.streams = &FMT_TEXT(FMT_FOLD_PREFIX "*");
    q.stream_count = 1;
    const int rc = es_saved_projections_load(s->db, &s->projections, s->err);
    return rc == 0 ? es_each_event(s->db, &q, take_projection, s, s->err) : rc;
}

/* ---- snapshots ---- */

/* Returns 1 if the snapshot contains one of the texts, 0, or an error. */
static int has_text(struct search *s, const struct esdb_event *e, const struct fmt_snapshot *snapshot) {
    if (!snapshot->zstd)
        return es_named_texts_find(&s->texts, e->data, snapshot->json);
    int rc =
        snapshot->size <= FMT_SNAPSHOT_STATE_MAX ? es_buffer_reserve(&s->state, snapshot->size + 1) : ESDB_ECORRUPT;
    if (rc == 0)
        rc = es_snapshot_decompress(e->data, s->state.chars, snapshot->size);
    return rc < 0 ? rc
                  : es_named_texts_find(&s->texts, (struct esdb_text){s->state.chars, snapshot->size}, snapshot->json);
}

static int take_snapshot(void *context, const struct esdb_event *e) {
    struct search *s = context;
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    struct fmt_snapshot snapshot;
    bool does_outlast;
    int rc = es_snapshot_decode(e, &snapshot) && !snapshot.deletes ? has_text(s, e, &snapshot) : 0;
    if (rc <= 0)
        return rc;
    if (es_deleted_kinds_include_record(&s->deleted, e->stream_id, e->version, &snapshot)) {
        s->x->has_old_states = true;
        return 0;
    }
    if (!fmt_is_link_stream(stream))
        does_outlast = !es_coverage_overlaps(&s->x->versions, es_origin_name(s->db->settings.user.store_id, stream), 0,
                                             snapshot.version);
    else if ((rc = outlasts(s, link_snapshot_covers, &(struct link_snapshot){snapshot.sources, e->epoch_us},
                            &does_outlast)) < 0)
        return rc;
    return does_outlast ? add_state(s, es_state_of_snapshot(stream, snapshot.metadata)) : 0;
}

static int search_snapshots(struct search *s) {
    struct esdb_text *records = NULL;
    size_t count = 0;
    int rc = es_readable_stream_names(s->db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &records, &count, s->err);
    if (rc == 0 && count > 0)
        rc = es_deleted_kinds_load(&s->deleted, s->db, UINT64_MAX, s->err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_text stream = fmt_name_after(records[i], FMT_SNAPSHOT_PREFIX);
        const struct esdb_query q = es_stream_query(&records[i], ESDB_WITH_SYSTEM);
        if (fmt_is_link_stream(stream) || es_stream_filter_wants(&s->scope, stream))
            rc = es_each_event(s->db, &q, take_snapshot, s, s->err);
    }
    free(records);
    return rc;
}

/* ---- both ---- */

static int search(struct search *s, const struct esdb_query *q) {
    int rc = es_named_texts_take(&s->texts, q);
    if (rc != 0 || s->texts.list.len == 0)
        return rc;
    rc = es_stream_filter_init(&s->scope, q, s->err);
    if (rc != 0)
        return rc;
    rc = search_snapshots(s);
    if (rc == 0)
        rc = search_projections(s);
    es_stream_filter_release(&s->scope);
    return rc;
}

/* A state that cannot be read must not prevent the erasure. */
int es_erasing_find_states(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct search s = {.x = x, .db = db, .err = &why};
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* the user has not asked for these reads */
    const int rc = search(&s, q);
    es_audience_swap(user);
    es_named_texts_release(&s.texts);
    es_deleted_kinds_release(&s.deleted);
    es_saved_projections_release(&s.projections);
    es_buffer_release(&s.state);
    free(s.names);
    if (rc == 0)
        return 0;
    es_fail(&why, rc, "saved states");
    if (es_is_shortage(rc))
        return es_pass_on(err, rc, &why);
    (void)es_failure(ES_WARN_INCOMPLETE_ERASURE, "cannot tell whether saved states keep a text of the filters: %s",
                     why.text);
    return 0;
}

int es_erasing_give_up_states(struct es_erasing *x, esdb *db, const struct es_state_guard *guard, bool is_dry_run,
                              struct esdb_error *err) {
    struct es_name_list names = {0};
    int rc = 0;
    for (ES_EACH(es_saved_state, state, x->states)) {
        if (es_state_guard_keeps(guard, *state))
            continue;
        if (!is_dry_run)
            rc = es_state_erase(db, *state, err);
        if (rc != 0)
            break;
        es_name_list_add_state(&names, *state);
        x->given_up++;
    }
    if (x->given_up > 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "the erasure %s %s, which contained a text of the filters",
                is_dry_run ? "would give up" : "gives up", es_name_list_end(&names));
    es_buffer_release(&names.text);
    return rc == 0 && !is_dry_run && (x->given_up > 0 || x->has_old_states) ? es_roll_now(db, err) : rc;
}
