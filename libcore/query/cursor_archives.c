/* cursor_archives.c: see cursor_archives.h. */
#include "libcore/query/cursor_archives.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/base/error.h"
#include "libcore/base/pool.h"
#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"

struct es_cursor_archives {
    enum { IN_LOG, MERGING, STOPPED } state;
    struct esdb_query query; /* without ESDB_WITH_ARCHIVES; it points into `texts` */
    struct es_pool texts;
    esdb_archive *locations; /* owned unless `are_borrowed`; NULL: none are open */
    bool are_borrowed;
    bool lacks_nothing;
    esdb_archive_cursor *merged; /* owned; it reads the log through this cursor */
    uint64_t position;           /* forwards, the first that may be unread; backwards, the one after that */
    uint64_t left;               /* of the limit, while merging */
    struct esdb_explain earlier; /* of the merges that were closed; `events` counts those that the log did not give */
    struct esdb_error stop;      /* why a follower has stopped */
};

static const struct es_archive_reader *reader_of(const esdb_cursor *c) {
    return c->db->archive_access.reader;
}

static bool is_reverse(const esdb_cursor *c) {
    return c->flags & ESDB_REVERSE;
}

static bool follows(const esdb_cursor *c) {
    return c->flags & (ESDB_FOLLOW | ES_STOPS_BEFORE_DOUBT) && !is_reverse(c);
}

static struct es_cursor_removals *removals_of(esdb_cursor *c) {
    return c->stored ? &c->stored->removals : &c->removals;
}

int es_open_archive_locations(esdb *db, esdb_archive **out, struct esdb_error *err) {
    assert(db->archive_access.reader);
    return (db->archive_access.open ? db->archive_access.open : db->archive_access.reader->open_locations)(db, out,
                                                                                                           err);
}

/* ---- the query, which may be needed again long after the cursor was opened ---- */

static bool keep_texts(struct es_pool *pool, const struct esdb_text **texts, size_t count) {
    struct esdb_text *copies = count > 0 ? es_pool_alloc(pool, count * sizeof *copies) : nullptr;
    for (size_t i = 0; i < count; i++) {
        if (!copies)
            return false;
        copies[i] = (*texts)[i];
        if (copies[i].at && es_pool_keep(pool, &copies[i]) < 0)
            return false;
    }
    *texts = copies;
    return true;
}

static bool keep_where(struct es_pool *pool, struct esdb_query *q) {
    struct esdb_where *copies = q->where_count > 0 ? es_pool_alloc(pool, q->where_count * sizeof *copies) : nullptr;
    for (size_t i = 0; i < q->where_count; i++) {
        if (!copies)
            return false;
        copies[i] = q->where[i];
        if (es_pool_keep(pool, &copies[i].key) < 0 || es_pool_keep(pool, &copies[i].value) < 0)
            return false;
    }
    q->where = copies;
    return true;
}

static bool keep_query(struct es_pool *pool, struct esdb_query *q) {
    return keep_texts(pool, &q->streams, q->stream_count) && keep_texts(pool, &q->types, q->type_count) &&
           keep_texts(pool, &q->ids, q->id_count) && keep_texts(pool, &q->tags, q->tag_count) && keep_where(pool, q) &&
           (!q->match.at || es_pool_keep(pool, &q->match) == 0) &&
           (!q->select.at || es_pool_keep(pool, &q->select) == 0);
}

/* ---- beginning and ending a merge ---- */

static void add_failures(struct esdb_explain *sum, const struct esdb_explain *more) {
    if (more->failed > 0 && (sum->failed == 0 || more->failed_position < sum->failed_position)) {
        sum->failed_position = more->failed_position;
        memcpy(sum->failure, more->failure, sizeof sum->failure);
    }
    sum->failed += more->failed;
}

static void add_failures_of_merge(const esdb_cursor *c, struct esdb_explain *sum) {
    struct esdb_explain x;
    if (!c->archives->merged)
        return;
    reader_of(c)->explain(c->archives->merged, &x);
    add_failures(sum, &x);
}

static void close_merge(esdb_cursor *c) {
    struct es_cursor_archives *x = c->archives;
    add_failures_of_merge(c, &x->earlier);
    reader_of(c)->close(x->merged);
    x->merged = nullptr;
    if (x->are_borrowed)
        return;
    reader_of(c)->close_locations(x->locations);
    x->locations = nullptr;
}

