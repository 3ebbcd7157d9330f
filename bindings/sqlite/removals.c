/* removals.c: warns of a result that lacks events which retention has removed, or a salvage has lost. */
#include <string.h>

#include "bindings/sqlite/statement.h"

/* check_whole() goes through the removals of all streams, which is too slow for each round of a join. After so many calls,
 * it pays to find out where the removals end. */
#define CHECKS_BEFORE_BOUNDS 16

#define TYPE(name) \
    { name, sizeof name - 1 }

/* Returns ESDB_EINCOMPLETE if events in the range of the query were removed. A reader that continues at the start of the log
 * is told so before its first event. */
static int check_whole(esdb *db, const struct esdb_query *range, struct esdb_error *err) {
    const struct esdb_bookmark start = {0};
    struct esdb_query q = *range;
    struct esdb_event e;
    esdb_cursor *cursor;
    q.flags &= ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL;
    q.step_max = 1;
    int rc = esdb_cursor_resume(db, &q, &start, 0, &cursor, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, err);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

/* Returns the lowest position, or time, from which on the store is known to have lost nothing. Bisects. */
static uint64_t find_whole_from(esdb *db, bool is_time) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    uint64_t *from = is_time ? &q.since_us : &q.from_position;
    uint64_t low = 0, high = UINT64_MAX;
    while (low < high) {
        *from = low + (high - low) / 2;
        if (check_whole(db, &q, NULL) == 0)
            high = *from;
        else
            low = *from + 1;
    }
    return high;
}

static bool is_after_all_removals(struct sql_cursor *c, const struct esdb_query *q) {
    struct sql_removals *r = &c->removals;
    if (r->checks < CHECKS_BEFORE_BOUNDS) {
        if (++r->checks < CHECKS_BEFORE_BOUNDS)
            return false;
        r->whole_from_position = find_whole_from(c->db, false);
        r->whole_from_us = find_whole_from(c->db, true);
    }
    return q->from_position >= r->whole_from_position || q->since_us >= r->whole_from_us;
}

/* Takes only one lookup. A stream that does not exist would have no rows with its removed events either. */
static bool is_whole_stream(esdb *db, const struct esdb_query *q) {
    struct esdb_stream_info info;
    if (!sql_names_one_stream(q) || memchr(q->streams[0].at, '\\', q->streams[0].len))
        return false;
    const int rc = esdb_stream_info(db, q->streams[0], &info, NULL);
    return rc == ESDB_ENOTFOUND || (rc == 0 && info.count == info.last_version + 1);
}

/* Returns whether all that was removed from a stream belongs to a life that a deletion has ended. */
static bool was_deleted_last(esdb *db, struct esdb_text stream) {
    static const struct esdb_text types[] = {TYPE("$stream-deleted"), TYPE("$stream-undeleted"),
                                             TYPE("$stream-truncated")};
    char name[sizeof "$meta:" + sizeof(struct esdb_error){0}.stream_id];
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    sqlite3_snprintf(sizeof name, name, "$meta:%.*s", (int)stream.len, stream.at);
    const struct esdb_text meta = {name, strlen(name)};
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_SYSTEM | ESDB_REVERSE;
    q.streams = &meta;
    q.stream_count = 1;
    q.types = types;
    q.type_count = sizeof types / sizeof *types;
    if (esdb_cursor_resume(db, &q, NULL, 0, &cursor, NULL) < 0)
        return false;
    const bool was = esdb_cursor_next(cursor, &e, NULL) == 0 && e.event_type.len == types[0].len &&
                     memcmp(e.event_type.at, types[0].at, types[0].len) == 0;
    esdb_cursor_close(cursor);
    return was;
}

/* As check_whole(), for those streams of a pattern that exist, and only for their present life. */
static int check_existing(esdb *db, const struct esdb_query *range, struct esdb_text pattern, struct esdb_error *err) {
    struct esdb_stream_info info;
    struct esdb_query one = *range;
    esdb_stream_list *list;
    int rc = esdb_stream_list_open(db, pattern, range->flags & ESDB_WITH_SYSTEM, &list, err);
    if (rc < 0)
        return rc;
    one.flags = (range->flags & ESDB_WITH_SYSTEM) | ESDB_LITERAL;
    one.streams = &info.stream_id;
    one.stream_count = 1;
    while (rc == 0 && (rc = esdb_stream_list_next(list, &info, err)) == 0)
        if (info.first_version > 0 && !was_deleted_last(db, info.stream_id))
            rc = check_whole(db, &one, err);
    esdb_stream_list_close(list);
    return rc < 0 ? rc : 0;
}

/* As check_whole(), but events that were deleted afterwards would not be rows anyway. */
static int check_undeleted(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_stream_info info;
    int rc = check_whole(db, q, err);
    const struct esdb_text stream = {err->stream_id, strlen(err->stream_id)};
    if (rc != ESDB_EINCOMPLETE ||
        (esdb_stream_info(db, stream, &info, NULL) != ESDB_ENOTFOUND && !was_deleted_last(db, stream)))
        return rc;
    *err = (struct esdb_error){0};
    rc = q->stream_count == 0 ? check_existing(db, q, (struct esdb_text){"*", 1}, err) : 0;
    for (size_t i = 0; rc == 0 && i < q->stream_count; i++)
        rc = check_existing(db, q, q->streams[i], err);
    return rc;
}

/* As of a position that lies ahead, only what a salvage has lost can be missing. The many rounds of a join share one check of
 * the whole store. */
void sql_warn_of_losses(struct sql_cursor *c, const struct esdb_query *range) {
    struct esdb_query q = *range;
    struct esdb_error why = {0};
    char text[sizeof why.text + 200];
    if (c->statement->has_warned || c->removals.loss_checks == CHECKS_BEFORE_BOUNDS)
        return;
    if (++c->removals.loss_checks == CHECKS_BEFORE_BOUNDS) {
        esdb_query_init(&q);
        q.flags = ESDB_ALL;
    }
    q.as_of = UINT64_MAX - 1;
    const int rc = esdb_past_is_whole(c->db, &q, &why);
    if (rc == 0)
        return;
    sqlite3_snprintf(sizeof text, text,
                     "%s, so the result may be incomplete (if that is intended, add the option 'ignore-removals')",
                     why.text[0] ? why.text : esdb_strerror(rc));
    sql_statement_warn(c, text);
}

void sql_warn_of_removals(struct sql_cursor *c, const struct esdb_query *q) {
    struct esdb_error why = {0};
    char text[sizeof why.text + 200];
    if (c->statement->has_warned || is_after_all_removals(c, q) || is_whole_stream(c->db, q))
        return;
    const int rc = check_undeleted(c->db, q, &why);
    if (rc == 0)
        return;
    if (rc != ESDB_EINCOMPLETE)
        sqlite3_snprintf(sizeof text, text,
                         "cannot tell whether retention has removed events in the selected range: %s",
                         why.text[0] ? why.text : esdb_strerror(rc));
    else
        sqlite3_snprintf(
            sizeof text, text,
            "%s: retention has removed events in the selected range, so the result covers only the remaining "
            "ones (if that is intended, add the option 'ignore-removals')",
            why.stream_id);
    sql_statement_warn(c, text);
}
