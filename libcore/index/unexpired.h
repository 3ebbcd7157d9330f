/* unexpired.h: the streams that have not expired, so that nobody has to look at all the others again and again.
 *
 * A stream has *expired* once retention has truncated all its events, and compaction has left only the emptied last one.
 * Neither a plan nor a compaction has work with it then. Its tombstone matters only if it has erased versions, of which
 * there may be copies and archives.
 *
 * Where most streams have expired, compaction lists the others in the derived file tables/unexpired (FORMAT.md section 9).
 * Whoever uses that list adds the streams that have had an event or a tombstone since. The list is void once the hash
 * of a stream that it does not name is recorded as permanently deleted. */
#ifndef ES_INDEX_UNEXPIRED_H
#define ES_INDEX_UNEXPIRED_H

#include "libcore/base/hash_index.h"
#include "libcore/index/tombstones.h"

/* The beginning of the file, in host byte order. Entries follow, each of which ends with a NUL. An entry is either
 * the name of an unexpired stream, or the tombstone of an expired one that has erased versions: the stream's name, a
 * newline, the tombstone's version in decimal, and its data. */
struct es_unexpired_header {
    uint64_t checksum;        /* of the rest of the file */
    uint64_t expired;         /* about so many streams are left out */
    uint64_t active, stamp;   /* the active segment, and a checksum of what stat(2) says of those before it */
    struct esdb_bookmark end; /* of the events that the list accounts for */
};

/* Streams of users and of links. All zero: there is no list, and any stream may be unexpired. */
struct es_unexpired {
    bool is_known;
    struct es_unexpired_header header;
    struct es_buffer names;       /* each ends with a NUL */
    struct es_hash_index by_name; /* gives offsets in `names` */
    struct es_buffer tombstones;  /* the other entries; one is outdated if its stream is in `names` */
    uint64_t listed_end;          /* header.end.position as it is in the file */
};

/* Returns false unless the bytes are a whole file. *entries then points into them. */
bool es_unexpired_decode(struct esdb_text file, struct es_unexpired_header *header, struct esdb_text *entries);

/* Reads the list and brings it up to date. It stays unknown if it is missing, invalid, or too old to save any work. */
void es_unexpired_init(struct es_unexpired *u, esdb *db);
void es_unexpired_release(struct es_unexpired *u);

/* Returns the next name of a known list; *at is 0 at first. False: none is left. */
bool es_unexpired_next(const struct es_unexpired *u, size_t *at, struct esdb_text *out);

/* Returns whether the name is certainly that of an expired stream, or of its "$meta:" stream. */
bool es_has_expired(const struct es_unexpired *u, struct esdb_text name);

/* Like es_tombstones_open(), but may leave out expired streams without erased versions. The first function also brings *u up to date. */
int es_unexpired_tombstones(struct es_unexpired *u, esdb *db, uint64_t end_position, struct es_tombstones **out,
                            struct esdb_error *err);
int es_tombstones_open_unexpired(esdb *db, uint64_t end_position, struct es_tombstones **out, struct esdb_error *err);

/* After a compaction, with its lock held: writes the list if it has changed, or deletes it if it is of no use. *u is from before
 * that compaction. A stream with more than records_max tombstones stays listed, since compaction may yet remove some. */
void es_unexpired_save(struct es_unexpired *u, esdb *db, uint64_t records_max);

#endif
