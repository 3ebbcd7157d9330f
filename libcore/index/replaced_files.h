/* replaced_files.h: a handle keeps segments, indexes and tables open for its next call. The disk space of a file that
 * compaction has replaced or deleted becomes free only when every handle has closed and unmapped it. */
#ifndef ES_INDEX_REPLACED_FILES_H
#define ES_INDEX_REPLACED_FILES_H

#include "libcore/files/handle.h"

#define ES_RELEASE_MS 2000 /* a thread that waits with an open handle calls es_release_replaced() this often */

/* A borrower that can tell which segments it needs, so that the others may be closed. */
struct es_borrower {
    struct es_borrower *next, **link;
    bool (*needs)(const void *context, const struct es_segment *s);
    bool (*is_past)(const void *context,
                    uint64_t name); /* it will not open that segment, or an earlier one, from a list */
    const void *context;
};

/* Counts b in db->borrowers. Its functions and `context` are set, and it must not move until it is removed. */
void es_borrower_add(esdb *db, struct es_borrower *b);
void es_borrower_remove(esdb *db, struct es_borrower *b);

/* Closes all segments and indexes, for a handle that nobody may call for a long time. Nothing may be borrowed. */
void es_release_log(esdb *db);

/* Closes the replaced and deleted files that no borrower needs. It is cheap enough for every call of the library.
 *
 * It does nothing while the handle holds a lock, or has a borrower that was not added with es_borrower_add(). Code that keeps a
 * segment, a view or a pointer into the log across a call of a public function must therefore count itself in db->borrowers. */
void es_release_replaced(esdb *db);

/* Returns whether the file of an open segment, or that of its index, was replaced or deleted. */
bool es_segment_is_outdated(const esdb *db, const struct es_segment *s);

/* Closes the outdated files into which borrowers never point: the tables of the stream directory, and the descriptor for
 * appending and the live index of a segment that was closed. */
void es_release_unborrowed(esdb *db);

/* Lets the handle see the merges that have happened (files/seams.h), and closes what they have replaced, unless that would take
 * a segment from `needed` on, or disturb a borrower that was added. The caller answers for all other borrowers. */
enum es_following { ES_NO_MERGES, ES_FOLLOWED, ES_STILL_BEHIND };
enum es_following es_follow_merges(esdb *db, uint64_t needed);

/* The same for a caller that needs the files as they are. ESDB_EUNAVAILABLE: a borrower prevents that. */
int es_require_merges(esdb *db, struct esdb_error *err);

#endif
