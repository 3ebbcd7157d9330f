/* link_snapshot.h: what a snapshot of a link's stream was made from. FORMAT.md, S6.
 *
 * The copies that it covers may have been scavenged, and with them the names of their sources. So it records which streams
 * the link selects, and any erasure in one of these makes it stale. */
#ifndef ES_QUERY_LINK_SNAPSHOT_H
#define ES_QUERY_LINK_SNAPSHOT_H

#include "format/event.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Calls fn with the selector of the link that has this stream, and of all links that it reads. A result other than 0 ends
 * this, and is returned. ESDB_END: the copies may also come from other streams. */
int es_link_each_source(esdb *db, struct esdb_text stream,
                        int (*fn)(void *context, const struct esdb_query *q, struct esdb_error *err), void *context,
                        struct esdb_error *err);

/* Sets *out to `sources` of struct fmt_snapshot, in the empty buffer `room`. */
int es_link_snapshot_sources(esdb *db, struct esdb_text stream, struct es_buffer *room, struct esdb_text *out,
                             struct esdb_error *err);

/* Sets *out if a state of these sources, read when the store ended at `position`, may contain what was erased since. */
int es_link_state_is_erased(esdb *db, struct esdb_text sources, uint64_t position, bool *out, struct esdb_error *err);

/* The same for copies, none of which is newer than last_us. */
int es_link_copies_may_be_erased(esdb *db, struct esdb_text sources, uint64_t position, uint64_t last_us, bool *out,
                                 struct esdb_error *err);

/* Sets *out if an event of "$snapshot:$link:NAME" is such a state, or one of a link that was deleted with its stream. */
int es_link_snapshot_is_stale(esdb *db, const struct fmt_event *e, bool *out, struct esdb_error *err);

/* Sets *out if a user's stream is among the sources of a snapshot, or these are unknown. */
int es_link_sources_include(struct esdb_text sources, struct esdb_text stream, bool *out, struct esdb_error *err);

#endif
