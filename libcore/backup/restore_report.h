/* restore_report.h: names, in notices, the streams of a restored store that lack events, and why they do. */
#ifndef ES_BACKUP_RESTORE_REPORT_H
#define ES_BACKUP_RESTORE_REPORT_H

#include "libcore/index/tombstones.h"
#include "libcore/retention/replay_truncations.h"
#include "libcore/retention/retention.h"

/* The context of the next two functions, which are for struct es_truncation_replay. */
struct es_removal_report {
    struct es_holds holds; /* of the restored store */
    uint64_t *losses;      /* is incremented with each notice */
};
void es_report_removed(void *report, const struct es_lost_versions *lost);

/* Subscriptions, links and projections do not read archives, so one that had not reached such events will miss them. */
void es_report_archived(void *report, struct esdb_text stream, uint64_t last_position);

/* Names the streams in which t->to has hidden events by erasures and permanent deletions since it had the tombstones `earlier`.
 * Call it before a compaction forgets the names. */
int es_report_erased(const struct es_truncation_replay *t, const struct es_tombstones *earlier, struct esdb_error *err);

/* Names the streams from which erasures and permanent deletions of t->from have taken events, although t->to does not record
 * them. Adds their number to *count. */
int es_report_unrecorded(const struct es_truncation_replay *t, uint64_t *count, struct esdb_error *err);

#endif
