/* link_stream.h: the stream of a link is the one system stream that is scavenged, archived and folded like a user's.
 *
 * Its versions go on when the link is deleted with its stream and created again. That deletion is the only explicit
 * truncation of such a stream, so `archived_from` of its tombstones is the first version of the present link. */
#ifndef ES_INDEX_LINK_STREAM_H
#define ES_INDEX_LINK_STREAM_H

#include "libcore/index/tombstones.h"

/* Returns whether it is a user's stream or a link's. Of a pattern: it selects no others. */
static inline bool es_is_data_stream(struct esdb_text name) {
    return !fmt_is_system(name) || fmt_is_link_stream(name);
}

/* Returns the version with which the state of a stream begins: lower ones were deleted, not just scavenged. */
static inline uint64_t es_stream_begin(struct esdb_text stream, const struct es_stream_tombstones *t) {
    return fmt_is_link_stream(stream) ? t->archived_from : t->deleted_before;
}

/* Finds that version according to the events before end_position. */
static inline int es_stream_find_begin(esdb *db, struct esdb_text stream, uint64_t end_position, uint64_t *out,
                                       struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(db, stream, end_position, &tombstones, err);
    if (rc == 0)
        *out = es_stream_begin(stream, &tombstones);
    return rc;
}

#endif
