/* provenance.c: see provenance.h. */
#include "libcore/link/provenance.h"

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/time_search.h"
#include "libcore/link/link.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

/* ---- copies ---- */

uint64_t es_link_earlier_copies(const esdb_link *l, struct esdb_text *stream) {
    *stream = l->stream[ES_LINK_COPIES];
    return l->record.first_copy;
}

static bool allows_copy(const esdb_token *t, const struct esdb_event *e) {
    struct es_copy_source source;
    return es_copy_source_of(e->stream_id, e->metadata, &source) &&
           esdb_token_allows(t, ESDB_STREAM_READ, es_copy_source_stream(&source));
}

/* Counts the events of the query. */
static int check_events(esdb *db, const esdb_token *t, const struct esdb_query *q, uint64_t *count,
                        struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_cursor_open(db, q, &c, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(c, &e, err)) == 0 && allows_copy(t, &e))
        ++*count;
    esdb_cursor_close(c);
    if (rc == 0)
        return ESDB_EDENIED;
    return rc == ESDB_END ? 0 : rc;
}

int es_token_check_copies(esdb *db, const esdb_token *t, struct esdb_text stream, struct es_copy_range *range,
                          struct esdb_error *err) {
    int64_t last;
    int rc = es_stream_version_before(db, stream, UINT64_MAX, &last, err);
    if (rc < 0)
        return rc;
    uint64_t end = (uint64_t)(last + 1) < range->end ? (uint64_t)(last + 1) : range->end;
    if (range->begin >= end)
        return 0;
    struct esdb_query q = es_stream_query(&stream, range->which == ES_COPIES_VISIBLE ? 0 : ES_WITH_HIDDEN);
    uint64_t count = 0;
    q.from_version = range->begin;
    q.to_version = end - 1;
    rc = check_events(db, t, &q, &count, err);
    if (rc < 0)
        return rc;
    if (range->which == ES_COPIES_EVER && count < end - range->begin)
        return ESDB_EDENIED;
    range->begin = end;
    return 0;
}

/* ---- projections and subscriptions ---- */

/* Finds a position at or before the creation of a subscription. Its record cannot tell: that is repeated now and then. */
static int find_creation(esdb *db, struct esdb_text name, uint64_t *position, struct esdb_error *err) {
    esdb_subscription *s;
    int rc = esdb_subscription_open(db, name, 0, &s, err);
    if (rc < 0)
        return rc;
    rc = es_find_time(db, s->record.created_us, position, err);
    esdb_subscription_close(s);
    return rc;
}

int es_projection_first_version(esdb *db, struct esdb_text name, struct esdb_text stream, uint64_t *out,
                                struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    int64_t state;
    int rc = es_stream_version_before(db, fmt_name_join(room, FMT_FOLD_PREFIX, name), UINT64_MAX, &state, err);
    if (rc < 0)
        return rc;
    if (state < 0)
        return ESDB_END;
    uint64_t position = 0;
    rc = find_creation(db, name, &position, err);
    return rc == 0 ? es_stream_find_begin(db, stream, position, out, err) : rc;
}

int es_selectors_since(esdb *db, struct esdb_text name, uint64_t position,
                       int (*fn)(void *context, const struct esdb_query *q), void *context, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_text stream = fmt_name_join(room, FMT_SUB_PREFIX, name), json;
    struct esdb_query q = es_stream_query(&stream, ES_MAY_SKIP);
    struct esdb_event e;
    esdb_cursor *c;
    q.from_position = position;
    int rc = esdb_cursor_open(db, &q, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0) {
        esdb_selector *selector;
        if (!fmt_json_find(e.data, "selector", &json))
            continue;
        rc = esdb_selector_read(json, &selector, err);
        if (rc < 0)
            break;
        rc = fn(context, esdb_selector_query(selector));
        esdb_selector_close(selector);
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}
