/* Archives: files that keep events after they have left the log. Include esdb.h, not this file.
 *
 * Each archive holds a range of versions of one stream (format/ARCHIVE.md). Archives are kept in a directory, or
 * wherever a command stores them, under a key such as "orders-1/0-99.archive". Stores may share a location: an archive
 * belongs to the store that wrote it, and those of others are only ever verified or restored, by their keys. */
#ifndef ESDB_ARCHIVES_H
#define ESDB_ARCHIVES_H

typedef struct esdb_archive esdb_archive;

#define ESDB_ARCHIVE_KEY_ROOM 832 /* size of a key, including its NUL */

/* Writes the key for versions from .. to of a stream. Returns its length; 0: invalid stream name, or from > to. */
ESDB_API size_t esdb_archive_key(struct esdb_text stream_id, uint64_t from, uint64_t to,
                                 char out[ESDB_ARCHIVE_KEY_ROOM]);

/* Parses a key. stream_id is NUL-terminated. ESDB_EINVALID: not a key. */
ESDB_API int esdb_archive_key_parse(struct esdb_text key, char stream_id[256], uint64_t *from, uint64_t *to,
                                    struct esdb_error *err);

/* For reading without a location: cursors and the checks for missing events search the store's own directory and those of its
 * archive policies (esdb-stream set --archive) together. A directory that cannot be opened is left out, so its events count as missing. */
#define ESDB_SEARCH_ARCHIVES 8

/* Opens an archive location. where: NULL for the directory "archive" in the store; "exec:COMMAND" for a command that is
 * run with the arguments "put KEY", "get KEY", "list", "delete KEY" or "exists KEY" (esdb-archive(1)); otherwise a
 * directory, which is created on the first write. flags: ESDB_READ; ESDB_APPEND for exclusive write access
 * (ESDB_EUNAVAILABLE if another process has it); or, if `where` is NULL, ESDB_SEARCH_ARCHIVES. Close *out before db.
 * ESDB_EUSAGE: unknown kind of location, or flags that do not fit it; ESDB_ENOTFOUND: no such directory. */
ESDB_API int esdb_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out, struct esdb_error *err);
ESDB_API void esdb_archive_close(esdb_archive *a); /* NULL is allowed */
ESDB_API const char *esdb_archive_where(const esdb_archive *a);

/* Selects the codec of the archives that are written from now on; the default is zstd. Both are always read.
 * ESDB_EUSAGE: no such codec or level. */
struct esdb_codec;
ESDB_API int esdb_archive_set_codec(esdb_archive *a, const struct esdb_codec *codec, struct esdb_error *err);

/* From now on, fn is called for each archive that esdb_plan_apply() has written and verified, in the order of the cuts. */
ESDB_API void esdb_archive_on_save(esdb_archive *a,
                                   void (*fn)(void *context, struct esdb_text stream_id, const char *key),
                                   void *context);

/* Lists the known locations of this store's archives, as absolute paths and "exec:COMMAND", except the store's own
 * directory and `except` (may be NULL). A negative return value of fn ends the list. The locations are for information
 * only and never used automatically: anyone who can write to the store can add one. */
ESDB_API int esdb_archive_places(esdb *db, const char *except, int (*fn)(void *context, const char *where),
                                 void *context, struct esdb_error *err);

/* Calls fn for every key whose stream matches the query (NULL: all), by stream and version. A negative return value of
 * fn ends the list. Archives of other stores are omitted, unless this store has never archived to the location. */
ESDB_API int esdb_archive_list(esdb_archive *a, const struct esdb_query *q,
                               int (*fn)(void *context, const char *key, struct esdb_text stream_id, uint64_t from,
                                         uint64_t to),
                               void *context, struct esdb_error *err);

/* ESDB_ENOTFOUND: no such archive. Deleting: ESDB_ECONFLICT if it belongs to another store, ESDB_EHISTORY if to another
 * history of this one. */
ESDB_API int esdb_archive_exists(esdb_archive *a, const char *key, struct esdb_error *err);
ESDB_API int esdb_archive_delete(esdb_archive *a, const char *key, struct esdb_error *err);

struct esdb_archive_info {
    uint64_t from, to, count; /* range of versions, and number of events: erased ones are missing */
    uint64_t first_position, last_position, first_epoch_us, last_epoch_us;
    uint64_t size; /* of the events as lines of JSON */
    bool own;      /* the events are from this store, and not from another history of it */
};

/* Reads and verifies a whole archive. ESDB_ECORRUPT: it is damaged, or does not match its key. ESDB_ENOTFOUND: no such
 * archive. */
ESDB_API int esdb_archive_verify(esdb_archive *a, const char *key, struct esdb_archive_info *out,
                                 struct esdb_error *err);

