/* open_store.c: esdb_open(), which gives a handle what its cursors need from the layers above them. */
#include "libcore/archive/archive.h"
#include "libcore/archive/cursor/archive_read.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/ops/scanning.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/store/archive_deletions.h"
#include "libcore/store/store.h"

static int open_known_locations(esdb *db, esdb_archive **out, struct esdb_error *err) {
    return esdb_archive_open(db, nullptr, ESDB_SEARCH_ARCHIVES, out, err);
}

static const struct es_archive_reader archive_reader = {
    .find_need = es_find_archive_need,
    .open_locations = open_known_locations,
    .close_locations = esdb_archive_close,
    .merge = esdb_archive_cursor_merge,
    .next = esdb_archive_cursor_next,
    .first_unread = es_archive_cursor_first_unread,
    .has_failed = es_archive_cursor_has_failed,
    .is_whole = es_archive_cursor_is_whole,
    .explain = esdb_archive_cursor_explain,
    .close = esdb_archive_cursor_close,
    .check_deleted = es_archive_check_deleted,
    .check_deleted_since = es_archive_deletions_check_since,
};

static int merge_with_threads(esdb_archive *a, const struct esdb_query *q, esdb_cursor *log, esdb_archive_cursor **out,
                              struct esdb_error *err) {
    const int rc = esdb_archive_cursor_merge(a, q, log, out, err);
    if (rc == 0 && q->limit == UINT64_MAX)
        es_archive_cursor_use_threads(*out, 0, ES_SCAN_EVENTS, nullptr);
    return rc;
}

void es_use_threads_for_all_archives(esdb *db) {
    static struct es_archive_reader with_threads;
    with_threads = archive_reader;
    with_threads.merge = merge_with_threads;
    db->archive_access.reader = &with_threads;
}

int esdb_open(const char *path, unsigned flags, esdb **out, struct esdb_error *err) {
    const int rc = es_open(path, flags, out, err);
    if (rc == 0)
        (*out)->archive_access.reader = &archive_reader;
    return rc;
}

void es_use_archives(esdb *db, es_archive_opener open, bool are_always_read) {
    db->archive_access.open = open;
    db->archive_access.are_always_read = are_always_read;
}
