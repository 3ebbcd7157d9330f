/* archive_wait.h: gives the limit of a writer's wait for the lock of a directory of archives.
 *
 * The nightly jobs of several nodes may share a directory, and one of them may need it for many minutes. A process that has asked
 * for it therefore waits an hour for a directory outside the store, unless the holder could be waiting for this process in turn. */
#ifndef ES_ARCHIVE_WAIT_H
#define ES_ARCHIVE_WAIT_H

#include "libcore/base/wait.h"
#include "libcore/esdb.h"

/* An expiry locks one directory at a time, so it may wait this long for the store's own folder too. */
#define ES_ARCHIVE_LONG_WAIT_MS (60 * 60 * 1000)

/* For a tool, before it starts any thread. Otherwise the time-out of the store's handle applies. */
void es_archive_allow_long_waits(void);

struct es_wait es_archive_wait_begin(const esdb_archive *a);

#endif