/* A cursor over archived events: each event once, in order of position, with its original position and version.
 * Archives of other stores are ignored. Opening it reads and verifies all archives of the selected streams and versions,
 * and keeps their matching events, beyond 192 MiB in a temporary file. ESDB_ECORRUPT: an archive is damaged. With
 * ESDB_AS_SHOWN, events from another history of the store are omitted too, and the cursor returns ESDB_EHISTORY once at the end.
 *
 * With ESDB_ON_DEMAND in the query, it opens an archive only when it reaches it, and passes over those outside the range. `a` is
 * then borrowed until the cursor is closed. esdb_archive_cursor_next() reports an archive that is damaged (ESDB_ECORRUPT) or was
 * deleted meanwhile (ESDB_EINCOMPLETE), and can continue without it. If step_max is set, it pauses after opening each archive. */
typedef struct esdb_archive_cursor esdb_archive_cursor;
ESDB_API int esdb_archive_cursor_open(esdb_archive *a, const struct esdb_query *q, esdb_archive_cursor **out,
                                      struct esdb_error *err);
/* Lets a cursor that has not been read yet include the archives of `a`, as ESDB_WITH_ARCHIVES does for the store's own locations.
 * `q` is its query, without that flag, and is copied; its from_position must not precede the cursor's bookmark.
 * `a` is borrowed until the cursor is closed. After a failure, close the cursor. */
ESDB_API int esdb_cursor_add_archives(esdb_cursor *c, const struct esdb_query *q, esdb_archive *a,
                                      struct esdb_error *err);
/* Opens a cursor over the events of the store and of its archives, each once, as with ESDB_AS_SHOWN. `stored` is a
 * cursor for the same query that was opened before; it, a and the pointers of q are borrowed until *out is closed. The
 * reports of `stored` are passed on; if it reports ESDB_ESELECT (esdb_cursor_resume), so do archived events.
 * ESDB_EINCOMPLETE, once at the end: archived events are not in this location. */
ESDB_API int esdb_archive_cursor_merge(esdb_archive *a, const struct esdb_query *q, esdb_cursor *stored,
                                       esdb_archive_cursor **out, struct esdb_error *err);
ESDB_API int esdb_archive_cursor_next(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err);
ESDB_API void esdb_archive_cursor_close(esdb_archive_cursor *c); /* NULL is allowed */
/* Sets the members of struct esdb_explain about events for which `select` failed. */
ESDB_API void esdb_archive_cursor_explain(const esdb_archive_cursor *c, struct esdb_explain *out);

struct esdb_archive_restored {
    uint64_t from, to; /* archived versions that the stream now has */
    uint64_t count;    /* events appended; the others already existed */
};

/* Appends the events of an archive to the store with their versions, ids and, unless new_times is set, times. The
 * stream must end just before the archive begins, or not exist, in which case it starts at that version. Events that
 * already exist must be equal and are skipped. stream_id: restore into another stream; len 0: the original one. Events
 * that were erased from the archive's store are not restored, provided that `to` is that store, or `erasures` is,
 * opened for reading (NULL: none). ESDB_ECONFLICT: versions or times would be out of order. ESDB_EHISTORY: the stream has
 * continued in another history than the archive's. ESDB_EUSAGE: `erasures` is another store. Other errors as for esdb_append(): some events may have been restored, and calling this again
 * completes the rest. */
ESDB_API int esdb_archive_restore(esdb_archive *a, const char *key, esdb *to, struct esdb_text stream_id,
                                  bool new_times, esdb *erasures, struct esdb_archive_restored *out,
                                  struct esdb_error *err);

/* Removes the events with the given id from this store's archives, and sets *count to their number. `failed` (required) is
 * called for each archive that could not be read or rewritten; the first such error is returned. */
ESDB_API int esdb_archive_erase(esdb_archive *a, struct esdb_text event_id, struct esdb_text reason, uint64_t *count,
                                void (*failed)(void *context, const char *key, const struct esdb_error *why),
                                void *context, struct esdb_error *err);

/* Like esdb_archive_erase(), for many ids, but reads each archive once. Sets counts[i] to the number of events with
 * event_ids[i]; the ids must differ. source: as for esdb_event_erase_from(). */
ESDB_API int esdb_archive_erase_all(esdb_archive *a, const struct esdb_text *event_ids, size_t id_count,
                                    struct esdb_text source, struct esdb_text reason, uint64_t *counts,
                                    void (*failed)(void *context, const char *key, const struct esdb_error *why),
                                    void *context, struct esdb_error *err);

/* Deletes the archives of this store's permanently deleted streams, and sets *count to their number. Also removes the
 * events that the store records as erased. The location then counts as examined (esdb_compact), unless archives
 * are missing (ESDB_EINCOMPLETE). ESDB_EHISTORY: an archive
 * of another history was kept. ESDB_ECORRUPT: a damaged archive was kept, since it may belong to another store. Other errors as for esdb_archive_delete(). */
ESDB_API int esdb_archive_forget(esdb_archive *a, uint64_t *count, struct esdb_error *err);

#endif
