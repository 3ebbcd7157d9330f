#include "libcore/query/projection.h"

#include <errno.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/forgotten_streams.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/query/selected_tombstones.h"

/* ---- sources ---- */

static struct esdb_text next_source(const struct es_sources *s, size_t *at) {
    struct esdb_text name = {(const char *)s->names.at + *at + 1, s->names.at[*at]};
    *at += 1 + name.len;
    return name;
}

static bool has_source(const struct es_sources *s, struct esdb_text stream) {
    bool found = s->is_any;
    for (size_t at = 0; !found && at < s->names.len;)
        found = fmt_text_equal(next_source(s, &at), stream);
    return found;
}

static int add_source(struct es_sources *s, struct esdb_text stream) {
    uint8_t len = (uint8_t)stream.len;
    if (has_source(s, stream))
        return 0;
    if (s->count == ES_SOURCES_MAX || stream.len > UINT8_MAX || fmt_is_system(stream)) {
        s->is_any = true;
        return 0;
    }
    s->count++;
    int rc = es_buffer_add(&s->names, &len, 1);
    return rc == 0 ? es_buffer_add(&s->names, stream.at, stream.len) : rc;
}

int es_sources_add(struct es_sources *s, const struct esdb_event *e) {
    const struct fmt_system_stream *row = fmt_system_stream_of(e->stream_id);
    struct es_copy_source source;
    if (s->is_any || !row || !(row->flags & FMT_HOLDS_COPIES))
        return 0;
    if (row->owner == FMT_OWNER_STREAM)
        return add_source(s, fmt_system_stream_owner(row, e->stream_id));
    if (es_copy_source_of(e->stream_id, e->metadata, &source))
        return add_source(s, es_copy_source_stream(&source));
    s->is_any = true;
    return 0;
}

bool es_may_select_system(const struct esdb_query *q) {
    bool may = q->flags & ESDB_WITH_SYSTEM;
    for (size_t i = 0; i < q->stream_count; i++)
        may |= fmt_is_system(q->streams[i]);
    return may;
}

int es_sources_read(struct es_sources *s, struct esdb_text data, const struct esdb_query *q) {
    struct esdb_text list = fmt_json_get(data, "sources"), string;
    struct fmt_json_walk w;
    char name[FMT_STREAM_ID_MAX];
    int rc = 0;
    if (!list.at || list.at[0] != '[') {
        s->is_any = es_may_select_system(q);
        return 0;
    }
    fmt_json_walk_init(&w, list);
    while (rc == 0 && fmt_json_element(&w, &string)) {
        size_t len = string.at[0] == '"' ? fmt_json_decode(string, name, sizeof name) : SIZE_MAX;
        if (len > sizeof name)
            s->is_any = true;
        else
            rc = add_source(s, (struct esdb_text){name, len});
    }
    return rc;
}

int es_sources_put(const struct es_sources *s, struct es_buffer *out) {
    if (s->is_any) {
        es_put_null(out, "sources");
        return es_buffer_check(out);
    }
    es_put_array(out, "sources");
    for (size_t at = 0; at < s->names.len;)
        es_put_text(out, NULL, next_source(s, &at));
    es_put_array_end(out);
    return es_buffer_check(out);
}

/* ---- what has changed since ---- */

struct check {
    esdb *db;
    const struct es_projection *p;
    struct es_stream_filter streams;
    struct es_forgotten_streams forgotten;
    enum es_stale found;
    struct esdb_error *err;
};

static void note(struct check *c, enum es_stale cause) {
    if (cause > c->found)
        c->found = cause;
}

/* Without a trace, an event counts as earlier. */
bool es_projection_may_contain(esdb *db, const struct es_projection *p, struct es_stream_filter *selected,
                               struct esdb_text stream, uint64_t version) {
    struct es_event_trace trace;
    if (!has_source(&p->sources, stream) && !es_stream_filter_wants(selected, stream))
        return false;
    return es_stream_trace(db, stream, version, &trace, NULL) != 0 || trace.position < p->position;
}

