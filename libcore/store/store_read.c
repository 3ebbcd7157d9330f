/* store_read.c: the ways to begin reading, all of which may upcast: a cursor, and the condition on what it has read. */
#include <inttypes.h>

#include "libcore/append/condition.h"
#include "libcore/append/in_touch.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/moved.h"
#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/store/log_only.h"

#define CATCH_UP_MS 1000 /* short, because a worker of the server may be the one that waits */

int esdb_cursor_open(esdb *db, const struct esdb_query *q, esdb_cursor **out, struct esdb_error *err) {
    static const struct es_upcasting upcasting = {esdb_upcaster_open, esdb_upcaster_read, esdb_upcaster_position,
                                                  esdb_upcaster_explain, esdb_upcaster_close};
    const struct esdb_text stream = q->stream_count == 1 ? q->streams[0] : (struct esdb_text){0};
    int rc = q->flags & ES_OMITS_SILENTLY ? 0 : es_begin_read(db, stream, err);
    if (rc < 0)
        return rc;
    es_release_replaced(db);
    if (!(q->flags & ESDB_WITH_ARCHIVES))
        return es_cursor_open(db, q, &upcasting, out, err);

    esdb_cursor *c = NULL;
    struct esdb_query log = *q;
    log.flags &= ~(unsigned)ESDB_WITH_ARCHIVES;
    rc = es_cursor_open(db, &log, &upcasting, &c, err);
    if (rc == 0)
        rc = esdb_cursor_add_archives(c, q, NULL, err);
    if (rc == 0)
        *out = c;
    else
        esdb_cursor_close(c);
    return rc;
}

int esdb_cursor_resume(esdb *db, const struct esdb_query *q, const struct esdb_bookmark *from, unsigned ignore,
                       esdb_cursor **out, struct esdb_error *err) {
    struct esdb_query rest = *q;
    if (from && q->flags & ESDB_REVERSE)
        return es_fail(err, ESDB_EUSAGE, "reading backwards cannot begin at a bookmark");
    int rc = from ? es_check_directory(db, err) : 0;
    if (rc == 0 && from)
        rc = esdb_bookmark_check(db, from, err);
    if (rc < 0)
        return rc;
    if (from && from->position > rest.from_position)
        rest.from_position = from->position;
    if (ignore & ESDB_IGNORE_REMOVALS)
        rest.flags |= ES_MAY_SKIP;
    if (!(ignore & ESDB_IGNORE_FAILED_SELECT))
        rest.flags |= ES_REPORTS_SELECT;
    rc = esdb_cursor_open(db, &rest, out, err);
    if (rc < 0)
        return rc;
    struct es_cursor_removals *r = (*out)->stored ? &(*out)->stored->removals : &(*out)->removals;
    uint64_t checked = from ? es_bookmark_checked(db, from) : UINT64_MAX;
    r->resumes = true;
    r->is_pending = checked < r->checked && !(ignore & ESDB_IGNORE_REMOVALS);
    if (r->is_pending)
        r->checked = checked;
    return 0;
}

static int write_condition(esdb *db, const struct esdb_query *q, uint64_t end, char **out, struct esdb_error *err) {
    struct esdb_query stored = *q;
    esdb_upcaster *upcaster = NULL;
    int rc = 0;
    if (q->flags & ESDB_UPCAST) /* conditions apply to events as they are stored */
        rc = esdb_upcaster_open(db, q, &stored, &upcaster, err);
    if (rc == 0)
        rc = es_condition_write(db, &stored, end, out, err);
    esdb_upcaster_close(upcaster);
    return rc;
}

int esdb_seen(esdb *db, const struct esdb_query *q, char **out, struct esdb_error *err) {
    uint64_t end;
    int rc = es_begin_read(db, (struct esdb_text){0}, err);
    if (rc == 0)
        rc = esdb_end_position(db, &end, err);
    return rc != 0 ? rc : write_condition(db, q, q->as_of < end ? q->as_of + 1 : end, out, err);
}

/* Finds the end of the store, which must be at least `least`. The caller may have read on a node that is ahead of this one. */
static int find_end(esdb *db, uint64_t least, uint64_t *end, struct esdb_error *err) {
    int rc = esdb_end_position(db, end, err);
    if (rc < 0 || *end >= least)
        return rc;
    rc = esdb_confirm(db, CATCH_UP_MS, err);
    if (rc == 0)
        rc = esdb_end_position(db, end, err);
    if (rc < 0 || *end >= least)
        return rc;
    return es_fail(err, ESDB_EHISTORY,
                   "the condition is after position %" PRIu64
                   ", which the store does not have; it may have been restored from an older copy",
                   least - 1);
}

/* Lowers *end to the position of the query's first event, if it has one before *end. */
static int stop_at_first_match(esdb *db, const struct esdb_query *q, uint64_t *end, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_REMOVALS, &c, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(c, &e, err);
    if (rc == 0 && e.position < *end)
        *end = e.position;
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

/* The condition cannot simply begin at end_position. It would conflict with every deletion and hidden event after that, and a
 * client that passes the position of the last event it has read would never get past them. So it begins at the first match that a
 * reader can see, or else at the end. The conflict is left to the append, which may be an idempotent repeat. */
int esdb_seen_before(esdb *db, const struct esdb_query *q, uint64_t end_position, char **out, struct esdb_error *err) {
    struct esdb_query later = *q;
    later.flags &= ~(unsigned)(ESDB_REVERSE | ESDB_WITH_ARCHIVES);
    later.to_position = later.to_version = later.until_us = later.as_of = UINT64_MAX;
    later.limit = 1;
    later.step_max = 0;
    if (later.from_position < end_position)
        later.from_position = end_position;

    uint64_t end;
    int rc = find_end(db, end_position, &end, err);
    if (rc != 0)
        return rc;

    uint64_t begin = end;
    rc = stop_at_first_match(db, &later, &begin, err);
    if (rc == 0 && begin == end) /* with a match, the conflict is certain */
        rc = es_refuse_blind_condition(db, &later, err);
    return rc < 0 ? rc : write_condition(db, &later, begin, out, err);
}
