#include "libcore/append/condition.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/append/condition_search.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/filter/union.h"
#include "libcore/index/bookmark.h"

/* Events that are examined under the lock, or by a leader between two heartbeats. */
#define LOCKED_EVENTS_MAX (1u << 18)

#define STREAM_FLAGS ((unsigned)(ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX))

/* ---- writing ---- */

/* Reduces a query to what a condition can check. The result selects at least the same events. */
static struct esdb_query widen(const struct esdb_query *q) {
    struct esdb_query wide;
    esdb_query_init(&wide);
    wide.flags = q->flags & (STREAM_FLAGS | ESDB_UPCAST);
    wide.streams = q->streams;
    wide.stream_count = q->stream_count;
    if (q->flags & ESDB_INVERT)
        return wide;
    wide.flags |= q->flags & ESDB_ALL_TAGS;
    wide.types = q->types;
    wide.type_count = q->type_count;
    wide.tags = q->tags;
    wide.tag_count = q->tag_count;
    return wide;
}

/* Writes the widened query. Of its `match`, only the union remains. */
static int write_selector(const struct esdb_query *q, char **out, struct esdb_error *err) {
    struct esdb_query wide = widen(q);
    struct es_pool pool = {0};
    struct es_union u = {0};
    int rc = q->flags & ESDB_INVERT ? 0 : es_union_parse(&pool, q->match, &u, err);
    u = (struct es_union){.sets = u.sets, .count = u.count};
    if (rc == 0)
        rc = es_union_write(&pool, &u, &wide.match, err);
    if (rc == 0)
        rc = esdb_selector_write(&wide, out, err);
    es_pool_release(&pool);
    return rc;
}

int es_condition_write(esdb *db, const struct esdb_query *q, uint64_t end_position, char **out,
                       struct esdb_error *err) {
    struct es_buffer b = {0};
    struct esdb_bookmark end;
    char *selector;
    int rc = esdb_bookmark_make(db, end_position, &end, err);
    if (rc == 0)
        rc = write_selector(q, &selector, err);
    if (rc < 0)
        return rc;
    es_put_object(&b, NULL);
    es_put_number(&b, "end_position", end_position);
    es_put_string(&b, "history", end.history);
    es_put_json(&b, "selector", fmt_text(selector));
    es_put_end(&b);
    free(selector);
    *out = es_buffer_take(&b);
    return *out ? 0 : es_fail(err, -ENOMEM, "a condition");
}

/* ---- reading ---- */

struct condition {
    struct esdb_bookmark end;
    struct esdb_text selector;
};

static int invalid(const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "invalid condition: %s", why);
}

/* object: valid JSON without white space. */
static int parse(struct esdb_text object, struct condition *c, struct esdb_error *err) {
    struct esdb_text position, history;
    if (!fmt_json_find(object, "end_position", &position) || !fmt_json_find(object, "history", &history) ||
        !fmt_json_find(object, "selector", &c->selector) || fmt_json_count(object) != 3)
        return invalid("expected exactly the members end_position, history and selector", err);
    if (!es_digits_parse(position, &c->end.position))
        return invalid("end_position is not a position", err);
    if (!es_history_from_json(history, &c->end))
        return invalid("malformed history", err);
    return 0;
}

int es_condition_end(struct esdb_text text, struct esdb_bookmark *out, struct esdb_error *err) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    struct condition c = {0};
    if (fmt_json_scan(text.at, text.len, &value, &wrong) != FMT_JSON_OK || value.at[0] != '{' || value.has_space)
        return invalid("expected one object without white space", err);
    const int rc = parse((struct esdb_text){value.at, value.len}, &c, err);
    *out = c.end;
    return rc;
}

/* Calls fn for each condition of a text, until one call fails. */
static int each(struct esdb_text text, int (*fn)(void *context, const struct condition *c, struct esdb_error *err),
                void *context, struct esdb_error *err) {
    char *compact = malloc(text.len + 1);
    int rc = compact ? 0 : es_fail(err, -ENOMEM, "a condition");
    for (size_t at = 0, used; rc == 0 && at < text.len; at += used) {
        struct fmt_envelope object;
        struct fmt_json_error wrong;
        struct condition c;
        int status = fmt_envelope_scan(text.at + at, text.len - at, true, &used, &object, &wrong);
        if (status == FMT_JSON_EMPTY && at > 0)
            break;
        if (status != FMT_JSON_OK) {
            rc = invalid(status == FMT_JSON_EMPTY ? "it is empty" : wrong.what, err);
            break;
        }
        struct fmt_json_value value = {object.whole.at, object.whole.len, '{', true};
        rc = parse((struct esdb_text){compact, fmt_json_strip(&value, compact)}, &c, err);
        if (rc == 0)
            rc = fn(context, &c, err);
    }
    free(compact);
    return rc;
}

