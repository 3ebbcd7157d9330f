/* link_query.c: the query that reads a link, alone or with the filters of its reader. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/base/buffer.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/union.h"
#include "libcore/link/link.h"
#include "libcore/query/one_event.h"

void esdb_link_query(const esdb_link *l, struct esdb_query *out) {
    if (l->record.program.at) {
        *out = es_stream_query(&l->stream[ES_LINK_COPIES], 0);
        out->from_version = l->record.first_copy;
        return;
    }
    *out = *esdb_selector_query(l->selector);
    out->from_position = l->record.start;
}

/* A query has one list of each kind, of which any entry may match, so two lists cannot both apply. Returns the option of
 * one that both have, or NULL. */
static const char *in_both(const struct esdb_query *q, const struct esdb_query *own) {
    if (q->type_count && own->type_count)
        return "--type";
    if (q->tag_count && own->tag_count)
        return "--tag";
    return q->id_count && own->id_count ? "--id" : NULL;
}

static int refuse_second(const esdb_link *l, const char *option, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "%s: the link has its own %s; use --select to narrow it down", l->name, option);
}

static void join_lists(struct esdb_query *q, const struct esdb_query *own) {
    if (own->type_count) {
        q->types = own->types;
        q->type_count = own->type_count;
    }
    if (own->tag_count) {
        q->tags = own->tags;
        q->tag_count = own->tag_count;
    }
    if (own->id_count) {
        q->ids = own->ids;
        q->id_count = own->id_count;
    }
}

/* Each part of a `match` may come from either of the two. */
static int join_matches(esdb_link *l, struct esdb_query *q, const struct esdb_query *own, struct esdb_error *err) {
    struct es_union a, b;
    es_pool_release(&l->match);
    int rc = es_union_parse(&l->match, q->match, &a, err);
    if (rc == 0)
        rc = es_union_parse(&l->match, own->match, &b, err);
    if (rc < 0)
        return rc;
    if (a.count > 0 && b.count > 0)
        return refuse_second(l, "--union", err);
    if (a.pattern.at && b.pattern.at)
        return refuse_second(l, "--match", err);
    if (a.grep.at && b.grep.at)
        return refuse_second(l, "--grep", err);
    if (a.log_time.at && b.log_time.at)
        return refuse_second(l, "--log-time", err);
    if (a.parse.at && (b.parse.at || b.pattern.at || b.log_time.at || own->select.at))
        return es_fail(err, ESDB_EUSAGE, "%s: --parse would change the data that the link's own filters examine",
                       l->name);
    struct es_union both = a.count > 0 ? a : b;
    both.pattern = a.pattern.at ? a.pattern : b.pattern;
    both.grep = a.grep.at ? a.grep : b.grep;
    both.exclude = a.exclude.at ? a.exclude : b.exclude;
    if (a.exclude.at && b.exclude.at && (rc = es_grep_join(&l->match, a.exclude, b.exclude, &both.exclude)) != 0)
        return rc < 0 ? es_fail(err, rc, "%s", l->name)
                      : refuse_second(l, "--exclude, which treats case differently", err);
    both.log_time = a.log_time.at ? a.log_time : b.log_time;
    both.parse = a.parse.at ? a.parse : b.parse;
    return es_union_write(&l->match, &both, &q->match, err);
}

static int join_wheres(struct es_buffer *b, struct esdb_query *q, const struct esdb_query *own) {
    b->len = 0;
    if (own->where_count == 0)
        return 0;
    if (es_buffer_add(b, q->where, q->where_count * sizeof *q->where) < 0 ||
        es_buffer_add(b, own->where, own->where_count * sizeof *q->where) < 0)
        return -ENOMEM;
    q->where = (const struct esdb_where *)(const void *)b->at;
    q->where_count += own->where_count;
    return 0;
}

/* Newlines end the parts, which may end with a comment. */
static int join_selects(struct es_buffer *b, struct esdb_query *q, const struct esdb_query *own) {
    if (q->select_timeout_ms < own->select_timeout_ms)
        q->select_timeout_ms = own->select_timeout_ms;
    if (!own->select.at)
        return 0;
    if (!q->select.at) {
        q->select = own->select;
        return 0;
    }
    b->len = 0;
    int rc = es_buffer_printf(b, "(%.*s\n) and (%.*s\n)", (int)own->select.len, own->select.at, (int)q->select.len,
                              q->select.at);
    q->select = (struct esdb_text){(const char *)b->at, b->len};
    return rc;
}

int esdb_link_narrow(esdb_link *l, struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query own, both = *q;
    esdb_link_query(l, &own);
    if ((q->flags | own.flags) & ESDB_INVERT && esdb_query_has_filter(q) && esdb_query_has_filter(&own))
        return es_fail(err, ESDB_EUSAGE, "%s: with -v, the link's filters cannot be combined with others", l->name);
    const char *option = in_both(q, &own);
    int rc = option ? refuse_second(l, option, err) : join_matches(l, &both, &own, err);
    if (rc < 0)
        return rc;
    join_lists(&both, &own);
    if (join_wheres(&l->wheres, &both, &own) < 0 || join_selects(&l->select, &both, &own) < 0)
        return es_fail(err, -ENOMEM, "%s", l->name);
    both.flags |= own.flags;
    both.streams = own.streams;
    both.stream_count = own.stream_count;
    if (both.from_position < own.from_position)
        both.from_position = own.from_position;
    if (both.from_version < own.from_version)
        both.from_version = own.from_version;
    *q = both;
    return 0;
}