/* The log alone answers for the positions from its plan's horizon on: the cursor learns there if they are archived later. */
static struct esdb_query unread_range(esdb_cursor *c) {
    const struct es_cursor_archives *x = c->archives;
    const uint64_t end = MIN(removals_of(c)->examined, is_reverse(c) ? x->position : UINT64_MAX);
    struct esdb_query q = x->query;
    q.flags |= ESDB_ON_DEMAND;
    q.limit = x->left;
    if (!is_reverse(c))
        q.from_position = x->position;
    if (end > 0)
        q.to_position = MIN(q.to_position, end - 1);
    return q;
}

static int check_whole(esdb_cursor *c, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = reader_of(c)->is_whole(c->archives->merged, &why);
    return rc == 1 ? es_fail(err, ESDB_EMISSING, "%s", why.text) : es_pass_on(err, rc, &why);
}

static int begin_merge(esdb_cursor *c, struct esdb_error *err) {
    struct es_cursor_archives *x = c->archives;
    const struct esdb_query q = unread_range(c);
    close_merge(c);
    x->state = STOPPED;
    int rc = x->locations ? 0 : es_open_archive_locations(c->db, &x->locations, err);
    if (rc == 0)
        rc = reader_of(c)->merge(x->locations, &q, c, &x->merged, err);
    if (rc == 0 && follows(c))
        rc = check_whole(c, err);
    if (rc == 0)
        x->state = MERGING;
    return rc;
}

/* A follower may go on for years, so it keeps nothing open. The caller of a read may still ask what it has read. */
static void end_merge(esdb_cursor *c) {
    struct es_cursor_archives *x = c->archives;
    c->left = MIN(c->left, x->left);
    x->state = x->left > 0 ? IN_LOG : STOPPED;
    if (follows(c))
        close_merge(c);
}

int esdb_cursor_add_archives(esdb_cursor *c, const struct esdb_query *q, esdb_archive *locations,
                             struct esdb_error *err) {
    assert(reader_of(c) && !c->archives);
    struct es_cursor_archives *x = c->archives = calloc(1, sizeof *x);
    if (!x)
        return es_fail(err, -ENOMEM, "%s", c->db->path);
    c->flags |= ESDB_WITH_ARCHIVES;
    if (c->stored)
        c->stored->flags |= ESDB_WITH_ARCHIVES;
    x->query = *q;
    x->query.flags &= ~(unsigned)ESDB_WITH_ARCHIVES;
    x->locations = locations;
    x->are_borrowed = locations != nullptr;
    x->position = is_reverse(c) ? UINT64_MAX : q->from_position;
    x->left = q->limit;
    if (!keep_query(&x->texts, &x->query))
        return es_fail(err, -ENOMEM, "%s", c->db->path);

    enum es_archive_need need = q->limit > 0 ? ES_NEEDS_ARCHIVES : ES_NEEDS_ONLY_LOG;
    struct esdb_query at_once = x->query;
    at_once.step_max = 0;
    if (q->limit > 0 && !locations && !c->db->archive_access.are_always_read)
        need = reader_of(c)->find_need(c->db, &at_once);
    x->lacks_nothing = need == ES_LACKS_NOTHING;
    return need == ES_NEEDS_ARCHIVES ? begin_merge(c, err) : 0;
}

void es_cursor_close_archives(esdb_cursor *c) {
    if (!c->archives)
        return;
    close_merge(c);
    es_pool_release(&c->archives->texts);
    free(c->archives);
    c->archives = nullptr;
}

/* ---- reading ---- */

/* The position stays where it is. Callers read on after damage, so only that is not reported again. */
static int stop(esdb_cursor *c, int rc, struct esdb_error *why, struct esdb_error *err) {
    struct es_cursor_archives *x = c->archives;
    why->code = rc = rc == ESDB_EINCOMPLETE ? ESDB_EMISSING : rc;
    if (rc != ESDB_ECORRUPT)
        x->stop = *why;
    x->state = STOPPED;
    c->left = 0;
    c->failure = rc;
    close_merge(c);
    return es_pass_on(err, rc, why);
}

static void pass_event(esdb_cursor *c, uint64_t position) {
    struct es_cursor_archives *x = c->archives;
    x->position = is_reverse(c) ? position : MAX(x->position, position + 1);
}