/* Compiles a selector, which must have nothing that write_selector() would drop. */
static int compile(const struct condition *c, struct es_watched *out, struct esdb_error *err) {
    struct esdb_selector *s;
    int rc = esdb_selector_read(c->selector, &s, err);
    if (rc < 0)
        return rc;
    const struct esdb_query *q = esdb_selector_query(s);
    struct es_pool pool = {0};
    struct es_union u;
    rc = es_union_parse(&pool, q->match, &u, err);
    if (rc == 0 && (q->flags != widen(q).flags || q->id_count || q->where_count || u.pattern.at || u.grep.at ||
                    u.exclude.at || u.log_time.at || u.parse.at || q->select.at))
        rc = invalid("a selector can only have streams, types and tags", err);
    if (rc == 0)
        rc = es_watched_init(out, q, err);
    es_pool_release(&pool);
    esdb_selector_close(s);
    return rc;
}

static int validate(void *context, const struct condition *c, struct esdb_error *err) {
    struct es_watched w;
    (void)context;
    int rc = compile(c, &w, err);
    if (rc == 0)
        es_watched_release(&w);
    return rc;
}

int esdb_batch_expect_seen(esdb_batch *b, struct esdb_text seen, struct esdb_error *err) {
    if (seen.len == 0)
        return invalid("it is empty", err);
    if (seen.len > ESDB_SEEN_MAX - b->seen.len)
        return es_fail(err, ESDB_EUSAGE, "the conditions are longer than %u MiB", ESDB_SEEN_MAX >> 20);
    int rc = each(seen, validate, NULL, err);
    if (rc == 0 && es_buffer_add(&b->seen, seen.at, seen.len) < 0)
        rc = es_fail(err, -ENOMEM, "a condition");
    return rc;
}

/* ---- checking ---- */

static int check_history(void *db, const struct condition *c, struct esdb_error *err) {
    return esdb_bookmark_check(db, &c->end, err);
}

int es_conditions_check_history(esdb *db, const esdb_batch *b, struct esdb_error *err) {
    return each(es_buffer_text(&b->seen), check_history, db, err);
}

struct step {
    struct es_condition_search search;
    uint64_t searched; /* of the batch */
    bool is_last;      /* the search extends to the end of the log */
};

static int search(void *context, const struct condition *c, struct esdb_error *err) {
    struct step *s = context;
    struct es_watched w;
    uint64_t from = c->end.position > s->searched ? c->end.position : s->searched;
    if (s->is_last && from > s->search.end_position)
        return es_fail(err, ESDB_EHISTORY, "%s: position %" PRIu64 " of a condition is beyond the end of the store",
                       s->search.db->path, from);
    if (from >= s->search.end_position)
        return 0;
    int rc = compile(c, &w, err);
    if (rc < 0)
        return rc;
    rc = es_watched_search(&w, &s->search, from, err);
    es_watched_release(&w);
    return rc;
}

int es_conditions_search(esdb *db, esdb_batch *b, struct esdb_error *err) {
    struct es_horizon v;
    b->searched = 0;
    int rc = es_horizon(db, &v, err);
    if (rc < 0)
        return rc;
    struct step s = {.search = {.db = db, .segment = v.segment, .end_position = v.end_position, .left = UINT64_MAX}};
    rc = each(es_buffer_text(&b->seen), search, &s, err);
    if (rc == 0 || rc == ESDB_ECONFLICT)
        b->searched = rc == 0 ? v.end_position : s.search.found;
    return rc;
}

int es_conditions_check(esdb *db, esdb_batch *b, const struct fmt_mark *tail, struct esdb_error *err) {
    assert(db->holds_append);
    struct step s = {
        .search = {.db = db, .segment = tail->segment, .end_position = tail->end_position, .left = LOCKED_EVENTS_MAX},
        .searched = b->searched,
        .is_last = true};
    return b->seen.len > 0 ? each(es_buffer_text(&b->seen), search, &s, err) : 0;
}
