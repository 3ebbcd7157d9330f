/* released_bookmarks.h: the bookmarks of earlier releases, which clients still hold. They name a history by the time of an event:
 *
 *   id of a server-sent event   POSITION-STORE-TIME                  of the event before the position
 *   entity tag                  "VERSION-STORE-TIME[.REPRESENTATION]"
 *   offset of /ds               VERSION_TIME                         of the event before the version
 *
 * That fails when the clock is behind, since all new events then get the same time. None of them is handed out any more.
 * The checks return 0, ESDB_EHISTORY without a message, or an error of the store. */
#ifndef SV_HTTP_RELEASEDS_H
#define SV_HTTP_RELEASEDS_H

#include "libcore/esdb.h"

struct http_released {
    uint32_t store;    /* the last bytes of its id */
    uint64_t epoch_us; /* 0: there is no such event, or it was removed */
};

/* Parses "STORE-TIME". Returns what follows, or NULL. */
const char *sv_parse_released(const char *text, struct http_released *out);

int sv_check_released_id(esdb *db, uint64_t position, const struct http_released *m, struct esdb_error *err);
int sv_check_released_tag(esdb *db, const char *stream, uint64_t version, const struct http_released *m);
int sv_check_released_offset(esdb *db, const char *stream, uint64_t version, uint64_t epoch_us, struct esdb_error *err);

#endif
