/* events.c: esdb_events(store, since, until, options).
 *
 * Each round of a statement is one query of the library. It ends at the bookmark `until`, or else where the log ended
 * when the statement first used the store, so events that are appended meanwhile do not appear in later rounds of a join. */
#include <string.h>
#include <sys/param.h>

#include "bindings/sqlite/table.h"

enum { POSITION, STREAM, VERSION, ID, TYPE, EPOCH_US, DATA, METADATA, DATA_TYPE, METADATA_TYPE, COLUMNS };

struct events {
    esdb_cursor *cursor;
    struct esdb_event event;
    struct esdb_query query; /* of the cursor */
    uint64_t since_position;
    uint64_t rows;
    uint64_t checked_distance; /* no event is missing before this distance_read() */
    bool has_all_ids;          /* found out before the first row */
    bool has_first_version;    /* of those that the query asks for */
    int last_result;           /* of the cursor */
};

static bool has(const struct sql_cursor *c, enum sql_argument a) {
    return c->arguments[a] && c->arguments[a][0];
}

/* Leaves *out alone if the argument is not given. */
static int take_bookmark(struct sql_cursor *c, enum sql_argument a, struct esdb_bookmark *out, struct esdb_error *err) {
    if (!has(c, a))
        return 0;
    const struct esdb_text text = {.at = c->arguments[a], .len = strlen(c->arguments[a])};
    int rc = esdb_bookmark_parse(text, out, err);
    if (rc == 0)
        rc = esdb_bookmark_check(c->db, out, err);
    if (rc == 0 && out->position > c->end) /* it was made after the store was opened, or on another node */
        rc = esdb_end_position(c->db, &c->end, err);
    if (rc == 0 && out->position > c->end)
        return SQL_FAIL(err, ESDB_EUNAVAILABLE, "%s: this node has not reached the bookmark yet", esdb_path(c->db));
    return rc;
}

/* Replaces their names by the empty one, which no stream has. Shortening the list to nothing would select all streams. */
static void exclude_system_streams(struct sql_wanted *streams) {
    for (size_t i = 0; i < streams->count; i++)
        if (sql_names_system_stream(streams->texts[i]))
            streams->texts[i].len = 0;
}

/* Returns the query for the wanted events before position `end`. It borrows the cursor's texts. */
static struct esdb_query make_query(const struct sql_cursor *c, unsigned flags, uint64_t end) {
    const struct sql_wanted *w = c->wanted;
    assert(w[POSITION].from < end);
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = flags;
    if (w[STREAM].count == 0)
        q.flags |= ESDB_ALL;
    if (c->is_reversed)
        q.flags |= ESDB_REVERSE;
    q.streams = w[STREAM].texts;
    q.stream_count = w[STREAM].count;
    q.types = w[TYPE].texts;
    q.type_count = w[TYPE].count;
    q.ids = w[ID].texts;
    q.id_count = w[ID].count;
    q.from_position = w[POSITION].from;
    q.to_position = MIN(w[POSITION].to, end - 1);
    q.from_version = w[VERSION].from;
    q.to_version = w[VERSION].to;
    q.since_us = w[EPOCH_US].from;
    q.until_us = w[EPOCH_US].to;
    return q;
}

static bool has_start(const struct esdb_query *q) {
    return q->from_position > 0 || q->from_version > 0 || q->since_us > 0;
}

/* A range with a start is checked as far as SQLite reads it. */
static bool has_only_end(const struct sql_cursor *c) {
    const struct events *s = c->state;
    const bool has_end = c->wanted[POSITION].to < INT64_MAX || c->wanted[EPOCH_US].to < INT64_MAX;
    return has_end && !has_start(&s->query) && !has(c, SQL_SINCE) && !(c->options.ignore & ESDB_IGNORE_REMOVALS);
}

