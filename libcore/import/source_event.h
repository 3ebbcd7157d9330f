/* source_event.h: ties an import with `source` to the event that it was made from.
 *
 * Event ids are derived from NAME:POSITION, so that a repeated import writes nothing. But a position is reused for
 * another event when the source store is replaced by an older copy or created again. Each imported event therefore
 * records a fingerprint of its source event in the metadata. If the usual ids are taken by events with a different
 * fingerprint, the ids are derived from the fingerprint as well. Events without a fingerprint, as version 0.1 wrote
 * them, match any source event from before the first restore. The incarnation in a name is used for nothing else, because nodes of a cluster may disagree on it. */
#ifndef ES_IMPORT_SOURCE_EVENT_H
#define ES_IMPORT_SOURCE_EVENT_H

#include "libcore/base/buffer.h"
#include "libcore/import/remote_store.h"

/* Zero-initialized. */
struct es_source_event {
    char fingerprint[17];      /* hexadecimal digits */
    char name[34];             /* replaces the source's name if its ids are taken */
    struct es_buffer metadata; /* replaces that of the options */
};

/* If the options name a source event, completes o->metadata and may replace o->source; both then point into *s. 0 or a
 * code; release s->metadata either way. */
int es_source_event_init(struct es_source_event *s, esdb *db, const struct es_remote_store *remote,
                         struct esdb_import_options *o, struct esdb_error *err);

#endif
