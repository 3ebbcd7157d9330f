/* archive_rivals.c: finds archives of other stores or histories that are in the way of this store's. */
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/base/error.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"

/* A key consists of the stream and the versions, so the next archive can only meet one that begins with the same version. */
static bool is_rival(esdb_archive *a, const struct es_archive_entry *e) {
    struct esdb_stream_info s;
    return esdb_stream_info(a->db, ES_ARCHIVE_STREAM(e), &s, NULL) == 0 && s.first_version == e->from &&
           es_archive_is_foreign(a, e->key);
}

/* A copy that was put back keeps its incarnation, so only its new events tell it from the history that it has lost. */
static bool log_contradicts(esdb *db, const struct es_archive_manifest *m) {
    struct esdb_event e;
    esdb_cursor *c;
    if (m->count == 0 || es_one_event(db, ES_ARCHIVE_STREAM(m), (int64_t)m->to, &c, &e, NULL) != 0)
        return false;
    const bool differs = e.position != m->last_position || e.epoch_us != m->last_epoch_us;
    esdb_cursor_close(c);
    return differs;
}

/* After an older copy was put over the store, its folder has archives of versions that the log has yet to remove, or to get.
 * Reads of those versions cannot use them, and say so. */
static bool is_left_over(esdb_archive *a, const struct es_archive_entry *e) {
    struct es_stream_tombstones tombstones;
    struct es_archive_manifest m;
    enum es_archive_owner owner;
    if (es_tombstones_of(a->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, NULL) != 0 || tombstones.closed ||
        e->to < tombstones.truncated_before)
        return false;
    const bool is_other =
        es_archive_load_own(a, e->key, NULL, NULL, &m, &owner, NULL) == 0 &&
        (owner == ES_ARCHIVE_OF_OTHER_HISTORY || (owner == ES_ARCHIVE_OWN && log_contradicts(a->db, &m)));
    es_archive_manifest_release(&m);
    return is_other;
}

int es_archive_check_rivals(esdb_archive *a, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    size_t count = 0;
    int rc = es_archive_entries(a, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (es_archive_is_in_store(a) && is_left_over(a, &list[i]))
            rc = es_fail(err, ESDB_EHISTORY,
                         "%s/%s: has events of another history, as after an older copy of the store was put back",
                         a->where, list[i].key);
        else if (!es_archive_is_in_store(a) && is_rival(a, &list[i]))
            rc = es_fail(err, ESDB_ECONFLICT,
                         "%s/%s: belongs to another store, and may have the name of this store's next archive",
                         a->where, list[i].key);
    free(list);
    return rc;
}
