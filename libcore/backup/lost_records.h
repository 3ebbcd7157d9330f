/* lost_records.h: compaction keeps only the newest event of many system streams, so a store that is restored to an earlier
 * position, or salvaged, may lack the one that was the newest then. Each such loss is reported, and the new store is left
 * so that nothing is written twice or skipped silently:
 *
 *   a subscription                        is defined as in the backup, and begins again at its start
 *   one that has only lost its selector   keeps its position, and gets the backup's selector
 *   a link's definition, a /ds stream     get the backup's definition
 *   a stream with FMT_PART_OF_FRAME       gets an FMT_RECORD_LOST, on which its writer refuses to continue
 *
 * What was created after the restored position is not defined. The log does not show which stream a removed event was
 * of, so a loss is assumed unless it is ruled out. */
#ifndef ES_BACKUP_LOST_RECORDS_H
#define ES_BACKUP_LOST_RECORDS_H

#include "libcore/backup/backup_files.h"

/* `to` is a new store with the log of `from` up to `end`; `salvaged`: with what is intact of it. Reports each loss to
 * o->finding, as a note. */
int es_lost_records_replace(esdb *from, esdb *to, const struct es_log_end *end, bool salvaged,
                            const struct esdb_verify_options *o, struct esdb_error *err);

/* Names, in notices, and counts the streams whose newest snapshot before `end` may have been removed since. A stream that still
 * has all its events needs no snapshot, so call this once `to` has its truncations. */
int es_lost_snapshots_report(esdb *from, esdb *to, const struct es_log_end *end, uint64_t *count,
                             struct esdb_error *err);

/* Finds the position after the last frame from which events were removed; 0: there is none. */
int es_removed_end(esdb *db, uint64_t *out, struct esdb_error *err);

#endif
