/* selected_types.c: see selected_types.h. */
#include "libcore/store/selected_types.h"

#include "format/text/json_path.h"
#include "libcore/filter/union.h"

/* Writes the union of a `match` without its tags. There is none if one of its sets takes every type. */
static int reduce_union(struct es_pool *pool, struct esdb_text match, struct esdb_text *out) {
    struct es_union u;
    const int rc = es_union_parse(pool, match, &u, NULL);
    if (rc < 0 || u.count == 0)
        return rc;
    for (size_t i = 0; i < u.count; i++) {
        if (u.sets[i].type_count == 0)
            return 0;
        u.sets[i].tag_count = 0;
    }
    return es_union_write(pool, &(struct es_union){.sets = u.sets, .count = u.count}, out, NULL);
}

/* Makes a query whose only filters are types, and which selects at least the events of q. */
static int reduce(struct es_pool *pool, const struct esdb_query *q, struct esdb_query *out) {
    struct esdb_query others = *q;
    others.type_count = 0;
    esdb_query_init(out);
    if (q->flags & ESDB_INVERT && esdb_query_has_filter(&others)) /* an event of any type can fail those */
        return 0;
    out->flags = ESDB_ALL | (q->flags & (ESDB_INVERT | ESDB_UPCAST));
    out->as_of = q->as_of;
    out->types = q->types;
    out->type_count = q->type_count;
    return reduce_union(pool, q->match, &out->match);
}

/* Returns false if any type may be selected. That includes a query that is invalid, which its read reports. */
static bool compile(struct es_selected_types *s) {
    struct es_pool pool = {0};
    struct esdb_query types, stored;
    esdb_upcaster *upcaster = NULL;
    bool restricts = reduce(&pool, s->query, &types) == 0 && esdb_query_has_filter(&types);
    stored = types;
    if (restricts && types.flags & ESDB_UPCAST) /* a removal has the types as they were stored */
        restricts = esdb_upcaster_open(s->db, &types, &stored, &upcaster, NULL) == 0;
    restricts = restricts && es_filter_init(&s->filter, &stored, NULL) == 0;
    esdb_upcaster_close(upcaster);
    es_pool_release(&pool);
    return restricts;
}

/* Upcasting may add metadata. */
static bool selects_by_metadata(const struct esdb_query *q) {
    struct es_pool pool = {0};
    struct es_union u = {0};
    size_t tagged = 0;
    if (q->flags & (ESDB_INVERT | ESDB_UPCAST))
        return false;
    if (q->tag_count > 0 || q->where_count > 0)
        return true;
    if (q->match.at && es_union_parse(&pool, q->match, &u, NULL) == 0)
        while (tagged < u.count && u.sets[tagged].tag_count > 0)
            tagged++;
    es_pool_release(&pool);
    return tagged > 0 && tagged == u.count;
}

bool es_selected_types_include(struct es_selected_types *s, const struct es_removed_types *removed) {
    char name[ES_REMOVED_TYPES_MAX];
    struct fmt_json_walk walk;
    struct esdb_text string;
    if (removed->lack_metadata && !s->knows_metadata) {
        s->needs_metadata = selects_by_metadata(s->query);
        s->knows_metadata = true;
    }
    if (removed->lack_metadata && s->needs_metadata)
        return false;
    if (!es_removed_types_are_known(removed))
        return true;
    if (s->state == ES_TYPES_UNCOMPILED)
        s->state = compile(s) ? ES_TYPES_COMPILED : ES_TYPES_ALL;
    if (s->state == ES_TYPES_ALL)
        return true;
    fmt_json_walk_init(&walk, fmt_text(removed->json));
    while (fmt_json_element(&walk, &string)) {
        const struct esdb_event e = {.event_type = {name, fmt_json_decode(string, name, sizeof name)}};
        if (es_filter_judge(&s->filter, &e) != ES_VERDICT_NO)
            return true;
    }
    return false;
}

void es_selected_types_release(struct es_selected_types *s) {
    if (s->state == ES_TYPES_COMPILED)
        es_filter_release(&s->filter);
}
