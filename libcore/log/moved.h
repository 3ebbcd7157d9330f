/* moved.h: checks whether a store is still at its path. Locks, mappings and open directories belong to an inode: if the
 * store is moved away, replaced, or loses its lock file, a process that has it open would continue with files that no
 * other process sees. */
#ifndef ES_LOG_MOVED_H
#define ES_LOG_MOVED_H

#include <sys/stat.h>

#include "libcore/files/handle.h"

/* Remembers the path and the identity of the lock file; *st is its status. */
int es_place_remember(esdb *db, const struct stat *st, struct esdb_error *err);
void es_place_forget(esdb *db);

/* For appenders. Returns 0, or ESDB_EUNAVAILABLE if the path leads to another lock file or to none. */
int es_check_place(const esdb *db, struct esdb_error *err);

/* The same for readers; checks only the directory. */
int es_check_directory(const esdb *db, struct esdb_error *err);

/* For readers without a valid head page: fails if the newest segment that this handle has open was replaced by another
 * file. The handle's knowledge of the log is then outdated, and must not be written to the new head page. */
int es_check_read(const esdb *db, struct esdb_error *err);

/* The same for the active segment, and thereby for the log's folder: called before a frame counts as written, and
 * before it counts as durable. */
int es_check_active(const esdb *db, struct esdb_error *err);

/* Returns whether the newest event was appended less than `ms` ago. Its appender has then made the checks above, so a
 * follower that it woke need not delay the event for them. */
bool es_checked_by_appender(const esdb *db, uint64_t ms);

/* For processes that wait: returns true once a second, when it is time to check again. */
bool es_time_to_look(esdb *db);

/* Append lock held, head page mapped. If the last appender locked another lock file (it was removed and created again),
 * waits until that appender is done. Then calls es_check_place. */
int es_begin_appending(esdb *db, struct esdb_error *err);
void es_end_appending(const esdb *db);

/* For a head page of another boot or place: whoever was appending there is not appending here. */
void es_forget_other_appender(const esdb *db);

#endif
