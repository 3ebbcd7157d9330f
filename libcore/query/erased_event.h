/* erased_event.h: identifies the event that an "$event-erased" refers to. The version is not enough, because a store that
 * was restored from an older copy may have given it to another event. FORMAT.md section 6. */
#ifndef ES_QUERY_ERASED_EVENT_H
#define ES_QUERY_ERASED_EVENT_H

#include "libcore/base/buffer.h"
#include "libcore/index/segment_view.h"
#include "libcore/query/one_event.h"

struct es_erased_event {
    uint64_t version;
    uint64_t epoch_us; /* 0: unknown; older versions did not record it */
    uint64_t checksum; /* 0: the event had already left the log, or its time identifies it */
};

/* Writes the metadata of the "$event-erased"; nothing if only the version is known. */
void es_erased_event_put(const struct es_erased_event *x, struct es_buffer *out);

/* Returns false if the event is not an "$event-erased" with a version. */
bool es_erased_event_read(const struct esdb_event *e, struct es_erased_event *out);

/* Like es_stream_trace(), but omits the checksum if the event's time came from the clock: that time is unique, and it
 * survives a restore from an archive, which the checksum does not. The placeholder that a restore gives the version of a
 * removed event is no trace of it. */
int es_event_identity(esdb *db, struct esdb_text stream, uint64_t version, struct es_event_trace *out,
                      struct esdb_error *err);

/* Returns whether an event can be the erased one, judging by what is known about both. */
bool es_erased_event_is(const struct es_erased_event *x, uint64_t epoch_us, uint64_t checksum);

/* Appends the erasures in "$meta:STREAM" to *out (struct es_erased_event), oldest first. */
int es_erased_events(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err);

#endif
