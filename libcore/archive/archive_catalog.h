/* archive_catalog.h: the archives of a location and of those that are searched with it, as far as their keys tell. It takes a few
 * words for each, since a store may have millions. */
#ifndef ES_ARCHIVE_CATALOG_H
#define ES_ARCHIVE_CATALOG_H

#include "libcore/archive/archive.h"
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
};

/* Lists the archives of all owners for the streams of a filter. Release *out in any case. */
int es_archive_catalog_load(esdb_archive *a, struct es_stream_filter *streams, struct es_archive_catalog *out,
                            struct esdb_error *err);
void es_archive_catalog_release(struct es_archive_catalog *c);

/* Returns the index of the first archive of the stream, or of the one that would follow it. */
size_t es_archive_catalog_find(const struct es_archive_catalog *c, struct esdb_text stream);

/* Writes the key of an archive, and returns it. */
const char *es_listed_archive_key(const struct es_listed_archive *a, char key[FMT_ARCHIVE_KEY_ROOM]);

#endif
