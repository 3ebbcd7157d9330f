/* recorded_places.h: the places outside the store to which it has archived, and which it has not given up. They are recorded in
 * the system stream "$archives", which ../archive_note.c writes. */
#ifndef ES_RECORDED_PLACES_H
#define ES_RECORDED_PLACES_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_ARCHIVE_FOLDER "archive" /* in the store */
#define ES_PLACE_LOST "$archive-place-lost"
#define ES_PLACE_HASH_ROOM 17

struct es_archive_place {
    char *where;       /* owned */
    uint64_t position; /* of its record */
    uint64_t since; /* it may have what was archived after this position: its own, or that of a place that moved here */
    uint64_t examined; /* it holds nothing that was erased before this position */
};

/* Returns a place in the form in which it is recorded; the caller frees it. NULL: out of memory. */
char *es_archive_canonical(const char *where);
char *es_archive_own_place(const esdb *db); /* the same for the store's own folder */

/* Writes the name by which other records refer to a place, and returns it. */
const char *es_place_hash(const char *place, char out[ES_PLACE_HASH_ROOM]);

/* Applies an event of "$archives" to a buffer of struct es_archive_place, if it records a place or gives one up. 0 or -ENOMEM. */
int es_places_apply(struct es_buffer *places, const struct esdb_event *e);
void es_places_release(struct es_buffer *places);

#endif
