/* stream_names.h: lists streams by the prefix of their names, without reading all the others. */
#ifndef ES_INDEX_STREAM_NAMES_H
#define ES_INDEX_STREAM_NAMES_H

#include "libcore/files/handle.h"
#include "libcore/index/directory.h"

/* Lists the names of all streams that begin with `prefix`, deleted or not, in byte order, without duplicates. Includes
 * streams whose events are not visible yet. *names is a single allocation, which the caller frees. ESDB_ECORRUPT: damage may
 * hide such a stream. */
int es_stream_names(esdb *db, struct esdb_text prefix, struct esdb_text **names, size_t *count, struct esdb_error *err);

/* The same, but leaves out the streams of the active segment whose names cannot be read. For work that must go on in a damaged
 * store as far as it can, such as an erasure or a salvage. */
int es_readable_stream_names(esdb *db, struct esdb_text prefix, struct esdb_text **names, size_t *count,
                             struct esdb_error *err);

/* Calls fn for each stream of the sealed segments (those before `active`) whose name begins with `prefix`, in byte
 * order, until it returns ESDB_END or an error, which is returned. */
int es_each_sealed_stream(esdb *db, uint64_t active, struct esdb_text prefix,
                          int (*fn)(void *context, const struct es_directory_stream *s), void *context,
                          struct esdb_error *err);

#endif