/* An erasure keeps only a state that was saved before it. A run that it interrupts begins again from that one. */
static int check_erasure(struct check *c, struct esdb_text stream, const struct esdb_event *e) {
    struct es_erased_event erased = {0}; /* of a permanent deletion: version 0 */
    const bool is_hash = fmt_is_system(stream);
    if (!c->p->is_unsaved &&
        es_kept_states_include_copy(es_kept_states_of(e), (struct es_saved_state){.name = c->p->name}, c->p->position))
        return 0;
    if (is_hash && !c->p->is_unsaved)
        return es_forgotten_streams_add(&c->forgotten, &c->streams, e, c->p->position);
    (void)es_erased_event_read(e, &erased);
    if (!is_hash && (es_projection_is_older(c->p, erased.epoch_us) ||
                     !es_projection_may_contain(c->db, c->p, &c->streams, stream, erased.version)))
        return 0;
    note(c, ES_STALE_BY_ERASURE);
    return ESDB_END;
}

static int check_forgotten(struct check *c, struct esdb_error *err) {
    const struct es_sources *sources = &c->p->sources;
    bool is_erased = sources->is_any;
    for (size_t at = 0; !is_erased && at < sources->names.len;)
        is_erased = es_forgotten_streams_include(&c->forgotten, next_source(sources, &at));
    const int rc = is_erased ? 0 : es_forgotten_streams_selected(&c->forgotten, c->db, &c->streams, &is_erased, err);
    if (is_erased)
        note(c, ES_STALE_BY_ERASURE);
    return rc;
}

/* Finds out whether events have come back that were deleted when the store ended at `position`. */
static int check_undeletion(struct check *c, struct esdb_text stream, uint64_t position, struct esdb_error *err) {
    struct es_stream_tombstones then, now;
    int rc = es_tombstones_of(c->db, stream, position, &then, err);
    if (rc == 0)
        rc = es_tombstones_of(c->db, stream, UINT64_MAX, &now, err);
    if (rc < 0)
        return rc;
    if (now.deleted_before < then.deleted_before)
        note(c, ES_STALE_BY_UNDELETION);
    return 0;
}

static int check_record(void *context, const struct esdb_event *e) {
    struct check *c = context;
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    if (fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_ERASED)) ||
        fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_CLOSED)))
        return check_erasure(c, stream, e);
    if (c->found >= ES_STALE_BY_UNDELETION || !es_stream_filter_wants(&c->streams, stream))
        return 0;
    int rc = check_undeletion(c, stream, c->p->position, c->err);
    return rc == 0 && c->p->passed > c->p->position ? check_undeletion(c, stream, c->p->passed, c->err) : rc;
}

static int check_records(struct check *c, struct esdb_error *err) {
    static const enum fmt_tombstone_kind kinds[] = {FMT_TOMBSTONE_UNDELETED, FMT_TOMBSTONE_CLOSED,
                                                    FMT_TOMBSTONE_ERASED};
    struct esdb_text types[sizeof kinds / sizeof *kinds];
    struct esdb_query q = es_erasures_query(c->p->position);
    q.types = types;
    q.type_count = sizeof kinds / sizeof *kinds;
    for (size_t i = 0; i < q.type_count; i++)
        types[i] = fmt_text(fmt_tombstone_type(kinds[i]));
    return es_each_event(c->db, &q, check_record, c, err);
}

int es_projection_check(esdb *db, const struct es_projection *p, enum es_stale *out, struct esdb_error *err) {
    struct check c = {.db = db, .p = p, .err = err};
    int rc = es_stream_filter_init(&c.streams, p->query, err);
    if (rc < 0)
        return rc;
    rc = check_records(&c, err);
    if (rc == 0 && c.found != ES_STALE_BY_ERASURE && c.forgotten.hashes.len > 0)
        rc = check_forgotten(&c, err);
    es_forgotten_streams_release(&c.forgotten);
    es_stream_filter_release(&c.streams);
    if (rc == 0)
        *out = c.found;
    return rc;
}

