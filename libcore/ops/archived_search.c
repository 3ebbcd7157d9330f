/* archived_search.c: see archived_search.h. */
#include "libcore/ops/archived_search.h"

#include "libcore/base/error.h"

/* Only a merge hides all that a reader must not see, and notices missing archives. So this merges with an empty cursor. */
static int begin(struct es_archived_search *s, struct esdb_error *err) {
    struct esdb_query nothing = s->query;
    struct esdb_error why = {0};
    int rc = esdb_range_lacks(s->db, &s->query, ESDB_LACK_ARCHIVED, &why);

    if (rc != 1)
        return rc == 0 ? ESDB_END : es_pass_on(err, rc, &why);
    nothing.limit = 0;
    s->query.flags |= ESDB_ON_DEMAND;
    rc = s->open(s->db, &s->archives, err);
    if (rc == 0)
        rc = esdb_cursor_resume(s->db, &nothing, NULL, 0, &s->empty, err);
    return rc == 0 ? esdb_archive_cursor_merge(s->archives, &s->query, s->empty, &s->merged, err) : rc;
}

int es_archived_search_next(struct es_archived_search *s, struct esdb_event *out, struct esdb_error *err) {
    const int rc = s->merged ? 0 : begin(s, err);

    return rc == 0 ? esdb_archive_cursor_next(s->merged, out, err) : rc;
}

void es_archived_search_release(struct es_archived_search *s) {
    esdb_archive_cursor_close(s->merged);
    esdb_cursor_close(s->empty);
    esdb_archive_close(s->archives);
}
