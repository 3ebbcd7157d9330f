/* archive_catalog.h: the archives of a location or of a set of them, as far as their keys tell. It takes a few
 * words for each, since a store may have millions. */
#ifndef ES_ARCHIVE_CATALOG_H
#define ES_ARCHIVE_CATALOG_H

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_set.h"
#include "libcore/base/pool.h"

struct es_listed_archive {
    struct esdb_text stream; /* belongs to the catalog */
    uint64_t from, to;
    esdb_archive *location; /* borrowed */
};

/* All zero: empty. */
struct es_archive_catalog {
    struct es_listed_archive *archives; /* by stream and version; owned */
    size_t count;
    struct es_pool names;
    uint64_t end; /* of the log, before es_archive_catalog_for() listed anything */
};

/* Lists the archives of all owners for the streams of a filter (NULL: all), in the members up to the kind `last`. Release *out in
 * any case. */
int es_archive_catalog_load(esdb_archive *a, enum es_location_kind last, struct es_stream_filter *streams,
                            struct es_archive_catalog *out, struct esdb_error *err);

/* Adds copies of the struct es_listed_archive in a buffer. */
int es_archive_catalog_add(struct es_archive_catalog *c, const struct es_buffer *archives, struct esdb_error *err);
void es_archive_catalog_release(struct es_archive_catalog *c);

/* Returns the index of the first archive of the stream, or of the one that would follow it. */
size_t es_archive_catalog_find(const struct es_archive_catalog *c, struct esdb_text stream);

/* Writes the key of an archive, and returns it. */
const char *es_listed_archive_key(const struct es_listed_archive *a, char key[FMT_ARCHIVE_KEY_ROOM]);

#endif
