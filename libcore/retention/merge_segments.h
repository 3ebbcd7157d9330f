/* merge_segments.h: merges neighbouring sealed segments that have become small. FORMAT.md section 10, "Merging". */
#ifndef ES_RETENTION_MERGE_SEGMENTS_H
#define ES_RETENTION_MERGE_SEGMENTS_H

#include "libcore/retention/compact_choice.h"

/* Deletes the files that merged segments cover, which an interrupted merge or a copy may have left. They may hold what must be
 * erased. ESDB_ECORRUPT: some were kept, because the merged segment is damaged. Compaction lock held. */
int es_merge_finish(esdb *db, struct esdb_error *err);

/* Performs the merges that are due. Lack of space and damage only postpone them, with a notice. The
 * caller rebuilds the indexes, and is the only borrower. */
int es_merge_segments(const struct es_compaction *c, struct esdb_error *err);

#endif
