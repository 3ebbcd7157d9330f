/* access_path.h: tells why a cursor has read as it did. */
#ifndef ES_OPS_ACCESS_PATH_H
#define ES_OPS_ACCESS_PATH_H

#include "libcore/esdb.h"

#define ES_REASON_SIZE 160

/* Writes the reason for the `path` of esdb_cursor_explain(), for people. */
void es_cursor_reason(const esdb_cursor *c, char out[ES_REASON_SIZE]);

/* Returns how many zones the cursor has skipped, and in *all how many the segments have in which it has looked for such. */
uint64_t es_cursor_skipped_zones(const esdb_cursor *c, uint64_t *all);

#endif