static int begin(struct sql_cursor *c, struct esdb_error *err) {
    struct events *s = c->state;
    assert(!s->cursor);
    struct esdb_bookmark since = {0};
    struct esdb_bookmark until = {.position = c->end};
    int rc = take_bookmark(c, SQL_SINCE, &since, err);
    if (rc == 0)
        rc = take_bookmark(c, SQL_UNTIL, &until, err);
    if (rc < 0)
        return rc;
    if (has(c, SQL_UNTIL) && until.position < since.position)
        return SQL_FAIL(err, ESDB_EUSAGE, "the second bookmark is before the first");

    if (until.position <= since.position || until.position <= c->wanted[POSITION].from)
        c->wants_nothing = true;
    if (c->wants_nothing)
        return 0;

    if (!(c->options.flags & ESDB_WITH_SYSTEM))
        exclude_system_streams(&c->wanted[STREAM]);
    s->query = make_query(c, c->options.flags, until.position);
    const struct esdb_bookmark *after = has(c, SQL_SINCE) ? &since : NULL;
    s->since_position = after ? after->position : 0;
    struct esdb_query unread = s->query;
    unread.from_position = MAX(unread.from_position, s->since_position);
    struct esdb_query watched = unread;
    if (after) /* a cursor reports every removal since its bookmark, whatever it would have selected */
        watched.type_count = watched.id_count = 0;
    if (sql_range_needs_archives(c, &watched))
        s->query.flags |= ESDB_WITH_ARCHIVES;
    if (has_only_end(c) && (rc = esdb_query_check_end(c->db, &unread, NULL, err)) != 0)
        return rc;
    struct esdb_query q = s->query;
    if (q.from_position == q.to_position) /* then the library need not check the other events of the frame */
        q.limit = 1;
    return esdb_cursor_resume(c->db, &q, after, c->options.ignore, &s->cursor, err);
}

/* Returns whether the rows show that nothing is missing. */
static bool has_found_all(const struct events *s) {
    const struct esdb_query *q = &s->query;
    return q->id_count > 0 ? s->has_all_ids || s->rows >= q->id_count : s->rows > q->to_position - q->from_position;
}

/* Returns how many positions the current row is from the end of the range at which reading began. */
static uint64_t distance_read(const struct sql_cursor *c) {
    const struct events *s = c->state;
    return c->is_reversed ? s->query.to_position - s->event.position : s->event.position - s->query.from_position;
}

/* Returns the part of the query that ends at such a distance. */
static struct sql_range range_up_to(const struct sql_cursor *c, uint64_t distance) {
    const struct events *s = c->state;
    struct esdb_query q = s->query;
    distance = MIN(distance, q.to_position - q.from_position);
    if (c->is_reversed)
        q.from_position = q.to_position - distance;
    else
        q.to_position = q.from_position + distance;
    q.from_position = MAX(q.from_position, s->since_position);
    const bool cursor_reports = has(c, SQL_SINCE) && !(c->options.ignore & ESDB_IGNORE_REMOVALS);
    /* Retention removes a stream's oldest events first. */
    return (struct sql_range){.query = q,
                              .has_start = has_start(&s->query),
                              .only_losses = cursor_reports || (s->has_first_version && sql_names_one_stream(&q))};
}

static bool may_lack_events(const struct sql_cursor *c) {
    const struct events *s = c->state;
    return s->cursor && s->last_result >= 0 && !has_found_all(s);
}

static struct sql_range range_passed(const struct sql_cursor *c) {
    const struct events *s = c->state;
    return range_up_to(c, s->last_result == ESDB_END ? UINT64_MAX : distance_read(c));
}

/* Only now is it known how far SQLite has read: the newest ten events are complete without the oldest ones. */
static void finish(struct sql_cursor *c) {
    if (!may_lack_events(c))
        return;
    const struct sql_range passed = range_passed(c);
    sql_warn_of_range(c, &passed);
}

static int check_passed(struct sql_cursor *c, struct esdb_error *err) {
    const struct sql_range passed = range_passed(c);
    const int rc = sql_check_range(c, &passed, err);
    if (rc == 0 && c->options.is_strict)
        sql_warn_of_range(c, &passed);
    return rc;
}

/* SQLite may stop after any row, and then it is too late to fail. So the table checks the range before it gives a row. It
 * looks as far ahead as it can, so that few rows need a check. */
static int check_before_row(struct sql_cursor *c, struct esdb_error *err) {
    struct events *s = c->state;
    const uint64_t distance = distance_read(c);
    if (distance < s->checked_distance)
        return 0;
    for (uint64_t ahead = s->query.to_position - s->query.from_position; ahead > 0; ahead /= 2) {
        const struct sql_range range = range_up_to(c, distance + ahead);
        if (!sql_range_is_doubtful(c, &range)) {
            s->checked_distance = distance + ahead + 1;
            return 0;
        }
    }
    return check_passed(c, err);
}

