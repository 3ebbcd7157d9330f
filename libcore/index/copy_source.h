/* copy_source.h: system events that repeat something of a user's event name it by stream and version: the copies that
 * links make, and parked events. They are gone once that event is erased or its stream is permanently deleted. */
#ifndef ES_INDEX_COPY_SOURCE_H
#define ES_INDEX_COPY_SOURCE_H

#include "format/system_streams.h"
#include "libcore/index/tombstones.h"

#define ES_LINK_ORIGIN_KEY "link_source" /* in the metadata of a copy */
#define ES_PARKED_TYPE "$event-parked"   /* its data names the event */
#define ES_FAILING_TYPE "$event-failing" /* likewise */

struct es_copy_source {
    char name[FMT_STREAM_NAME_MAX];
    size_t name_len;
    uint64_t version;
};

static inline struct esdb_text es_copy_source_stream(const struct es_copy_source *o) {
    return (struct esdb_text){o->name, o->name_len};
}

/* Reads the members stream_id and version of a JSON object. False: they are missing or invalid. */
bool es_copy_source_read(struct esdb_text object, struct es_copy_source *out);

/* Finds the origin of a link's copy. False: the event is not one. */
bool es_copy_source_of(struct esdb_text stream, struct esdb_text metadata, struct es_copy_source *out);

/* Returns whether the event was erased, or its stream permanently deleted. */
bool es_copy_source_is_gone(const struct es_tombstones *tombstones, const struct es_copy_source *o);

/* Returns whether an event is a link's copy of such an event. Called for every event of a scan. tombstones may be NULL. */
static inline bool es_tombstones_hides_copy(const struct es_tombstones *tombstones, const struct fmt_event *e) {
    struct es_copy_source o;
    return tombstones && tombstones->count > 0 && fmt_is_link_stream(e->stream_id) &&
           es_copy_source_of(e->stream_id, e->metadata, &o) && es_copy_source_is_gone(tombstones, &o);
}

#endif
