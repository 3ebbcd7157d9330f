/* readers.c: see readers.h. */
#include "libcore/link/readers.h"

#include <stdlib.h>

#include "libcore/base/warning.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/link/link.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

/* ---- visiting ---- */

/* Opens the subscription, or the partition to which the stream belongs. *out must be closed after an error too. */
static int open_subscription(const struct es_reader_visit *v, struct esdb_text name, esdb_subscription **out,
                             struct esdb_subscription_info *info, struct esdb_error *err) {
    int rc = esdb_subscription_open(v->db, name, 0, out, err);
    if (rc == 0)
        rc = esdb_subscription_info(*out, info, err);
    if (rc != 0 || info->parts == 0 || !v->stream.at)
        return rc;
    bool is_shared = info->group && info->held; /* other nodes see only the lease of the whole */
    esdb_subscription_close(*out);
    *out = NULL;
    rc = esdb_subscription_open(v->db, name, esdb_partition(v->stream, info->parts), out, err);
    if (rc == 0)
        rc = esdb_subscription_info(*out, info, err);
    info->held |= is_shared;
    return rc;
}

static int check_subscription(const struct es_reader_visit *v, esdb_subscription *s,
                              const struct esdb_subscription_info *info, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_selector *selector;
    int rc = es_sub_check_owner(s, &why);
    const bool is_projection = rc == ESDB_ECONFLICT;
    if (rc < 0 && !is_projection)
        return es_pass_on(err, rc, &why);
    rc = esdb_selector_read(info->selector, &selector, err);
    if (rc < 0)
        return rc;
    const bool was_moved_back = info->position < info->start;
    const struct es_named_reader reader = {.kind = is_projection ? ES_READER_PROJECTION : ES_READER_SUBSCRIPTION,
                                           .noun = is_projection ? "projection" : "subscription",
                                           .name = s->name,
                                           .selector = info->selector,
                                           .selection = esdb_selector_query(selector),
                                           .start = was_moved_back ? 0 : info->start,
                                           .position = info->position,
                                           .is_running = info->held,
                                           .reads_archives = s->record.reads_archives};
    rc = v->check(v->context, &reader, err);
    esdb_selector_close(selector);
    return rc;
}

int es_visit_subscription(const struct es_reader_visit *v, struct esdb_text name, struct esdb_error *err) {
    struct esdb_subscription_info info;
    esdb_subscription *s = NULL;
    int rc = open_subscription(v, name, &s, &info, err);
    if (rc == 0)
        rc = check_subscription(v, s, &info, err);
    esdb_subscription_close(s);
    return rc < 0 ? rc : 0;
}

int es_visit_link(const struct es_reader_visit *v, struct esdb_text name, struct esdb_error *err) {
    esdb_link *l;
    int rc = esdb_link_open(v->db, name, &l, err);
    if (rc != 0)
        return rc;
    const struct es_named_reader reader = {.kind = l->record.program.at ? ES_READER_LINK : ES_READER_VIEW,
                                           .noun = "link",
                                           .name = l->name,
                                           .selector = l->record.selector,
                                           .selection = esdb_selector_query(l->selector),
                                           .start = l->record.start,
                                           .position = l->checkpoint.position,
                                           .is_running = es_link_state(l) == ESDB_LINK_RUNNING,
                                           .reads_archives = l->checkpoint.reads_archives};
    rc = v->check(v->context, &reader, err);
    esdb_link_close(l);
    return rc < 0 ? rc : 0;
}

typedef int list_fn(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err);
typedef int visit_fn(const struct es_reader_visit *v, struct esdb_text name, struct esdb_error *err);

static void visit_each(const struct es_reader_visit *v, struct esdb_text subject, const char *noun, list_fn *list,
                       visit_fn *visit) {
    struct esdb_error why = {0};
    struct esdb_text *names;
    size_t count;
    if (list(v->db, &names, &count, &why) != 0) {
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "%.*s: cannot tell whether a %s is affected: %s", (int)subject.len,
                subject.at, noun, why.text);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        why.code = 0;
        int rc = visit(v, names[i], &why);
        if (rc < 0 && rc != ESDB_ENOTFOUND)
            es_warn(ES_WARN_AFFECTED_CONSUMERS, "%.*s: cannot tell whether %s %.*s is affected: %s", (int)subject.len,
                    subject.at, noun, (int)names[i].len, names[i].at, why.text);
    }
    free(names);
}

void es_visit_readers(const struct es_reader_visit *v, struct esdb_text subject) {
    visit_each(v, subject, "subscription", esdb_subscription_names, es_visit_subscription);
    visit_each(v, subject, "link", esdb_link_names, es_visit_link);
}

static int check_each(const struct es_reader_visit *v, list_fn *list, visit_fn *visit, struct esdb_error *err) {
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = list(v->db, &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct esdb_error why = {0};
        rc = visit(v, names[i], &why);
        rc = rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
    }
    free(names);
    return rc;
}

int es_check_readers(const struct es_reader_visit *v, struct esdb_error *err) {
    const int rc = check_each(v, esdb_subscription_names, es_visit_subscription, err);
    return rc == 0 ? check_each(v, esdb_link_names, es_visit_link, err) : rc;
}

/* ---- what a reader selects ---- */

int es_find_selected_stream(const struct esdb_query *selection, struct esdb_text stream, struct esdb_error *err) {
    struct es_stream_filter streams;
    int rc = es_stream_filter_init(&streams, selection, err);
    if (rc < 0)
        return rc;
    rc = es_stream_filter_wants(&streams, stream) ? 0 : ESDB_END;
    es_stream_filter_release(&streams);
    return rc;
}

int es_first_selected(esdb *db, const struct esdb_query *selection, struct esdb_text stream, uint64_t *position,
                      struct esdb_error *err) {
    struct esdb_query q = *selection;
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = es_find_selected_stream(selection, stream, err);
    if (rc != 0)
        return rc;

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

struct esdb_query es_selection_with_hidden(const struct esdb_query *selection) {
    struct esdb_query q = *selection;
    q.select = (struct esdb_text){0};
    if (selection->flags & ESDB_UPCAST || (selection->select.at && selection->flags & ESDB_INVERT)) {
        esdb_query_init(&q);
        q.flags = selection->flags & (ESDB_ALL | ESDB_LITERAL | ESDB_REGEX);
        q.streams = selection->streams;
        q.stream_count = selection->stream_count;
    }
    q.flags = (q.flags & ~(unsigned)ESDB_WITH_ERASURES) | ES_WITH_HIDDEN;
    return q;
}
