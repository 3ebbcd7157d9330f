/* archive_merge.h: merges the events of archives by position, and applies the filters that need no jq.
 *
 * An archive is opened when no event of the open ones is certain to precede all of its own (archive_stream.h). Opening verifies it,
 * and leaves its wanted events in the spool as a *run*. So nothing is delivered from an archive before its hash was checked, and
 * only archives that overlap in position are held together, besides a few that threads read ahead. */
#ifndef ES_ARCHIVE_MERGE_H
#define ES_ARCHIVE_MERGE_H

#include "libcore/archive/archive.h"
#include "libcore/filter/filter.h"
#include "libcore/query/look_back.h"
#include "libcore/query/preparer.h"

struct es_archive_merge;

/* Lists the archives, and opens none. Borrows the location and the filter. `hides_awaited`: leaves out the events that unfinished
 * erasures have yet to find. The caller closes *out. */
int es_archive_merge_open(esdb_archive *a, const struct esdb_query *q, struct es_filter *filter, bool hides_awaited,
                          struct es_archive_merge **out, struct esdb_error *err);
void es_archive_merge_close(struct es_archive_merge *m); /* NULL is allowed */

/* Call before the first archive is opened. */
void es_archive_merge_use_threads(struct es_archive_merge *m, unsigned threads, struct es_preparer preparer);

/* Opens all archives, and stops at the first failure. Afterwards the location is not used any more. */
int es_archive_merge_open_all(struct es_archive_merge *m, struct esdb_error *err);

/* Implements es_select_source. ESDB_PAUSED: it has opened an archive instead. After an error, it continues without that archive.
 * ESDB_EHISTORY, once at the end: events of another history were left out, and no restore explains them. */
int es_archive_merge_next(void *merge, struct esdb_event *out, enum es_verdict *verdict, struct esdb_error *err);

/* Returns a position that none of the remaining events precedes in the order of reading. False: none remains. */
bool es_archive_merge_bound(const struct es_archive_merge *m, uint64_t *position);

/* Implements es_find_archived_trail. If an archive is damaged, the lines have no time, of which the filter warns. */
int es_archive_merge_find_trail(void *merge, struct esdb_text stream, uint64_t version, struct es_time_trail *out,
                                struct esdb_error *err);

/* Returns what was prepared for the latest event, if that is `e`. */
struct esdb_text es_archive_merge_prepared(const struct es_archive_merge *m, const struct esdb_event *e);

/* esdb_archive_is_whole() for the archives that the merge has listed, without the versions that it has found to be outside the query. */
int es_archive_merge_is_whole(const struct es_archive_merge *m, const struct esdb_query *q, struct esdb_error *err);

/* Returns how many versions the archives span that it has opened. */
uint64_t es_archive_merge_opened_versions(const struct es_archive_merge *m);

#endif