int es_projection_is_erased(esdb *db, struct esdb_text name, struct esdb_text data, uint64_t saved_us, bool *out,
                            struct esdb_error *err) {
    struct es_projection p = {.name = name, .saved_us = saved_us};
    enum es_stale stale = ES_NOT_STALE;
    struct esdb_text json;
    esdb_selector *selector;
    *out = false;
    if (!es_json_number(data, "position", &p.position) || !fmt_json_find(data, "selector", &json))
        return 0;
    int rc = esdb_selector_read(json, &selector, err);
    if (rc < 0)
        return rc;
    p.query = esdb_selector_query(selector);
    p.passed = p.position;
    if (es_sources_read(&p.sources, data, p.query) < 0)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    else
        rc = es_projection_check(db, &p, &stale, err);
    *out = stale == ES_STALE_BY_ERASURE;
    es_buffer_release(&p.sources.names);
    esdb_selector_close(selector);
    return rc;
}

/* ---- whether it can be made again ---- */

static int fail_as_removed(struct esdb_text stream, struct esdb_error *err) {
    return es_fail(err, ESDB_EINCOMPLETE, "older events of %.*s were removed", (int)stream.len, stream.at);
}

static int require_archived(void *unused, const struct es_removal *r, struct esdb_error *err) {
    (void)unused;
    return r->archived ? 0 : fail_as_removed(r->stream, err);
}

/* Fails if retention has removed one of the versions from `first` on without archiving it. */
static int check_archived(esdb *db, struct esdb_text stream, uint64_t first, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, 0);
    struct es_stream_filter filter;
    q.from_version = first;
    int rc = es_stream_filter_init(&filter, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(db, &filter, &q, 0, UINT64_MAX, require_archived, NULL, err);
    es_stream_filter_release(&filter);
    return rc;
}

static int check_stream_whole(esdb *db, struct esdb_text stream, uint64_t since, bool with_archive,
                              struct esdb_error *err) {
    struct es_stream_tombstones then, now;
    int rc = es_tombstones_of(db, stream, since, &then, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream, UINT64_MAX, &now, err);
    if (rc < 0)
        return rc;
    uint64_t needed = MAX(then.truncated_before, now.deleted_before);
    /* No state needs erased versions. A restore marks those that it skips as erased too. */
    for (uint64_t from, to; now.erased.len > 0 && fmt_tombstone_next_erased(&now.erased, &from, &to);)
        if (from <= needed && needed <= to)
            needed = to + 1;
    if (now.truncated_before <= needed)
        return 0;
    if (!with_archive || now.archived_from > needed)
        return fail_as_removed(stream, err);
    return check_archived(db, stream, needed, err);
}

int es_projection_check_whole(esdb *db, const struct esdb_query *q, uint64_t since, bool with_archive,
                              const char *excepted, struct esdb_error *err) {
    struct es_stream_filter filter;
    struct es_tombstones *tombstones = NULL;
    int rc = es_stream_filter_init(&filter, q, err);
    if (rc < 0)
        return rc;
    rc = es_tombstones_open_selected(db, &filter, 0, UINT64_MAX, &tombstones, err);
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        if (!e->name_len || e->truncated_before <= e->deleted_before || e->first_version == UINT64_MAX)
            continue;
        struct esdb_text stream = es_tombstones_name(tombstones, e);
        if (es_stream_filter_wants(&filter, stream) && !fmt_text_is(stream, excepted))
            rc = check_stream_whole(db, stream, since, with_archive, err);
    }
    es_tombstones_close(tombstones);
    es_stream_filter_release(&filter);
    return rc;
}
