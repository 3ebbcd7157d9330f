/* remote_store.h: an import into a store that this process cannot open. The caller carries its frames there. */
#ifndef ES_IMPORT_REMOTE_STORE_H
#define ES_IMPORT_REMOTE_STORE_H

#include "libcore/append/removed_ids.h" /* ES_SOURCE_KEY */
#include "libcore/esdb.h"

/* A flag of a frame, which esdb_append() must not get: archived events with its ids count too (archived_ids.h). */
#define ES_WITH_ARCHIVED_IDS (1u << 28)

/* Receives an event of a batch that fails its schema. A result other than 0 ends the list. */
typedef int (*es_rejected_fn)(void *context, uint32_t index, const struct esdb_error *why);

struct es_remote_store {
    /* As esdb_append(), but it always waits until the frame is durable. It takes ES_WITH_ARCHIVED_IDS. */
    int (*append)(esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err);
    /* After ESDB_EINVALID: lists the events that fail their schemas, in order. */
    void (*each_invalid)(const esdb_batch *b, es_rejected_fn fn, void *context);
    /* Gets an object with the member `key` of an event's metadata, valid until the next call. ESDB_END: no such event. */
    int (*find)(struct esdb_text id, const char *key, struct esdb_text *metadata, struct esdb_error *err);
    size_t frame_bytes_max; /* unless the import is atomic, or one event is larger */
};

#endif
