/* undeleting.h: esdb-stream undelete, for a request with a precondition. */
#ifndef ES_OPS_UNDELETING_H
#define ES_OPS_UNDELETING_H

#include "libcore/esdb.h"

/* esdb_stream_undelete(), if the stream is as expected: see esdb_batch_expect(). */
int es_undelete_expecting(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_error *err);

#endif
