/* bookmark.h: the frame before a position distinguishes the histories of a store. See esdb/bookmarks.h. */
#ifndef ES_INDEX_BOOKMARK_H
#define ES_INDEX_BOOKMARK_H

#include "format/frame.h"
#include "libcore/files/handle.h"

struct es_frame_at {
    struct fmt_frame frame; /* or the hole that replaced it */
    uint64_t last_index;    /* frame.index; for a hole, the last frame that it replaced */
    uint64_t checksum;      /* of frame last_index as it was originally written */
    uint64_t end_position;  /* after its events */
    uint64_t segment;       /* that holds it */
};

/* Finds the frame that contains the event at the position, which must be before the end of the log. */
int es_frame_at(esdb *db, uint64_t position, struct es_frame_at *out, struct esdb_error *err);

/* The same if *at is all zero, or the result for a position nearby, which shortens the search. */
int es_frame_near(esdb *db, uint64_t position, struct es_frame_at *at, struct esdb_error *err);

/* Writes the history up to and including that frame. */
void es_history_print(const esdb *db, const struct es_frame_at *at, char out[ESDB_HISTORY_SIZE]);

/* Sets b->history from a JSON string. False: it is something else. */
bool es_history_from_json(struct esdb_text json, struct esdb_bookmark *b);

/* Returns b->checked, less what was checked in another history. */
uint64_t es_bookmark_checked(const esdb *db, const struct esdb_bookmark *b);

/* Finds a frame, or its hole, by its index. If the log ends earlier or is damaged there, out->last_index is lower. */
int es_frame_by_index(esdb *db, uint64_t index, struct es_frame_at *out, struct esdb_error *err);

#endif
