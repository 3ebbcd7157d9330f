/* rejected.h: what an import does with events that fail the check of their schema. Checks run when a frame is appended,
 * long after its events were parsed. */
#ifndef ES_IMPORT_REJECTED_H
#define ES_IMPORT_REJECTED_H

#include "libcore/base/buffer.h"
#include "libcore/import/remote_store.h"

struct es_rejected {
    uint64_t skipped;      /* events that were removed and reported */
    uint64_t line;         /* of the event that ends the import; 0: none */
    struct esdb_error err; /* about that event */
};

/* After ESDB_EINVALID: lists the events of the batch that fail their schemas. */
void es_rejected_each(esdb *db, const esdb_batch *b, es_rejected_fn fn, void *context);

/* Call after appending a batch has failed with ESDB_EINVALID. `lines`: the line (u64) of each of its input events.
 * With skip_bad, removes the invalid events from both. Otherwise records the first one and, if the options allow
 * writing a part of the frame, removes it and all later ones. Returns whether the batch should be appended again. */
bool es_rejected_remove(struct es_rejected *r, esdb *db, const struct es_remote_store *remote,
                        const struct esdb_import_options *o, esdb_batch *b, struct es_buffer *lines);

#endif
