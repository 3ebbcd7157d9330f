/* closed_notes.h: keeps a permanently deleted stream closed by the hash of its name, once the name itself must go. */
#ifndef ES_STREAM_CLOSED_NOTES_H
#define ES_STREAM_CLOSED_NOTES_H

#include "libcore/esdb.h"

/* Records that these names are closed, without storing the names, so that their "$meta:STREAM" may be removed.
 * `metadata`: that of each record. */
int es_closed_note(esdb *db, const struct esdb_text *streams, const struct esdb_text *metadata, size_t count,
                   struct esdb_error *err);

/* Finds the position of the tombstone that permanently deleted a stream. ESDB_END: the log does not have it. */
int es_closed_position(esdb *db, struct esdb_text stream, uint64_t *out, struct esdb_error *err);

#endif
