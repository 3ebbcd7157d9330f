/* rebuild_check.c: whether the store and its archives together still have all events of a range. */
#include "libcore/archive/archive.h"
#include "libcore/query/lost_versions.h"
#include "libcore/store/range_check.h"

int esdb_archive_range_lacks(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    struct es_range_check never_archived = {.reason = ESDB_LACK_REMOVED, .reads_archives = true};
    int rc = es_range_check(a->db, q, &never_archived, err);

    if (rc == 0)
        rc = es_archive_check_deleted(a, q, &(struct es_needed_versions){0}, err);
    if (rc == 0)
        rc = esdb_archive_is_whole(a, q, err);
    return rc == ESDB_EINCOMPLETE ? 1 : rc;
}
