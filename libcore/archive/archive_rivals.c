/* archive_rivals.c: finds archives of other stores that are in the way of this store's next ones. */
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/base/error.h"

/* A key consists of the stream and the versions, so the next archive can only meet one that begins with the same version. */
static bool is_rival(esdb_archive *a, const struct es_archive_entry *e) {
    struct esdb_stream_info s;
    return esdb_stream_info(a->db, ES_ARCHIVE_STREAM(e), &s, NULL) == 0 && s.first_version == e->from &&
           es_archive_is_foreign(a, e->key);
}

int es_archive_check_rivals(esdb_archive *a, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    size_t count = 0;
    int rc = es_archive_entries(a, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (is_rival(a, &list[i]))
            rc = es_fail(err, ESDB_ECONFLICT,
                         "%s/%s: belongs to another store, and may have the name of this store's next archive",
                         a->where, list[i].key);
    free(list);
    return rc;
}
