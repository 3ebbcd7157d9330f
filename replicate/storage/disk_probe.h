/* disk_probe.h: a write whose only purpose is to be confirmed. It goes to raft/probe, whose contents mean nothing, and
 * never to the log: a failed sync is reported only once, and that report belongs to whoever relies on the data. */
#ifndef RD_STORAGE_DISK_PROBE_H
#define RD_STORAGE_DISK_PROBE_H

#include "libcore/esdb.h"

/* For any thread: of the handle, it reads only the directory and the owner. *available: the free bytes of the file
 * system, or UINT64_MAX if it does not say. Returns 0 or -errno. */
int rd_disk_probe(const esdb *db, uint64_t *available);

#endif
