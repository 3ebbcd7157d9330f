/* store_read.c: the ways to begin reading, all of which may upcast: a cursor, and the condition on what it has read. */
#include "libcore/append/condition.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/moved.h"
#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

int esdb_cursor_open(esdb *db, const struct esdb_query *q, esdb_cursor **out, struct esdb_error *err) {
    static const struct es_upcasting upcasting = {esdb_upcaster_open, esdb_upcaster_read, esdb_upcaster_position,
                                                  esdb_upcaster_explain, esdb_upcaster_close};
    es_release_replaced(db);
    return es_cursor_open(db, q, &upcasting, out, err);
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

int esdb_seen(esdb *db, const struct esdb_query *q, char **out, struct esdb_error *err) {
    struct esdb_query stored = *q;
    esdb_upcaster *upcaster = NULL;
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0 && q->flags & ESDB_UPCAST) /* conditions apply to events as they are stored */
        rc = esdb_upcaster_open(db, q, &stored, &upcaster, err);
    if (rc == 0)
        rc = es_condition_write(db, &stored, q->as_of < end ? q->as_of + 1 : end, out, err);
    esdb_upcaster_close(upcaster);
    return rc;
}