static int check_at_end(struct sql_cursor *c, struct esdb_error *err) {
    const struct events *s = c->state;
    return s->checked_distance > s->query.to_position - s->query.from_position ? 0 : check_passed(c, err);
}

/* Returns whether the query will find all ids that it names, so that nothing is missing. */
static bool will_find_all_ids(struct sql_cursor *c) {
    const struct events *s = c->state;
    struct esdb_event e;
    esdb_cursor *cursor;
    size_t found = 0;
    if (esdb_cursor_resume(c->db, &s->query, NULL, 0, &cursor, NULL) != 0)
        return false;
    while (found < s->query.id_count && esdb_cursor_next(cursor, &e, NULL) == 0)
        found++;
    esdb_cursor_close(cursor);
    return found == s->query.id_count;
}

static int next(struct sql_cursor *c, struct esdb_error *err) {
    struct events *s = c->state;
    if (s->rows == 0 && s->query.id_count > 1) /* a single id is settled by its row */
        s->has_all_ids = will_find_all_ids(c);
    s->last_result = esdb_cursor_next(s->cursor, &s->event, err);
    s->rows += s->last_result == 0;
    s->has_first_version |= s->last_result == 0 && s->event.version == s->query.from_version;
    if (!may_lack_events(c))
        return s->last_result;
    const int rc = s->last_result == ESDB_END ? check_at_end(c, err) : check_before_row(c, err);
    if (rc < 0)
        s->last_result = rc;
    return s->last_result;
}

static int column(struct sql_cursor *c, int n, sqlite3_context *out) {
    const struct events *s = c->state;
    const struct esdb_event *e = &s->event;
    switch (n) {
    case POSITION:
        sql_result_integer(out, e->position);
        break;
    case STREAM:
        sql_result_text(out, e->stream_id);
        break;
    case VERSION:
        sql_result_integer(out, e->version);
        break;
    case ID:
        sql_result_text(out, e->event_id);
        break;
    case TYPE:
        sql_result_text(out, e->event_type);
        break;
    case EPOCH_US:
        sql_result_integer(out, e->epoch_us);
        break;
    case DATA:
        if (e->binary)
            sqlite3_result_blob(out, e->data.at, (int)e->data.len, SQLITE_TRANSIENT);
        else
            sql_result_text(out, e->data);
        break;
    case METADATA:
        sql_result_text(out, e->metadata);
        break;
    case DATA_TYPE:
        sql_result_text(out, e->data_content_type);
        break;
    case METADATA_TYPE:
        sql_result_text(out, e->metadata_content_type);
        break;
    }
    return 0;
}

static void release(void *state) {
    struct events *s = state;
    esdb_cursor_close(s->cursor);
}

const struct sql_table sql_events = {
    .name = "esdb_events",
    .schema = "CREATE TABLE x(position INTEGER, stream_id TEXT, version INTEGER, event_id TEXT, event_type TEXT,"
              "epoch_us INTEGER, data TEXT, metadata TEXT, data_content_type TEXT, metadata_content_type TEXT,"
              "esdb_store HIDDEN, esdb_since HIDDEN, esdb_until HIDDEN, esdb_options HIDDEN,"
              "PRIMARY KEY(position, esdb_store)) WITHOUT ROWID",
    .column_count = COLUMNS,
    .shows_events = true,
    .keys = {[POSITION] = {.kind = SQL_NUMBER, .share = 1e-7, .ascends = true},
             [STREAM] = {.kind = SQL_PATTERN, .share = 1e-5, .is_stream = true},
             [VERSION] = {.kind = SQL_NUMBER, .share = 0.4, .ascends_in_stream = true},
             [ID] = {.kind = SQL_NAME, .share = 1e-6},
             [TYPE] = {.kind = SQL_PATTERN, .share = 0.1},
             [EPOCH_US] = {.kind = SQL_NUMBER, .share = 1e-5, .ascends = true}},
    .state_size = sizeof(struct events),
    .methods = {.begin = begin, .next = next, .column = column, .finish = finish, .release = release},
};
