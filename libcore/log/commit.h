/* commit.h: group commit: concurrent appenders share one sync of the log. FORMAT.md section 10; modelled in
 * tests/model/commit.pml. Waiters only try the sync lock and sleep on a futex: blocking on the lock hardly batches. */
#ifndef ES_LOG_COMMIT_H
#define ES_LOG_COMMIT_H

#include "libcore/files/handle.h"

/* Waits until frame `index`, appended under `generation`, is durable; leads a sync if no other process does.
 * ESDB_EPOISONED; ESDB_EUNKNOWN if the log was rebuilt meanwhile or no sync succeeded in time. */
int es_commit(esdb *db, uint64_t index, uint64_t generation, struct esdb_error *err);

/* Makes everything appended durable. The sync lock is held, and stays held. Returns ESDB_EPOISONED if the sync fails.
 * Does nothing without a valid head page. *round (may be NULL): see es_round_begin; unchanged if there was nothing to
 * sync. */
int es_lead(esdb *db, uint32_t *round, struct esdb_error *err);

#endif
