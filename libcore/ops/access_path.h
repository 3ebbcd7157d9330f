/* access_path.h: tells why a cursor has read as it did. */
#ifndef ES_OPS_ACCESS_PATH_H
#define ES_OPS_ACCESS_PATH_H

#include "libcore/esdb.h"

#define ES_REASON_SIZE 160

/* Writes the reason for the `path` of esdb_cursor_explain(), for people. */
void es_cursor_reason(const esdb_cursor *c, char out[ES_REASON_SIZE]);

#endif
