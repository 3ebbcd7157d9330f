/* stream_order.h: notices when sorting by time changes the order that the events of a stream had in their source. */
#ifndef ES_IMPORT_STREAM_ORDER_H
#define ES_IMPORT_STREAM_ORDER_H

#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"

/* Zero-initialized. It keeps a hash and a number for each stream. */
struct es_stream_order {
    struct es_buffer streams;
    struct es_hash_index by_hash;
};

/* Takes the next sorted event, and sets *is_late if its stream already had one of a higher rank. 0 or -ENOMEM. */
int es_stream_order_add(struct es_stream_order *o, struct esdb_text stream_id, uint64_t rank, bool *is_late);

void es_stream_order_release(struct es_stream_order *o);

#endif
