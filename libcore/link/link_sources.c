/* link_sources.c: checks the streams that a new link selects. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/link/link.h"
#include "libcore/query/one_event.h"

/* ---- cycles ---- */

/* A link in the search for a cycle. The new link is node 0. */
struct node {
    const esdb_link *link;
    esdb_link *owned; /* NULL for node 0 */
    bool reached;
    size_t next; /* the node whose stream it reads, on the shortest way to node 0 */
};

static int reads(const struct esdb_query *q, const esdb_link *source, bool *out, struct esdb_error *err) {
    struct es_stream_filter f;
    int rc = es_stream_filter_init(&f, q, err);
    if (rc < 0)
        return rc;
    *out = es_stream_filter_wants(&f, source->stream[ES_LINK_COPIES]);
    es_stream_filter_release(&f);
    return 0;
}

static int name_cycle(const struct node *nodes, size_t first, struct esdb_error *err) {
    char text[sizeof err->text] = "";
    size_t len = 0;
    for (size_t i = first; len < sizeof text; i = nodes[i].next) {
        len += (size_t)snprintf(text + len, sizeof text - len, " <- %s", nodes[i].link->name);
        if (i == 0)
            break;
    }
    return es_fail(err, ESDB_EUSAGE, "%s: the link would feed itself: %s%s", nodes[0].link->name, nodes[0].link->name,
                   text);
}

/* Follows the output of the new link through the links that read it, breadth first. */
static int find_cycle(struct node *nodes, size_t count, const struct esdb_query *q, struct esdb_error *err) {
    size_t *queue = calloc(count, sizeof *queue), end = 1;
    int rc = queue ? 0 : es_fail(err, -ENOMEM, "links");
    for (size_t at = 0; queue && rc == 0 && at < end; at++) {
        const esdb_link *source = nodes[queue[at]].link;
        bool yes = false;
        rc = reads(q, source, &yes, err);
        if (rc == 0 && yes)
            rc = name_cycle(nodes, queue[at], err);
        for (size_t i = 1; rc == 0 && i < count; i++) {
            if (nodes[i].reached || !nodes[i].link->record.program.at)
                continue;
            rc = reads(esdb_selector_query(nodes[i].link->selector), source, &nodes[i].reached, err);
            nodes[i].next = queue[at];
            if (nodes[i].reached)
                queue[end++] = i;
        }
    }
    free(queue);
    return rc;
}

static int check_cycles(const esdb_link *l, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_text *names;
    size_t name_count, count = 1;
    int rc = esdb_link_names(l->db, &names, &name_count, err);
    if (rc < 0)
        return rc;
    struct node *nodes = calloc(name_count + 1, sizeof *nodes);
    if (!nodes) {
        free(names);
        return es_fail(err, -ENOMEM, "links");
    }
    nodes[0].link = l;
    for (size_t i = 0; rc == 0 && i < name_count; i++) {
        esdb_link *other = NULL;
        rc = es_link_load(l->db, names[i], &other, err);
        if (rc == 0 && es_link_exists(other))
            nodes[count++] = (struct node){.link = other, .owned = other};
        else
            esdb_link_close(other);
    }
    if (rc == 0)
        rc = find_cycle(nodes, count, q, err);
    while (count-- > 0)
        esdb_link_close(nodes[count].owned);
    free(nodes);
    free(names);
    return rc;
}

/* ---- system streams ---- */

/* A link without a program has no stream, so a link that names it would wait for ever. */
static int check_link_stream(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct esdb_text name = {stream.at + strlen(FMT_LINK_PREFIX), stream.len - strlen(FMT_LINK_PREFIX)};
    esdb_link *source;
    if (esdb_link_open(db, name, &source, NULL) < 0)
        return 0;
    int rc = 0;
    if (!source->record.program.at)
        rc = es_fail(err, ESDB_EUSAGE, "%s: the link has no program and therefore no stream; repeat its selection",
                     source->name);
    esdb_link_close(source);
    return rc;
}

/* Other system streams are refused: checkpoints would feed the link, and erasure could not find the copies of
 * snapshots and parked events. */
int es_link_check_sources(const esdb_link *l, const struct esdb_query *q, struct esdb_error *err) {
    bool system = q->flags & ESDB_WITH_SYSTEM, links = system;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < q->stream_count && !(q->flags & ESDB_REGEX); i++) {
        bool of_link = fmt_text_begins(q->streams[i], FMT_LINK_PREFIX);
        system |= !of_link && fmt_is_system(q->streams[i]);
        links |= of_link;
        rc = of_link ? check_link_stream(l->db, q->streams[i], err) : 0;
    }
    if (rc == 0 && links)
        rc = check_cycles(l, q, err);
    if (rc == 0 && system)
        rc = es_fail(err, ESDB_EUSAGE, "%s: a link with a program cannot read system streams other than $link:NAME",
                     l->name);
    return rc;
}

/* ---- missing history ---- */

/* The versions below `before` are truncated. They all precede `start` if that was so then already, or if the log shows
 * where the last of them, or the next one, was. */
static bool lacks(esdb *db, const struct es_tombstones *then, struct esdb_text stream, uint64_t before,
                  uint64_t start) {
    struct es_stream_tombstones tombstones;
    struct es_event_trace trace;
    es_tombstones_find(then, stream, &tombstones);
    if (tombstones.truncated_before >= before)
        return false;
    if (es_stream_trace(db, stream, before - 1, &trace, NULL) == 0)
        return trace.position >= start;
    return es_stream_trace(db, stream, before, &trace, NULL) != 0 || trace.position > start;
}

int es_link_lacks_history(esdb *db, const struct esdb_query *q, uint64_t start, struct esdb_error *err) {
    struct es_tombstones *now = NULL, *then = NULL;
    struct es_stream_filter f;
    int rc = es_stream_filter_init(&f, q, err);
    if (rc < 0)
        return rc;
    rc = es_tombstones_open(db, UINT64_MAX, &now, err);
    if (rc == 0)
        rc = es_tombstones_open(db, start, &then, err);
    for (size_t i = 0; rc == 0 && i < now->slots; i++) {
        const struct es_tombstones_entry *e = &now->slot[i];
        if (!e->name_len || e->first_version == UINT64_MAX)
            continue;
        struct esdb_text stream = {(const char *)now->names.at + e->name_at, e->name_len};
        uint64_t begin = 0; /* the copies of a deleted link are not the history of its successor */
        if (fmt_is_link_stream(stream))
            rc = es_stream_find_begin(db, stream, UINT64_MAX, &begin, err);
        if (rc < 0 || e->truncated_before <= begin)
            continue;
        rc = es_stream_filter_wants(&f, stream) && lacks(db, then, stream, e->truncated_before, start);
        if (rc && err)
            snprintf(err->text, sizeof err->text, "%.*s was truncated before version %llu", (int)stream.len, stream.at,
                     (unsigned long long)e->truncated_before);
    }
    es_tombstones_close(then);
    es_tombstones_close(now);
    es_stream_filter_release(&f);
    return rc;
}
