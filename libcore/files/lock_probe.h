/* lock_probe.h: lets a check tell work in progress from what a dead process has left, by the locks of the store. */
#ifndef ES_FILES_LOCK_PROBE_H
#define ES_FILES_LOCK_PROBE_H

#include "libcore/files/handle.h"

/* Returns whether any handle, even this one, holds that byte of the file `lock`. False also if this user may not open the file. */
bool es_lock_is_held(const esdb *db, uint64_t byte);

/* Shares ES_LOCK_ERASING until the caller passes the result to es_close(). A failure only keeps checks from seeing the erasure. */
int es_announce_erasure(const esdb *db);

#endif
