/* archive_index.h: tells which archives of a location cannot hold an event, so that an erasure or an idempotent append need not open them.
 * ARCHIVE.md section 10.
 *
 * The index is a derived file. Whatever goes wrong with it, the answer is that the archive may hold the event. */
#ifndef ES_ARCHIVE_INDEX_H
#define ES_ARCHIVE_INDEX_H

#include "format/archive_hashes.h"
#include "libcore/archive/archive.h"
#include "libcore/base/hash_index.h"

/* ---- sets of hashes: buffers of u32, which remember if adding has failed ---- */

void es_hashes_add_id(struct es_buffer *set, struct esdb_text event_id);
/* Adds all by which an archived event can be searched for. */
void es_hashes_add_event(struct es_buffer *set, const struct esdb_event *e);
/* Adds what finds the erased events, their copies, and the copies from permanently deleted streams. */
void es_hashes_add_erased(struct es_buffer *set, const struct es_tombstones *tombstones);

void es_hashes_sort(struct es_buffer *set);

/* ---- the index ---- */

/* Records the hashes of an archive that was just written and read back. */
void es_archive_index_add(esdb_archive *a, const char *key, const struct es_archive_manifest *m,
                          struct es_buffer *hashes);

/* Records that an archive was deleted on purpose. */
void es_archive_index_remove(esdb_archive *a, const char *key);

/* Frees the records of archives that the place no longer has. */
void es_archive_index_prune(esdb_archive *a);

/* Deletes the indexes of places that were given up, since no erasure takes its hashes out of them. */
void es_archive_index_drop_unknown(esdb *db);

/* Returns whether a place outside the store lists no archive, although esdb has not deleted all that were there. This is how a
 * disk looks that is not mounted. The log cannot always tell, since it forgets the archives of permanently deleted streams. */
bool es_archive_seems_absent(esdb_archive *a);

/* Returns whether the index of a location has an archive of this store that esdb has not deleted. Changes nothing. */
bool es_archive_index_expects_any(esdb_archive *a);

/* A search of the index. It is all zero at first, and the caller fills `wanted`. */
struct es_archive_search {
    struct es_buffer wanted;
    bool trusts_keys;    /* set by the caller: the files of this store's indexed archives are not checked for changes */
    bool has_changes;    /* records were replaced, or the caller may have changed an archive */
    bool is_same_stream; /* for es_archive_concern: the entry is of the same stream as the one before */
    bool seems_absent;   /* a result: see es_archive_seems_absent() */
    esdb_archive *a;
    struct es_buffer keys; /* all names in the location, each followed by a NUL */
    void *map;             /* of the file; NULL: there is none */
    size_t size, valid_size;
    struct es_buffer records; /* the newest of each key */
    struct es_hash_index by_key;
};

/* Lists the archives for which `may_concern` returns true, in no order. It may call es_archive_may_match(). The caller frees
 * *list, and releases *s in any case. */
typedef bool (*es_archive_concern)(struct es_archive_search *s, const struct es_archive_entry *e, void *context);
int es_archive_search_run(struct es_archive_search *s, esdb_archive *a, es_archive_concern may_concern, void *context,
                          struct es_archive_entry **list, size_t *count, struct esdb_error *err);
void es_archive_search_release(struct es_archive_search *s);

/* Returns false if the archive certainly has nothing that is wanted. Reads and indexes it if it is unknown or has changed. */
bool es_archive_may_match(struct es_archive_search *s, const char *key);

/* Returns whether the index has events of this store under the key, and none in the sorted set. Does not look at the file. */
bool es_archive_key_lacks(const struct es_archive_search *s, const char *key, const struct es_buffer *set);

/* Reads the index of s->a without changing it, instead of es_archive_search_run(). */
void es_archive_index_read(struct es_archive_search *s);
/* Returns whether the file had this store's events when it was last read whole, and has not been changed since. */
bool es_archive_index_knows(const struct es_archive_search *s, const char *key);
/* Returns whether the file is known to have nothing that is wanted. */
bool es_archive_index_excludes(const struct es_archive_search *s, const char *key);

/* ---- the indexes of all locations, which answer also while these are away ---- */

/* Zero-initialized. It keeps no handle. */
struct es_archive_indexes {
    const esdb *db;         /* only while they are read */
    struct es_buffer files; /* struct es_archive_search */
    struct es_buffer sizes; /* u32, ascending: each number of events that an archive has */
};
void es_archive_indexes_read(struct es_archive_indexes *all, const esdb *db);
void es_archive_indexes_release(struct es_archive_indexes *all);

/* Returns the record of the stream's archive that ends with version `to`, or NULL, and sets *from to its first version. `erased` is
 * the number of erased versions of the stream. The record belongs to `all`. */
const struct fmt_archive_hashes *es_archive_indexes_find(const struct es_archive_indexes *all, struct esdb_text stream,
                                                         uint64_t to, uint64_t erased, uint64_t *from);

/* Returns false if the archive certainly has nothing of the sorted set. */
bool es_archive_record_matches(const struct es_buffer *set, const struct fmt_archive_hashes *r);

#endif
