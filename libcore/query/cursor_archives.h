/* cursor_archives.h: a cursor with ESDB_WITH_ARCHIVES gives each event once and in order, whether it is in the log or in an archive.
 *
 * It opens archives only if its range has archived events, and merges them with the log. When both have ended, it drops the archives
 * and follows the log. If archiving overtakes it, it opens them again. Its position is the lowest that either has yet to deliver.
 *
 * A read reports an archive that is missing or damaged, and can go on without it. A follower acts on each event, so it stops instead. */
#ifndef ES_QUERY_CURSOR_ARCHIVES_H
#define ES_QUERY_CURSOR_ARCHIVES_H

#include "libcore/files/handle.h"

struct es_stream_filter;
struct es_needed_versions;

enum es_archive_need {
    ES_NEEDS_ARCHIVES,
    ES_NEEDS_ONLY_LOG,
    ES_LACKS_NOTHING /* nor was any event of the range destroyed */
};

/* Archives are read with cursors, so they lie above this folder. esdb_open() gives each handle these functions. */
struct es_archive_reader {
    enum es_archive_need (*find_need)(esdb *db, const struct esdb_query *q);
    es_archive_opener open_locations; /* all that the store knows */
    void (*close_locations)(esdb_archive *a);

    int (*merge)(esdb_archive *a, const struct esdb_query *q, esdb_cursor *log, esdb_archive_cursor **out,
                 struct esdb_error *err);
    int (*next)(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err);
    uint64_t (*first_unread)(const esdb_archive_cursor *c, uint64_t in_log);
    bool (*has_failed)(const esdb_archive_cursor *c);
    int (*is_whole)(const esdb_archive_cursor *c, struct esdb_error *err);
    void (*explain)(const esdb_archive_cursor *c, struct esdb_explain *out);
    void (*close)(esdb_archive_cursor *c);

    int (*check_deleted)(esdb_archive *a, const struct esdb_query *q, const struct es_needed_versions *needed,
                         struct esdb_error *err);
    int (*check_deleted_since)(esdb *db, struct es_stream_filter *streams, const struct esdb_query *unread,
                               uint64_t since, struct esdb_error *err);
};

/* Opens the locations that the cursors of this handle search, as esdb_cursor_add_archives() does if it gets NULL for them.
 * The caller closes *out. */
[[nodiscard]] int es_open_archive_locations(esdb *db, esdb_archive **out, struct esdb_error *err);

/* These return what the cursor is reading, or has read last. It owns them. NULL: it has needed no archives. */
esdb_archive *es_cursor_locations(const esdb_cursor *c);
esdb_archive_cursor *es_cursor_merged(const esdb_cursor *c);

/* Returns whether the search for archives has shown that no event of the range was removed in any way. */
bool es_cursor_lacks_nothing(const esdb_cursor *c);

/* Makes a query of es_cursor_query_again() include the archives of the cursor's streams. False: the cursor reads only the log. */
bool es_cursor_query_archives_again(const esdb_cursor *c, struct esdb_query *q);

/* ---- for cursor*.c ---- */

struct es_cursor_archives;

[[nodiscard]] int es_cursor_next_with_archives(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err);

/* Returns whether the position of the log says nothing of how far the cursor has read, and then sets *position. */
bool es_cursor_is_in_archives(const esdb_cursor *c, uint64_t *position);

bool es_cursor_is_merging(const esdb_cursor *c); /* archived events may still come */
void es_cursor_explain_archives(const esdb_cursor *c, struct esdb_explain *x);
void es_cursor_close_archives(esdb_cursor *c);

#endif
