/* archive_read.h: what tools need of a cursor over archives, besides the public functions. */
#ifndef ES_ARCHIVE_READ_H
#define ES_ARCHIVE_READ_H

#include "libcore/filter/filter.h"
#include "libcore/query/preparer.h"

/* Returns the filter for archived events, which the cursor owns. */
struct es_filter *es_archive_cursor_filter(esdb_archive_cursor *c);

/* For a cursor with ESDB_ON_DEMAND, before its first event: so many threads will unpack, filter and prepare archives. */
void es_archive_cursor_read_ahead(esdb_archive_cursor *c, unsigned threads, struct es_preparer preparer);

/* Returns what was prepared for the event that the cursor has just returned, valid as long as that. len 0: nothing. */
struct esdb_text es_archive_cursor_prepared(const esdb_archive_cursor *c, const struct esdb_event *e);

/* At the end: esdb_archive_is_whole() for the range that was read. */
int es_archive_cursor_is_whole(const esdb_archive_cursor *c, struct esdb_error *err);

/* Returns whether the store has archived to this location, and to no other. */
bool es_archive_is_only_location(const esdb_archive *a);

/* Finds how far the archives have been read. False: to their end. */
bool es_archive_cursor_position(const esdb_archive_cursor *c, uint64_t *out);

/* For a merge forwards, whose log has been read up to `in_log`: returns a position that none of its remaining events precedes. */
uint64_t es_archive_cursor_first_unread(const esdb_archive_cursor *c, uint64_t in_log);

/* Returns whether a merge has reported an archive that is missing or that it could not read. */
bool es_archive_cursor_has_failed(const esdb_archive_cursor *c);

/* Returns about how many events it has unpacked. */
uint64_t es_archive_cursor_unpacked(const esdb_archive_cursor *c);

#endif
