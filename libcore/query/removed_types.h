/* removed_types.h: the types of the events that a removal took, and whether they had metadata, so that a question
 * about other types, or about tags, can pass over it.
 *
 * The set has the type of every removed event, and perhaps more; or else it is unknown. FORMAT.md section 6. */
#ifndef ES_QUERY_REMOVED_TYPES_H
#define ES_QUERY_REMOVED_TYPES_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_REMOVED_TYPES_MAX 255 /* bytes of JSON; a larger set is unknown */

/* All zero: unknown. */
struct es_removed_types {
    char json[ES_REMOVED_TYPES_MAX + 1]; /* an array of strings */
    bool lack_metadata;                  /* none of the events had any */
};

#define ES_NO_REMOVED_TYPES ((struct es_removed_types){"[]", true})

static inline bool es_removed_types_are_known(const struct es_removed_types *t) {
    return t->json[0] != '\0';
}

/* Reads the versions first .. last of a stream, hidden or not. The set is unknown unless all of them can be read. */
void es_removed_types_find(esdb *db, struct esdb_text stream, uint64_t first, uint64_t last,
                           struct es_removed_types *out);

/* Takes the JSON value of a record, which may be absent. The set is unknown unless that is a short array of strings. */
void es_removed_types_read(struct esdb_text value, struct es_removed_types *out);

/* Adds the members "types" and "metadata" to an object, as far as they are known. */
void es_removed_types_put(const struct es_removed_types *t, struct es_buffer *out);

void es_removed_types_join(struct es_removed_types *sum, const struct es_removed_types *more);

#endif
