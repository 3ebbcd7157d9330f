/* undeleting.c: see undeleting.h. */
#include "libcore/ops/undeleting.h"

#include "libcore/link/undelete.h"

int es_undelete_expecting(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_error *err) {
    return es_stream_undelete_if(db, stream_id, expected, NULL, err);
}
