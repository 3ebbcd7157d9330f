/* removals.c: refuses a result, or warns of it, if it lacks events which were removed, or which a salvage has lost. */
#include <string.h>

#include "bindings/sqlite/table.h"

/* The library goes through the removals of all streams, which is too slow for each round of a join. After so many calls,
 * it pays to find out where the removals end. */
#define CHECKS_BEFORE_BOUNDS 16

/* Returns the lowest position, or time, from which on the store is known to have lost nothing. Bisects. */
static uint64_t find_whole_from(esdb *db, bool is_time) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    uint64_t *from = is_time ? &q.since_us : &q.from_position;
    uint64_t low = 0, high = UINT64_MAX;
    while (low < high) {
        *from = low + (high - low) / 2;
        if (esdb_range_lacks(db, &q, ESDB_LACK_REMOVED, NULL) == 0)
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

/* These return as esdb_range_lacks(). */
static int find_removals(struct sql_cursor *c, const struct sql_range *range, enum esdb_lack reason,
                         struct esdb_error *why) {
    const struct esdb_query *q = &range->query;
    if (range->only_losses || is_after_all_removals(c, q) || is_whole_stream(c->db, q))
        return 0;
    return esdb_range_lacks(c->db, q, reason, why);
}

bool sql_range_needs_archives(struct sql_cursor *c, const struct esdb_query *q) {
    const struct sql_range all = {.query = *q};
    return !(c->options.flags & ESDB_NO_ARCHIVE) && find_removals(c, &all, ESDB_LACK_ARCHIVED, NULL) != 0;
}

/* The cursor reports a missing archive only at its end, which SQLite may never reach. */
static int find_missing_archive(struct sql_cursor *c, const struct sql_range *range, struct esdb_error *why) {
    esdb_archive *archives = NULL;
    if (!(range->query.flags & ESDB_WITH_ARCHIVES))
        return 0;
    int rc = esdb_archive_open(c->db, NULL, ESDB_SEARCH_ARCHIVES, &archives, why);
    if (rc == 0)
        rc = esdb_archive_is_whole(archives, &range->query, why);
    esdb_archive_close(archives);
    return rc;
}

static int find_destroyed(struct sql_cursor *c, const struct sql_range *range, struct esdb_error *why) {
    const bool is_settled = c->options.ignore & ESDB_IGNORE_REMOVALS || c->removals.is_accepted ||
                            (c->removals.has_warned && !range->has_start);
    return is_settled ? 0 : find_removals(c, range, ESDB_LACK_DESTROYED, why);
}

/* The many rounds of a join share one check of the whole store. */
static int find_losses(struct sql_cursor *c, const struct sql_range *range, struct esdb_error *why) {
    struct esdb_query all;
    if (c->options.ignore & ESDB_IGNORE_REMOVALS || c->removals.is_done_with_losses)
        return 0;
    if (++c->removals.loss_checks < CHECKS_BEFORE_BOUNDS)
        return esdb_range_lacks(c->db, &range->query, ESDB_LACK_LOST, why);
    esdb_query_init(&all);
    all.flags = ESDB_ALL;
    const int rc = esdb_range_lacks(c->db, &all, ESDB_LACK_LOST, why);
    c->removals.is_done_with_losses = rc == 0;
    return rc;
}

bool sql_range_is_doubtful(struct sql_cursor *c, const struct sql_range *range) {
    const bool is_strict = c->options.is_strict;
    return find_missing_archive(c, range, NULL) != 0 ||
           ((is_strict || range->has_start) && find_destroyed(c, range, NULL) != 0) ||
           (is_strict && find_losses(c, range, NULL) != 0);
}

static void warn(const char *name, int found, const struct esdb_error *why, const char *effect) {
    char text[sizeof why->text + 200];
    if (found < 0)
        sqlite3_snprintf(sizeof text, text, "cannot tell whether the selected range lacks events: %s",
                         why->text[0] ? why->text : esdb_strerror(found));
    else
        sqlite3_snprintf(sizeof text, text, "%s%s (if that is intended, add the option 'ignore-removals')", why->text,
                         effect);
    (void)esdb_warn(name, text, NULL);
}

/* Returns whether the range lacks destroyed events, and the audience has not accepted that. */
static bool warn_of_destroyed(struct sql_cursor *c, const struct sql_range *range) {
    struct esdb_error why = {0};
    const unsigned before = c->warnings;
    const int found = find_destroyed(c, range, &why);
    if (found == 0)
        return false;
    warn("removed-events", found, &why, "");
    c->removals.has_warned = true;
    c->removals.is_accepted = c->warnings == before;
    return !c->removals.is_accepted;
}

int sql_check_range(struct sql_cursor *c, const struct sql_range *range, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int found = find_missing_archive(c, range, &why);
    if (found < 0)
        return SQL_FAIL(err, found, "cannot tell whether an archive is missing: %s", why.text);
    if (found > 0)
        return SQL_FAIL(err, ESDB_EINCOMPLETE, "%s; if only the log counts, add the option 'no-archive'", why.text);
    if (range->has_start && warn_of_destroyed(c, range))
        return SQL_FAIL(
            err, ESDB_EINCOMPLETE,
            "the selected range reaches events that were removed; to accept the result even so, add the option "
            "'no-warn=removed-events'");
    return 0;
}

void sql_warn_of_range(struct sql_cursor *c, const struct sql_range *range) {
    struct esdb_error lost = {0};
    const int found = find_losses(c, range, &lost);
    if (found != 0) {
        c->removals.is_done_with_losses = true;
        warn("lost-events", found, &lost, ", so the result may be incomplete");
    }
    if (c->options.is_strict) /* otherwise it asks about what is left */
        (void)warn_of_destroyed(c, range);
}