static int next_merged(esdb_cursor *c, struct esdb_event *out, struct esdb_error *why) {
    struct es_cursor_archives *x = c->archives;
    const uint64_t from_log = c->explain.events;
    const int rc = reader_of(c)->next(x->merged, out, why);
    x->earlier.events += (rc == 0) - (c->explain.events - from_log);
    x->left -= rc == 0;
    if (rc == 0 || rc == ESDB_ESELECT || rc == ESDB_EINVALID)
        pass_event(c, rc == 0 ? out->position : why->offset);
    if (!is_reverse(c) && x->left > 0 && !reader_of(c)->has_failed(x->merged))
        x->position = MAX(x->position, reader_of(c)->first_unread(x->merged, es_cursor_position_in_log(c)));
    if (rc == ESDB_END)
        end_merge(c);
    return rc;
}

/* The log has been planned again, for the events that it still has. The merge takes up where the cursor stands. */
static int follow_into_archives(esdb_cursor *c, struct esdb_error *err) {
    struct es_cursor_archives *x = c->archives;
    const struct esdb_cursor *log = c->stored ? c->stored : c;
    struct esdb_error why = {0};
    if (x->state == IN_LOG) {
        x->position = is_reverse(c) ? MIN(log->to_position, UINT64_MAX - 1) + 1 : es_cursor_position_in_log(c);
        x->left = c->left;
    }
    const int rc = begin_merge(c, &why);
    if (rc == 0)
        return 0;
    if (err)
        *err = (struct esdb_error){0};
    return stop(c, rc, &why, err);
}

static int read_once(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    struct es_cursor_archives *x = c->archives;
    if (x->state == STOPPED)
        return x->stop.code != 0 ? es_pass_on(err, x->stop.code, &x->stop) : ESDB_END;
    if (x->state == IN_LOG)
        return es_cursor_next_in_log(c, out, err);

    assert(x->stop.code == 0);
    const int rc = next_merged(c, out, &x->stop); /* so that no event pays for clearing an error */
    if (rc >= 0)
        return rc;

    struct esdb_error why = x->stop;
    x->stop = (struct esdb_error){0};
    return follows(c) && reader_of(c)->has_failed(x->merged) ? stop(c, rc, &why, err) : es_pass_on(err, rc, &why);
}

int es_cursor_next_with_archives(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    struct es_cursor_removals *r = removals_of(c);
    const bool had_error = err && err->code != 0;
    for (;;) {
        const int rc = read_once(c, out, err);
        const enum es_gap gap = rc == ESDB_EINCOMPLETE ? r->gap : ES_GAP_NONE;
        if (gap == ES_GAP_NONE)
            return rc;
        r->gap = ES_GAP_NONE;

        const int opened = follow_into_archives(c, err);
        if (opened < 0 || gap == ES_GAP_PARTLY_ARCHIVED)
            return opened < 0 ? opened : rc;
        if (err && !had_error)
            *err = (struct esdb_error){0};
        c->failure = 0;
    }
}

/* ---- what it has read ---- */

bool es_cursor_is_in_archives(const esdb_cursor *c, uint64_t *position) {
    if (!c->archives || c->archives->state == IN_LOG)
        return false;
    *position = c->archives->position;
    return true;
}

bool es_cursor_is_merging(const esdb_cursor *c) {
    return c->archives && c->archives->state == MERGING;
}

esdb_archive *es_cursor_locations(const esdb_cursor *c) {
    return c->archives ? c->archives->locations : nullptr;
}

esdb_archive_cursor *es_cursor_merged(const esdb_cursor *c) {
    return c->archives ? c->archives->merged : nullptr;
}

bool es_cursor_lacks_nothing(const esdb_cursor *c) {
    return c->archives && c->archives->lacks_nothing;
}

bool es_cursor_query_archives_again(const esdb_cursor *c, struct esdb_query *q) {
    constexpr unsigned of_streams = ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX;
    if (!c || !c->archives)
        return false;
    q->flags =
        (q->flags & ~of_streams) | (c->archives->query.flags & of_streams) | ESDB_WITH_ARCHIVES | ES_STOPS_BEFORE_DOUBT;
    q->streams = c->archives->query.streams;
    q->stream_count = c->archives->query.stream_count;
    return true;
}

void es_cursor_explain_archives(const esdb_cursor *c, struct esdb_explain *x) {
    if (!c->archives)
        return;
    x->events += c->archives->earlier.events;
    add_failures(x, &c->archives->earlier);
    add_failures_of_merge(c, x);
}
