/* scanning.h: lets a cursor use several threads. Only tools ask for this: a program may fork while it has a cursor. */
#ifndef ES_OPS_SCANNING_H
#define ES_OPS_SCANNING_H

#include "libcore/esdb.h"
#include "libcore/query/preparer.h"

enum es_scan_purpose {
    ES_SCAN_EVENTS,
    ES_SCAN_JSON,   /* events are prepared as lines of JSON */
    ES_SCAN_TALLY,  /* for es_tally_add_or_defer() */
    ES_SCAN_JQ,     /* as the output of a native jq program; a single newline if there is none */
    ES_SCAN_CUSTOM, /* by a preparer of the caller */
};

struct es_scan_transform {
    esdb_jq *jq;
    struct es_log_time *log_time; /* gives the program its epoch_us; may be NULL */
};

/* Call before the first event. If the cursor turns out to scan much of the log forwards, or to read long named streams,
 * so many threads (see es_read_budget()) will read, check and filter it. Its results are the same. `subject`, the esdb_tally,
 * es_scan_transform or es_preparer of the purpose, is borrowed until the cursor is closed. */
void es_cursor_use_threads(esdb_cursor *c, unsigned threads, enum es_scan_purpose purpose, const void *subject);

/* The same for the archives of a cursor with ESDB_ON_DEMAND. */
void es_archive_cursor_use_threads(esdb_archive_cursor *c, unsigned threads, enum es_scan_purpose purpose,
                                   const void *subject);

/* The same for the archives that a cursor with ESDB_WITH_ARCHIVES has opened, if any. */
void es_cursor_use_threads_for_archives(esdb_cursor *c, unsigned threads, enum es_scan_purpose purpose,
                                        const void *subject);

/* For a tool that follows: every cursor of the handle that has no limit reads archives with threads, whenever it opens any. */
void es_use_threads_for_all_archives(esdb *db);

/* Returns what was prepared for the event that the cursor has just returned, valid as long as that. len 0: nothing. */
struct esdb_text es_cursor_prepared(const esdb_cursor *c, const struct esdb_event *e);

/* Call after counting the event that the cursor has just returned. If threads have summarized the next ones, this may count them too,
 * in which case the cursor skips them, and *count grows by their number. Fails like esdb_tally_add(). */
int es_cursor_count_ahead(esdb_cursor *c, const struct esdb_event *e, esdb_tally *t, uint64_t *count,
                          struct esdb_error *err);

#endif
