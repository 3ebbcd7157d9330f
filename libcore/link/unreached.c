/* unreached.c: see unreached.h. */
#include "libcore/link/unreached.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/warning.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/tombstones.h"
#include "libcore/link/link.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

int es_first_selected(esdb *db, const struct esdb_query *selection, struct esdb_text stream, uint64_t *position,
                      struct esdb_error *err) {
    struct esdb_query q = *selection;
    struct es_stream_filter streams;
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = es_stream_filter_init(&streams, &q, err);
    if (rc < 0)
        return rc;
    bool is_selected = es_stream_filter_wants(&streams, stream);
    es_stream_filter_release(&streams);
    if (!is_selected)
        return ESDB_END;

    q.flags &= ~(unsigned)(ESDB_ALL | ESDB_REGEX);
    q.flags |= ESDB_LITERAL | ES_OMITS_SILENTLY;
    q.streams = &stream;
    q.stream_count = 1;
    rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    rc = es_cursor_next_unquoted(cursor, &e, &why);
    if (rc == 0)
        *position = e.position;
    esdb_cursor_close(cursor);
    return rc < 0 ? es_pass_on(err, rc, &why) : rc;
}

/* A deletion must not start jq, which a server leaves to its tools. So what only jq could rule out counts as selected. */
static struct esdb_query selection_without_jq(const esdb_selector *selector) {
    const struct esdb_query *selection = esdb_selector_query(selector);
    struct esdb_query q = *selection;
    q.select = (struct esdb_text){0};
    if (selection->flags & ESDB_UPCAST || (selection->select.at && selection->flags & ESDB_INVERT)) {
        esdb_query_init(&q);
        q.flags = selection->flags & (ESDB_ALL | ESDB_LITERAL | ESDB_REGEX);
        q.streams = selection->streams;
        q.stream_count = selection->stream_count;
    }
    return q;
}

/* The versions from `first` up to `before`, which were just hidden. */
struct hidden {
    esdb *db;
    struct esdb_text stream;
    uint64_t first, before;
};

/* Finds the first of them that a consumer at the position `from` would have got. ESDB_END: there is none. */
static int find_first_hidden(const struct hidden *h, const esdb_selector *selector, uint64_t from, uint64_t *position,
                             struct esdb_error *err) {
    struct esdb_query q = selection_without_jq(selector);
    q.flags = (q.flags & ~(unsigned)ESDB_WITH_ERASURES) | ES_WITH_HIDDEN;
    q.from_position = from;
    q.from_version = h->first;
    q.to_version = h->before - 1;
    return es_first_selected(h->db, &q, h->stream, position, err);
}

/* The checkpoint is read after the events were hidden, so what a runner copied meanwhile does not count. One that is still
 * running may have read more than it has saved. Returns 0 with a text in `found`, ESDB_END or an error. */
static int check_link(const struct hidden *h, struct esdb_text name, struct esdb_error *found) {
    uint64_t position = 0;
    esdb_link *l;
    int rc = esdb_link_open(h->db, name, &l, found);
    if (rc != 0)
        return rc == ESDB_ENOTFOUND ? ESDB_END : rc;
    rc = l->record.program.at ? find_first_hidden(h, l->selector, l->checkpoint.position, &position, found) : ESDB_END;
    if (rc == 0)
        snprintf(found->text, sizeof found->text,
                 "link %.*s had not processed the removed events from position %" PRIu64 " on, and %s copy them",
                 (int)name.len, name.at, position, es_link_state(l) == ESDB_LINK_RUNNING ? "may not" : "will not");
    esdb_link_close(l);
    return rc;
}

/* Opens a subscription, or that of its partitions which gets the stream. */
static int open_for_stream(const struct hidden *h, struct esdb_text name, esdb_subscription **out,
                           struct esdb_error *err) {
    const int rc = esdb_subscription_open(h->db, name, 0, out, err);
    if (rc != 0 || (*out)->record.parts == 0)
        return rc;
    const uint32_t part = esdb_partition(h->stream, (*out)->record.parts);
    esdb_subscription_close(*out);
    return esdb_subscription_open(h->db, name, part, out, err);
}

/* Like check_link(). A projection has warnings of its own. A running consumer is ahead of its checkpoint, and may itself be
 * removing what it has handled, so only a person is told of it. */
static int check_subscription(const struct hidden *h, struct esdb_text name, struct esdb_error *found) {
    struct esdb_subscription_info info;
    esdb_selector *selector = NULL;
    uint64_t position = 0;
    esdb_subscription *s;
    int rc = open_for_stream(h, name, &s, found);
    if (rc != 0)
        return rc == ESDB_ENOTFOUND ? ESDB_END : rc;
    rc = s->record.owner == ES_SUB_OWNER_PROJECTION ? ESDB_END : esdb_subscription_info(s, &info, found);
    if (rc == 0)
        rc = info.held && !es_is_watched() ? ESDB_END : esdb_selector_read(info.selector, &selector, found);
    if (rc == 0)
        rc = find_first_hidden(h, selector, info.position, &position, found);
    if (rc == 0)
        snprintf(found->text, sizeof found->text,
                 "subscription %.*s had not processed the removed events from position %" PRIu64 " on, and %s get them",
                 (int)name.len, name.at, position, info.held ? "may not" : "will not");
    esdb_selector_close(selector);
    esdb_subscription_close(s);
    return rc;
}

static int find_first_visible(esdb *db, struct esdb_text stream, uint64_t *out, struct esdb_error *err) {
    struct es_stream_tombstones t;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &t, err);
    if (rc == 0)
        *out = t.deleted_before > t.truncated_before ? t.deleted_before : t.truncated_before;
    return rc;
}

uint64_t es_first_visible(esdb *db, struct esdb_text stream) {
    uint64_t first = 0;
    if (stream.len > 0 && stream.len <= FMT_STREAM_ID_MAX)
        (void)find_first_visible(db, stream, &first, NULL);
    return first;
}

static void warn(const struct hidden *h, int rc, const struct esdb_error *found) {
    es_warn(ES_WARN_AFFECTED_CONSUMERS, "%.*s: %s%s", (int)h->stream.len, h->stream.at,
            rc < 0 ? "cannot tell whether all links and subscriptions had processed the removed events: " : "",
            found->text);
}

static void warn_of_each(struct hidden h, int (*list)(esdb *, struct esdb_text **, size_t *, struct esdb_error *),
                         int (*check)(const struct hidden *, struct esdb_text, struct esdb_error *)) {
    struct esdb_error found = {0};
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = list(h.db, &names, &count, &found);
    if (rc == 0 && count > 0)
        rc = find_first_visible(h.db, h.stream, &h.before, &found);
    if (rc < 0)
        warn(&h, rc, &found);
    for (size_t i = 0; h.first < h.before && i < count; i++) {
        found.code = 0;
        if ((rc = check(&h, names[i], &found)) != ESDB_END)
            warn(&h, rc, &found);
    }
    free(names);
}

void es_warn_of_unreached(esdb *db, struct esdb_text stream, uint64_t first) {
    const struct hidden h = {db, stream, first, first};
    warn_of_each(h, esdb_link_names, check_link);
    warn_of_each(h, esdb_subscription_names, check_subscription);
}
