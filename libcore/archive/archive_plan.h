/* archive_plan.h: archives the cuts of a plan, after making sure that the place is the one that the store knows.
 * ARCHIVE.md section 5, W6 to W8. */
#ifndef ES_ARCHIVE_PLAN_H
#define ES_ARCHIVE_PLAN_H

#include "libcore/archive/archive.h"

/* Archives each cut that is not empty. If the place refuses only some streams, as for their names, their cuts become empty,
 * *refusal gets the first cause and its stream_id, and the result is 0. After an error, no cut may be applied. */
int es_archive_plan(esdb_archive *a, struct esdb_cut *cuts, size_t count, struct esdb_error *refusal,
                    struct esdb_error *err);

/* ---- archive_rivals.c ---- */

/* Empties the cuts of streams for which the store's own folder, or `target` (may be NULL), has an archive that an older copy of
 * the store has left over. Once their events are removed, readers would take it for the store's own. Sets *refusal as above. */
int es_archive_refuse_left_over(esdb *db, esdb_archive *target, struct esdb_cut *cuts, size_t count,
                                struct esdb_error *refusal, struct esdb_error *err);

#endif
