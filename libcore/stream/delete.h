/* delete.h: deletes, undeletes and truncates streams. */
#ifndef ES_STREAM_DELETE_H
#define ES_STREAM_DELETE_H

#include "libcore/esdb.h"

/* esdb_stream_undelete() without its notices. */
int es_stream_undelete(esdb *db, struct esdb_text stream_id, struct esdb_receipt *out, struct esdb_error *err);

#endif
