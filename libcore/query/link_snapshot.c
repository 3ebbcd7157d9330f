#include "libcore/query/link_snapshot.h"

#include <errno.h>
#include <stdlib.h>

#include "format/snapshot_record.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/forgotten_streams.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/one_event.h"

#define LINKS_MAX 64u /* that one walk follows; deleted links can form a cycle */

/* ---- sources ---- */

struct walk {
    esdb *db;
    int (*fn)(void *context, const struct esdb_query *q, struct esdb_error *err);
    void *context;
    unsigned links;
};

/* ESDB_END: it is unknown, or another link reads this one and may have read an earlier one of its name. */
static int read_selector(const struct walk *w, struct esdb_text stream, esdb_selector **out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_text definitions =
        fmt_name_join(room, FMT_LINK_DEFINITION_PREFIX, fmt_name_after(stream, FMT_LINK_PREFIX));
    struct esdb_event e;
    esdb_cursor *c;
    int rc = definitions.at ? es_one_event(w->db, definitions, -1, &c, &e, err) : ESDB_END;
    if (rc != 0)
        return rc;
    struct esdb_text json = fmt_json_get(e.data, "selector");
    if (!json.at || (w->links > 0 && fmt_json_get(e.data, "first_copy").at))
        rc = ESDB_END;
    else
        rc = esdb_selector_read(json, out, err);
    esdb_cursor_close(c);
    return rc;
}

static int walk(struct walk *w, struct esdb_text stream, struct esdb_error *err) {
    esdb_selector *selector = NULL;
    int rc = w->links < LINKS_MAX ? read_selector(w, stream, &selector, err) : ESDB_END;
    if (rc != 0)
        return rc;
    const struct esdb_query *q = esdb_selector_query(selector);
    w->links++;
    rc = w->fn(w->context, q, err);
    for (size_t i = 0; rc == 0 && i < q->stream_count; i++) {
        if (fmt_is_link_stream(q->streams[i]))
            rc = walk(w, q->streams[i], err);
        else if (fmt_text_begins(q->streams[i], "\\")) /* perhaps the stream of a link, too */
            rc = ESDB_END;
    }
    esdb_selector_close(selector);
    return rc;
}

int es_link_each_source(esdb *db, struct esdb_text stream,
                        int (*fn)(void *context, const struct esdb_query *q, struct esdb_error *err), void *context,
                        struct esdb_error *err) {
    return walk(&(struct walk){.db = db, .fn = fn, .context = context}, stream, err);
}

/* Filters are left out: they cannot be tried on an event that was erased. */
static int put_streams(void *list, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query streams;
    char *json;
    esdb_query_init(&streams);
    streams.flags = q->flags & (ESDB_ALL | ESDB_LITERAL | ESDB_REGEX);
    streams.streams = q->streams;
    streams.stream_count = q->stream_count;
    int rc = esdb_selector_write(&streams, &json, err);
    if (rc < 0)
        return rc;
    es_put_json(list, NULL, fmt_text(json));
    free(json);
    return 0;
}

int es_link_snapshot_sources(esdb *db, struct esdb_text stream, struct es_buffer *room, struct esdb_text *out,
                             struct esdb_error *err) {
    es_put_array(room, NULL);
    int rc = es_link_each_source(db, stream, put_streams, room, err);
    es_put_array_end(room);
    if (rc < 0)
        return rc;
    if (es_buffer_check(room) < 0)
        return es_fail(err, -ENOMEM, "%s", esdb_path(db));
    *out = rc == 0 ? es_buffer_text(room) : (struct esdb_text){NULL, 0};
    return 0;
}

static int selects_stream(struct esdb_text json, struct esdb_text stream, bool *out, struct esdb_error *err) {
    struct es_stream_filter streams;
    esdb_selector *selector;
    int rc = esdb_selector_read(json, &selector, err);
    if (rc < 0)
        return rc;
    rc = es_stream_filter_init(&streams, esdb_selector_query(selector), err);
    if (rc == 0) {
        *out = es_stream_filter_wants(&streams, stream);
        es_stream_filter_release(&streams);
    }
    esdb_selector_close(selector);
    return rc;
}

