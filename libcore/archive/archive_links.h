/* archive_links.h: archives of the streams of links. FORMAT.md, "Links".
 *
 * A copy goes with its source, and the tombstones of its own stream do not tell of that. But archives are known to be complete
 * by their versions. So before one goes without a copy, that version is recorded as erased in "$meta:$link:NAME". */
#ifndef ES_ARCHIVE_LINKS_H
#define ES_ARCHIVE_LINKS_H

#include "libcore/index/copy_source.h"

/* Collects the tombstones of all streams that may have erasures, any of which may be a source. Damage is an error, since it may hide an erasure.
 * The caller closes *out. */
int es_link_open_tombstones(esdb *db, struct es_tombstones **out, struct esdb_error *err);

/* Returns whether an event is a link's copy of one that was erased, or whose stream was permanently deleted. */
static inline bool es_archived_copy_is_stale(const struct es_tombstones *tombstones, const struct esdb_event *e) {
    return es_tombstones_hides_copy(tombstones,
                                    &(struct fmt_event){.stream_id = e->stream_id, .metadata = e->metadata});
}

/* Returns whether that was also recorded for its version, so that it can be removed without a write to the log. */
static inline bool es_archived_copy_is_erased(const struct es_tombstones *tombstones, const struct esdb_event *e) {
    return es_archived_copy_is_stale(tombstones, e) && es_tombstones_erased(tombstones, e->stream_id, e->version);
}

/* Records the versions in `ranges` (struct es_version_range) as erased, unless they are. Changes the buffer, and reports if
 * adding to it has failed. */
int es_link_note_erased(esdb *db, struct esdb_text stream, struct es_buffer *ranges, struct esdb_error *err);

/* Does so for the hidden copies among the versions from .. before - 1, after the others were archived. */
int es_link_note_hidden(esdb *db, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err);

#endif
