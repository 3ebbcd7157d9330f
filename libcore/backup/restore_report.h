/* restore_report.h: names, in notices, the streams of a restored store that lack events, and why they do. */
#ifndef ES_BACKUP_RESTORE_REPORT_H
#define ES_BACKUP_RESTORE_REPORT_H

#include "libcore/index/tombstones.h"
#include "libcore/retention/replay_truncations.h"

/* For struct es_truncation_replay. `count` is a uint64_t, which is incremented. */
void es_report_removed(void *count, const struct es_lost_versions *lost);

/* Names the streams in which t->to has hidden events by erasures and permanent deletions since it had the tombstones `earlier`.
 * Call it before a compaction forgets the names. */
int es_report_erased(const struct es_truncation_replay *t, const struct es_tombstones *earlier, struct esdb_error *err);

/* Names the streams from which erasures and permanent deletions of t->from have taken events, although t->to does not record
 * them. Adds their number to *count. */
int es_report_unrecorded(const struct es_truncation_replay *t, uint64_t *count, struct esdb_error *err);

#endif