int es_link_sources_include(struct esdb_text sources, struct esdb_text stream, bool *out, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text json;
    int rc = 0;
    *out = !sources.at;
    fmt_json_walk_init(&w, sources);
    while (rc == 0 && !*out && fmt_json_element(&w, &json))
        rc = selects_stream(json, stream, out, err);
    return rc;
}

/* ---- erasures ---- */

struct check {
    uint64_t position; /* earlier erasures are not in the state */
    uint64_t saved_us; /* nor are newer events */
    bool is_snapshot;
    struct es_saved_state snapshot;
    uint64_t record;                 /* its version in "$snapshot:STREAM" */
    struct es_stream_filter streams; /* of one selector */
    struct es_forgotten_streams forgotten;
    bool is_erased;
};

static int check_erasure(void *context, const struct esdb_event *e) {
    struct check *c = context;
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    struct es_erased_event erased; /* of a permanent deletion: time 0 */
    if (c->is_snapshot && es_kept_states_include_copy(es_kept_states_of(e), c->snapshot, c->record))
        return 0;
    (void)es_erased_event_read(e, &erased);
    if (!fmt_is_system(stream))
        c->is_erased = erased.epoch_us <= c->saved_us && es_stream_filter_wants(&c->streams, stream);
    else if (c->is_snapshot)
        return e->epoch_us < c->saved_us ? 0 : es_forgotten_streams_add(&c->forgotten, &c->streams, e, c->position);
    else /* only a hash is left, which may be that of any stream */
        c->is_erased = true;
    return c->is_erased ? ESDB_END : 0;
}

static int check_selector(esdb *db, struct check *c, struct esdb_text json, struct esdb_error *err) {
    struct esdb_query erasures = es_erasures_query(c->position);
    esdb_selector *selector;
    int rc = esdb_selector_read(json, &selector, err);
    if (rc < 0)
        return rc;
    rc = es_stream_filter_init(&c->streams, esdb_selector_query(selector), err);
    if (rc == 0) {
        rc = es_each_event(db, &erasures, check_erasure, c, err);
        if (rc == 0 && !c->is_erased)
            rc = es_forgotten_streams_selected(&c->forgotten, db, &c->streams, &c->is_erased, err);
        es_forgotten_streams_release(&c->forgotten);
        es_stream_filter_release(&c->streams);
    }
    esdb_selector_close(selector);
    return rc;
}

static int check_sources(esdb *db, struct check *c, struct esdb_text sources, bool *out, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text json;
    int rc = 0;
    fmt_json_walk_init(&w, sources.at ? sources : FMT_TEXT("[{\"all\":true}]"));
    while (rc == 0 && !c->is_erased && fmt_json_element(&w, &json))
        rc = check_selector(db, c, json, err);
    *out = c->is_erased;
    return rc;
}

int es_link_state_is_erased(esdb *db, struct esdb_text sources, uint64_t position, bool *out, struct esdb_error *err) {
    return check_sources(db, &(struct check){.position = position, .saved_us = UINT64_MAX}, sources, out, err);
}

int es_link_copies_may_be_erased(esdb *db, struct esdb_text sources, uint64_t position, uint64_t last_us, bool *out,
                                 struct esdb_error *err) {
    return check_sources(db, &(struct check){.position = position, .saved_us = last_us}, sources, out, err);
}

int es_link_snapshot_is_stale(esdb *db, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct fmt_snapshot s;
    uint64_t begin = 0;
    *out = false;
    if (!fmt_snapshot_decode(e, &s) || s.deletes)
        return 0;
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    int rc = es_stream_find_begin(db, stream, UINT64_MAX, &begin, err);
    if (rc < 0)
        return rc;
    struct check c = {.position = s.checked,
                      .saved_us = e->epoch_us,
                      .is_snapshot = true,
                      .snapshot = es_state_of_snapshot(stream, s.metadata),
                      .record = e->version,
                      .is_erased = s.version < begin};
    return check_sources(db, &c, s.sources, out, err);
}
