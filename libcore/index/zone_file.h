/* zone_file.h: NAME.zones, which has the records (format/zone.h) of the complete zones of the active segment.
 *
 * The file is derived from the log, so a failure only means that fewer zones are known. It is not synced, and outlasts a reboot as far
 * as its records are valid.
 *
 * Its marks could confirm a text that is erased later. An erasure closes the segment and then removes the file. A writer opens the
 * file and then checks that the segment is still active. So whatever a writer adds, it adds to a file that is going to be removed. */
#ifndef ES_INDEX_ZONE_FILE_H
#define ES_INDEX_ZONE_FILE_H

#include "libcore/files/segment.h"
#include "libcore/index/zone_builder.h"

/* ---- reading ---- */

typedef void es_zone_visitor(void *context, const struct fmt_zone *record);

/* Visits the intact records of the zones that end by that offset, from the first one on. Returns their number, or else 0: they
 * have turned out not to be of this log. */
uint32_t es_zone_file_read(esdb *db, struct es_segment *seg, uint64_t end_offset, es_zone_visitor *visit,
                           void *context);

/* Returns a builder for the index of a closed segment, with the valid records. NULL: no memory. */
struct es_zone_builder *es_zone_file_adopt(esdb *db, struct es_segment *seg);

/* Sets *is_right unless a reader would trust a record that differs from the log. -ENOMEM, or an error of reading. */
int es_zone_file_check(esdb *db, struct es_segment *seg, bool *is_right);

/* ---- writing, which needs no lock of the store ---- */

/* Records the zones of the active segment that have become complete, unless another process is doing so. */
void es_zone_file_extend(esdb *db);

/* The same after an append, if db->filled_zones. Besides so many, it records only a few that are missing. */
void es_zone_file_keep_up(esdb *db);

/* The same as es_zone_file_extend(), but first checks all records, and replaces those that are not valid. */
void es_zone_file_renew(esdb *db);

void es_zone_file_remove(const esdb *db, uint64_t segment);

#endif
