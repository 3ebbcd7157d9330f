/* copied_store.h: checks, for the option `system`, that system streams remain valid in the copy. They refer to versions
 * and positions, which change if events are missing in the input (truncated, deleted or erased ones), or if the copy
 * had other events before. */
#ifndef ES_IMPORT_COPIED_STORE_H
#define ES_IMPORT_COPIED_STORE_H

#include "libcore/import/ingest.h"

struct es_copied_store {
    uint64_t next; /* position of the next event; at first, the end of the store */
    bool moved;    /* an event has a different position than in its source */
};

/* Call for each event of the input. Returns false if the event would be wrong in the copy; `why` explains it by its
 * position. An event without a position does not come from another store. */
bool es_copied_store_check(struct es_copied_store *c, const struct es_ingest *g, const struct esdb_new_event *e,
                           char why[256]);

#endif
