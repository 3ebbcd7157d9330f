/* esdb.h: the C interface of the esdb event store.
 *
 * A store is a directory that holds one append-only log (FORMAT.md). Any number of processes can append, read and
 * follow concurrently; there is no server.
 *
 * Caveats:
 *  - A handle (esdb *), and everything opened from it, may be used by one thread at a time. Locks exclude other processes
 *    and other handles, but not two threads, or a parent and its forked child, that share a handle: after fork(), the
 *    child must open its own, and pass the inherited ones to esdb_abandon().
 *  - Stores on network file systems can be read but not appended to. The same holds for FUSE, unless ESDB_LOCAL_FUSE=1 is
 *    set in the environment.
 *  - Random access maps parts of the log into memory: a failing disk, or another program that truncates a segment, can
 *    then raise SIGBUS.
 *  - Pointers in a struct esdb_event are valid until the next call on the cursor that returned it.
 *  - A handle keeps files open, so the disk space of those that compaction has replaced becomes free only when the handle is
 *    next used to read, append or wait. A cursor keeps the segments that it is reading. A lookup or a list of streams keeps
 *    all files of its handle until it is closed.
 *  - On a node that is out of touch with its cluster, reads wait and then fail with ESDB_EUNAVAILABLE: esdb_wait_in_touch().
 *  - The library's descriptors are never 0, 1 or 2, even if the program has closed those.
 *
 * Functions return 0 on success and a negative code on failure: -errno from a system call, or a value of enum
 * esdb_code. Iterators return ESDB_END when there is nothing left. Output parameters are written only on success. A
 * struct esdb_error belongs to the caller, may be NULL, and keeps the first cause.
 */
#ifndef ESDB_H
#define ESDB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "esdb/text.h"

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define ESDB_API __attribute__((visibility("default")))
#else
#define ESDB_API
#endif

#define ESDB_VERSION "2.0.0"

/* Result codes other than -errno. The tools map each of them to an exit status (esdb_exit_status). */
enum esdb_code {
    ESDB_END = 1,               /* end of iteration */
    ESDB_PAUSED = 2,            /* the cursor examined step_max events without a match; call it again */
    ESDB_EUSAGE = -10001,       /* invalid argument or setting; not a store, no such store, or a newer format */
    ESDB_ECONFLICT = -10002,    /* expected version or event id does not match; nothing was written */
    ESDB_ENOTFOUND = -10003,    /* no such stream or event */
    ESDB_ECORRUPT = -10004,     /* corrupt data; the error names file and offset */
    ESDB_EUNAVAILABLE = -10005, /* nothing was written, try again: timed out waiting for a lock */
    ESDB_EDENIED = -10006,      /* permission denied, or unsafe permissions on the store */
    ESDB_EINVALID = -10007,     /* invalid event: name, size or JSON */
    ESDB_EUNKNOWN = -10008,     /* outcome unknown: the events may or may not have been written */
    ESDB_EPOISONED = -10009,    /* appends are refused after an I/O error, until esdb-verify --repair */
    ESDB_EHISTORY = -10010,     /* the position belongs to another history of the store: esdb_bookmark_check */
    ESDB_EINCOMPLETE = -10011,  /* events needed for the answer were removed */
    ESDB_ESELECT = -10012,      /* `select` failed on an event: esdb_cursor_resume */
    ESDB_ENEEDED = -10013,      /* a reader still needs what was to be removed; nothing was changed: esdb_consent */
    ESDB_EMISSING = -10014,     /* an archive that a follower needs is missing, so it reads no further */
};

/* The first cause of a failure. */
struct esdb_error {
    int code;            /* 0: no error */
    char text[512];      /* message without program name and newline */
    char file[64];       /* relative to the store; "" if none */
    uint64_t offset;     /* in file */
    char stream_id[256]; /* ESDB_ECONFLICT, ESDB_EINCOMPLETE: the stream; "" if times conflict rather than versions */
    int64_t expected;    /* ESDB_ECONFLICT: the expected version (ESDB_ANY ...) */
    int64_t actual;      /* ESDB_ECONFLICT: the current version, or the last one of a deleted stream; -1: none */
};

/* Returns a short description of a code (0, -errno or enum esdb_code): a static string. */
ESDB_API const char *esdb_strerror(int code);

/* Returns the exit status that the tools use for a code: 0 .. 10, see esdb(7). */
ESDB_API int esdb_exit_status(int code);

/* ---- stores ---- */

typedef struct esdb esdb;

enum esdb_durability { ESDB_DURABLE = 0, ESDB_NOT_DURABLE = 1 /* never syncs: a system crash can lose events */ };

struct esdb_settings {
    uint64_t segment_size; /* bytes, 64 KiB .. 1 GiB; 0: 128 MiB */
    enum esdb_durability durability;
    bool shared_group;          /* make files group-writable, like git init --shared=group */
    unsigned char store_id[16]; /* all zero: generate a random UUID */
};

/* Creates a store in path, which must be absent or an empty directory. If several processes create the same store, one
 * succeeds and the others get -EEXIST. Errors: -EEXIST (already a store, or not empty), ESDB_EUSAGE (settings), -errno. */
ESDB_API int esdb_create(const char *path, const struct esdb_settings *settings, struct esdb_error *err);

enum esdb_open_flags {
    ESDB_READ = 0,
    ESDB_APPEND = 1,  /* fails on read-only and network file systems */
    ESDB_EXAMINE = 2, /* modifies nothing, not even a stale head page; for verification and dumps */
};

/* Opens the store in the directory path. Close *out with esdb_close(). */
ESDB_API int esdb_open(const char *path, unsigned flags, esdb **out, struct esdb_error *err);
ESDB_API void esdb_close(esdb *db); /* NULL is allowed */

/* In the child after fork(): gives up an inherited handle. Closing it, or anything opened from it, would release the
 * parent's locks; merely keeping it would keep them locked after the parent's death. None of them may be used or closed
 * afterwards. Their memory and other files stay until exec or exit, since another thread may have been changing them.
 * An inherited batch can be closed, or cleared and used again: it does not repeat the parent's ids. */
ESDB_API void esdb_abandon(esdb *db);

/* Sets how many milliseconds a call waits for a lock before it fails with ESDB_EUNAVAILABLE. Default: 5000. */
ESDB_API void esdb_set_lock_timeout(esdb *db, int timeout_ms);

/* Registers a callback for notices from recovery, such as bytes moved from the end of a log to quarantine
 * (esdb_quarantine_list). text is valid during the call and has no program name and no newline. The callback applies to
 * all threads of the process; register it before the first esdb_open(). It also gets the warnings of threads that have no
 * audience (esdb/warnings.h). */
ESDB_API void esdb_on_notice(void (*tell)(void *context, const char *text), void *context);

ESDB_API void esdb_get_settings(const esdb *db, struct esdb_settings *out);
ESDB_API const char *esdb_path(const esdb *db); /* as passed to esdb_open(); valid until esdb_close() */

/* ---- events ---- */

/* An event as read from the store. */
struct esdb_event {
    uint64_t position;
    uint64_t version;
    uint64_t epoch_us;
    struct esdb_text stream_id, event_type, event_id;
    struct esdb_text data, metadata;                           /* JSON; data can be binary. at == NULL: none */
    struct esdb_text data_content_type, metadata_content_type; /* len 0: application/json */
    bool binary;
};

/* Formats an event as a single JSON object without white space or newline, as esdb-read prints it (FORMAT.md section
 * 5). Returns the length. out must have room for esdb_event_json_room(e) bytes, an upper bound. */
ESDB_API size_t esdb_event_json(const struct esdb_event *e, char *out);
ESDB_API size_t esdb_event_json_room(const struct esdb_event *e);

/* ---- appending ---- */

#define ESDB_ANY (-2)       /* any version */
#define ESDB_NO_STREAM (-1) /* the stream must not exist; a deleted stream matches this and its last version */
#define ESDB_EXISTS (-4)    /* the stream must exist */

/* An event to append. data and metadata must be valid JSON (UTF-8, nested at most 256 deep), unless data is binary.
 * White space between its tokens is removed. */
struct esdb_new_event {
    struct esdb_text stream_id, event_type;
    struct esdb_text event_id; /* len 0: generate a UUIDv7 */
    struct esdb_text data, metadata;
    struct esdb_text data_content_type, metadata_content_type;
    bool binary;       /* data is bytes, not JSON */
    bool system;       /* allow a system stream ('$...') */
    uint64_t epoch_us; /* 0: the time of the append. Otherwise kept, unless it is before the newest event's. Times never
                          decrease: a time in the future holds back the times of later events */
};

/* A batch of events that are appended atomically, as one frame. */
typedef struct esdb_batch esdb_batch;

ESDB_API int esdb_batch_open(esdb_batch **out);
ESDB_API void esdb_batch_close(esdb_batch *b);
ESDB_API void esdb_batch_clear(esdb_batch *b); /* empties the batch but keeps its memory */

/* Copies an event into the batch. ESDB_EINVALID: the error names the field. ESDB_EUSAGE: the frame would exceed 64 MiB
 * or 1,048,576 events; the batch is unchanged and can be appended first. */
ESDB_API int esdb_batch_add(esdb_batch *b, const struct esdb_new_event *e, struct esdb_error *err);

/* Requires a stream to be at version `expected` (or ESDB_ANY, ESDB_NO_STREAM, ESDB_EXISTS) when the batch is appended.
 * The batch need not contain an event of that stream. ESDB_EUSAGE: any other negative value. */
ESDB_API int esdb_batch_expect(esdb_batch *b, struct esdb_text stream_id, int64_t expected, struct esdb_error *err);

/* Requires the stream's first event in the batch to get this version: either it is the next version, or the stream
 * never existed and starts there. In the latter case the batch must also contain an event in "$meta:STREAM" that
 * records a truncation up to that version (FORMAT.md section 6), as esdb_archive_restore() does. If the next version is
 * another one, appending the batch fails with ESDB_ECONFLICT. */
ESDB_API int esdb_batch_begin(esdb_batch *b, struct esdb_text stream_id, uint64_t version, struct esdb_error *err);

ESDB_API uint32_t esdb_batch_count(const esdb_batch *b); /* events */
ESDB_API size_t esdb_batch_size(const esdb_batch *b);    /* encoded size in bytes */

enum esdb_append_flags {
    ESDB_IDEMPOTENT = 1,           /* if every event is already in its stream with the same id and content, return the
                                      original receipt and write nothing */
    ESDB_NO_WAIT = 2,              /* return before the events are durable; esdb_commit() waits for that. Results that
                                      depend on other frames (conflicts, idempotent receipts) are still waited for */
    ESDB_USE_RESERVE = 4,          /* on a full disk, use the space reserved for system events */
    ESDB_NO_SEAL = 8,              /* leave indexing of closed segments to esdb_seal() */
    ESDB_IDEMPOTENT_ANYWHERE = 16, /* if every event id is already in the store, in any stream and with any content,
                                      deleted and truncated events included, return the original receipt and write
                                      nothing. For ids from esdb_source_id(), remembered for at least 7 days */
    ESDB_BY_SOURCE = 32,           /* with ESDB_IDEMPOTENT: identify events by id and the metadata member `source`, like
                                      CloudEvents: the same id from another source is another event. Ignored by
                                      replicated stores, where that is a conflict */
};

/* One stream of a receipt. */
struct esdb_receipt_stream {
    struct esdb_text stream_id; /* valid until the batch is changed or closed */
    uint64_t first_version, last_version;
};

/* The result of an append. */
struct esdb_receipt {
    uint64_t frame_index;                   /* 0: nothing was written (an empty batch, or it already existed) */
    uint64_t generation;                    /* for esdb_commit() */
    uint64_t first_position, last_position; /* of a batch that already existed: lowest and highest */
    uint64_t epoch_us;                      /* of the newest event */
    uint32_t count;
    bool existed; /* the events already existed, and `streams` describes the original append: ESDB_IDEMPOTENT,
                   * ESDB_IDEMPOTENT_ANYWHERE, or a process that died after appending this batch on our behalf */
    size_t stream_count;
    const struct esdb_receipt_stream *streams; /* in order of first appearance; valid until the batch is changed */
};

/* Appends the batch as one frame and, unless ESDB_NO_WAIT is set, waits until it is durable. The batch is not modified.
 * An empty batch only checks its expectations. Events of enforced types are checked as by esdb_schemas_check_batch(),
 * with its errors. Other errors: ESDB_ECONFLICT, ESDB_EUNAVAILABLE, ESDB_EPOISONED,
 * ESDB_ECORRUPT, ESDB_EUNKNOWN, ESDB_EDENIED, -ENOSPC and other -errno. Nothing was written, except that the frame may
 * exist after ESDB_EUNKNOWN, and after ESDB_EPOISONED if the I/O error followed the write. */
ESDB_API int esdb_append(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err);

/* ESDB_IDEMPOTENT looks for ids only in the log. Call this first, so that archived events count too. It opens an archive only if
 * that may have one of the ids. 0: none is archived, so append the batch. 1: all events exist, and *out is their receipt.
 * ESDB_ECONFLICT: only some do, or one has other content. ESDB_EINCOMPLETE: an archive that may have an id is out of reach. */
ESDB_API int esdb_batch_find_archived(esdb *db, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err);

/* Waits until everything up to and including the receipt's frame is durable. */
ESDB_API int esdb_commit(esdb *db, const struct esdb_receipt *r, struct esdb_error *err);

/* Starts writing appended data to disk without waiting, which shortens the next commit of a bulk import. */
ESDB_API void esdb_write_ahead(esdb *db);

/* Builds missing indexes of closed segments, and merges indexes when due. esdb_append() does this itself unless
 * ESDB_NO_SEAL is set; another thread can then do it concurrently with a handle of its own. */
ESDB_API int esdb_seal(esdb *db, struct esdb_error *err);

/* Indexes large frames now. With ESDB_NO_WAIT, their indexing is deferred so that imports need not wait for it. Call
 * this when an import ends or pauses; otherwise the next append does it. */
ESDB_API int esdb_catch_up(esdb *db, struct esdb_error *err);

/* ---- reading ---- */

typedef struct esdb_cursor esdb_cursor;

enum esdb_query_flags {
    ESDB_ALL = 1,         /* all streams (system streams only with ESDB_WITH_SYSTEM) */
    ESDB_REVERSE = 2,     /* newest first */
    ESDB_WITH_SYSTEM = 4, /* patterns and ESDB_ALL also match system streams ('$...') */
    ESDB_LITERAL = 8,     /* stream names are literal: '*', '?' and '\' are ordinary characters */
    ESDB_REGEX = 16,      /* stream names are POSIX extended regular expressions, matched anywhere in the name */
    ESDB_INVERT = 32,     /* return the events that fail the filters (types ... select); streams, partition and ranges
                             are not inverted */
    ESDB_ALL_TAGS = 64,   /* require all the tags instead of any */
    ESDB_AS_SHOWN = 128,  /* archives only: omit events deleted or truncated after they were archived */
    ESDB_UPCAST = 256,    /* return events in their current version: see esdb_upcaster_open() and _next() */

    /* Also return a notice for each erasure ("$event-erased") and permanent deletion ("$stream-closed") in the selected
     * streams, whatever the filters and the range of versions. It has the stream, the erased or last version, and no data;
     * position, time and id are its own. Appended events of these two types are left out. ESDB_EINCOMPLETE: a notice was
     * missed, because compaction has removed the stream's name; it waits only for subscriptions. ESDB_EUSAGE with system
     * streams, archives, folds and links. */
    ESDB_WITH_ERASURES = 2048,

    ESDB_ON_DEMAND = 4096, /* archives only: open each when the cursor reaches it; see esdb_archive_cursor_open() */

    /* The reader acts on each event, and has no end at which to check its audience (esdb/warnings.h). An event that would cause
     * a failure is then treated as one on which `select` fails, unless the audience accepts that failure or is strict. */
    ESDB_FOLLOW = 8192,

    /* Only the log counts: a new subscription, or a new link with a program, leaves out archived events, and so does a
     * subscription after esdb_subscription_seek() with this flag. Without it, esdb_seen_before() fails with ESDB_EINCOMPLETE
     * if it may select archived events, because the condition of an append opens no archive. */
    ESDB_NO_ARCHIVE = 16384,

    /* A cursor also gives the archived events, from the locations of ESDB_SEARCH_ARCHIVES, in order with those of the log. It
     * opens archives only if it needs any, also when archiving overtakes it. ESDB_EINCOMPLETE, once at the end: an archive is
     * missing. With ESDB_FOLLOW, it instead fails with ESDB_EMISSING before that archive's events, and ends at a damaged one. */
    ESDB_WITH_ARCHIVES = 32768,
};

/* Matches a top-level metadata member whose value is the string `value`, or a number, true, false or null spelled so. */
struct esdb_where {
    struct esdb_text key, value;
};

/* What to read. Call esdb_query_init() first, then set members. esdb_cursor_open() does not keep the pointers. */
struct esdb_query {
    unsigned flags;
    const struct esdb_text *streams; /* names or patterns: * any characters, ? one character, \ escapes */
    size_t stream_count;
    const struct esdb_text *types; /* event types or patterns; none: all */
    size_t type_count;
    uint64_t from_position, to_position; /* inclusive; 0 and UINT64_MAX: all */
    uint64_t from_version, to_version;   /* inclusive; 0 and UINT64_MAX: all */
    uint64_t limit;                      /* maximum number of events returned; UINT64_MAX: all */
    uint64_t since_us, until_us;         /* epoch_us, inclusive; 0 and UINT64_MAX: all */
    uint64_t as_of;                      /* the store as it was when this position was the newest; UINT64_MAX: now */
    uint32_t partition, partitions;      /* only streams in `partition` (1 .. partitions); partitions 0: all */

    /* Filters. An event must pass every kind that is set. */
    const struct esdb_text *ids; /* event ids */
    size_t id_count;
    const struct esdb_where *where; /* all must match */
    size_t where_count;
    const struct esdb_text *tags; /* elements of metadata.tags; any of them, or all with ESDB_ALL_TAGS */
    size_t tag_count;
    struct esdb_text match;     /* JSON that the event must contain, or a union ("$or"): --match in esdb-select(7) */
    struct esdb_text select;    /* jq expression that must be neither false nor null for the event */
    uint32_t select_timeout_ms; /* processor time for jq per event; 0: 1000 */
    uint64_t step_max;          /* return ESDB_PAUSED after examining this many events, or about 1 s; 0: never */
};
ESDB_API void esdb_query_init(struct esdb_query *q);

/* Returns whether any filter is set. Flags such as ESDB_INVERT, ranges and streams do not count. */
ESDB_API bool esdb_query_has_filter(const struct esdb_query *q);

/* Opens a cursor that returns committed events in order of position, including those committed later. No cursor returns an
 * event that has been erased, even while it was reading. Close *out before db. To continue where an earlier cursor has
 * stopped, use esdb_cursor_resume(). */
ESDB_API int esdb_cursor_open(esdb *db, const struct esdb_query *q, esdb_cursor **out, struct esdb_error *err);
ESDB_API void esdb_cursor_close(esdb_cursor *c);

/* Returns the next event. ESDB_END: the limit, the end of the range, or the current end of the log was reached; in the
 * last case a forward cursor continues once there are more events. ESDB_PAUSED: see step_max. ESDB_ECORRUPT: err names
 * a corrupt part of the log, and the next call skips it. After any other error the cursor can only be closed. */
ESDB_API int esdb_cursor_next(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err);

/* Waits up to timeout_ms for new events (-1: indefinitely, in slices of a second). 0: call esdb_cursor_next() again.
 * ESDB_END: timeout, or interrupted by a signal. ESDB_ENOTFOUND: the range is exhausted. */
ESDB_API int esdb_cursor_wait(esdb_cursor *c, int timeout_ms, struct esdb_error *err);

/* Returns the position from which a new cursor would continue: this one has seen everything before it. Forward cursors
 * only. */
ESDB_API uint64_t esdb_cursor_position(const esdb_cursor *c);

/* Returns the partition (1 .. partitions) of a stream: XXH3-64 of its name modulo partitions, plus 1. 0 if partitions
 * is 0. */
ESDB_API uint32_t esdb_partition(struct esdb_text stream_id, uint32_t partitions);

/* How a cursor has found its events so far. Strings are static. */
struct esdb_explain {
    const char *path;   /* "streams", "keys", "scan" or "backward scan" */
    const char *key;    /* with "keys", the index: "event_id", "event_type", "causation_id" ...; otherwise "" */
    const char *select; /* how `select` is evaluated: "native", "jq", "native, else jq" or "" */
    uint64_t segments;  /* in the log */
    uint64_t segments_read;
    uint64_t events_read; /* examined */
    uint64_t events;      /* returned */
    uint64_t asked_jq;    /* events evaluated by jq */
    uint64_t failed;      /* events for which `select` failed, which do not match; the first is at failed_position */
    uint64_t failed_position;
    char failure[256]; /* jq's message for that event */
};
ESDB_API void esdb_cursor_explain(const esdb_cursor *c, struct esdb_explain *out);

/* Returns the position that the next committed event will get. 0: the store is empty. */
ESDB_API int esdb_end_position(esdb *db, uint64_t *out, struct esdb_error *err);

/* Returns the position of the first committed event at or after a time, or the end position if all events are older. A
 * binary search, since times never decrease. */
ESDB_API int esdb_position_at(esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err);

/* Parses a point in time, relative to now_us:
 *
 *   2025-11-23  2025-11-23T15:04[:05[.123456]]  2025-11-23 15:04  15:04   (ISO 8601; a date alone means midnight)
 *       followed by Z, UTC, +hh:mm or -hh:mm; otherwise local time ($TZ). Digits beyond microseconds are dropped.
 *       An ambiguous local time is the earlier one; a skipped one counts from before the gap
 *   @1700000000[.5]     seconds since 1970
 *   1700000000000000    epoch_us: 15 to 17 digits, or 0
 *   now  today  yesterday  tomorrow   (local midnight)
 *   -2h  +5min  1h30min ago  1.5d ago   units us ms s min h d w month (30.44 d) y (365.25 d), or their long names as
 *       in systemd.time(7); the default is s
 *
 * Times range from 1970 to 9999. ESDB_EUSAGE: the message begins with the place ("byte 6: ..."), and err->offset is its
 * index. */
ESDB_API int esdb_time_parse(struct esdb_text text, uint64_t now_us, uint64_t *epoch_us, struct esdb_error *err);

/* ---- streams ---- */

struct esdb_stream_info {
    struct esdb_text stream_id; /* valid until the next call on the list; esdb_stream_info(): the caller's */
    uint64_t first_version, last_version;
    uint64_t count; /* visible events. 0: all were truncated, and first_version is the next version; or erased */
    uint64_t first_position, last_position; /* esdb_stream_info() only; of the newest event if count is 0 */
    uint64_t first_epoch_us, last_epoch_us; /* esdb_stream_info() only */
};

/* ESDB_ENOTFOUND: no such stream. */
ESDB_API int esdb_stream_info(esdb *db, struct esdb_text stream_id, struct esdb_stream_info *out,
                              struct esdb_error *err);

/* Reads what a command needs in one call, for bindings to other languages. *json, to be freed with free(), is an array of
 * the stream's events from from_version on, each as by esdb_event_json(). *version is the version to expect after them,
 * even if the last ones were erased; ESDB_NO_STREAM, with an empty array, if there is no such stream. flags: ESDB_UPCAST,
 * and ESDB_SEARCH_ARCHIVES, which opens archives only if an event is needed from them. Whatever the cursor of
 * esdb_cursor_resume() would report is an error. ESDB_EINCOMPLETE: the stream exists, but versions from from_version on
 * were removed or lost. From version 0, a stream that was deleted and appended to begins after the deletion. */
ESDB_API int esdb_stream_load(esdb *db, struct esdb_text stream_id, uint64_t from_version, unsigned flags, char **json,
                              int64_t *version, struct esdb_error *err);

typedef struct esdb_stream_list esdb_stream_list;

/* Lists the streams that match a pattern (at == NULL: all) in byte order of their names. flags: ESDB_WITH_SYSTEM,
 * ESDB_LITERAL, ESDB_REGEX. */
ESDB_API int esdb_stream_list_open(esdb *db, struct esdb_text pattern, unsigned flags, esdb_stream_list **out,
                                   struct esdb_error *err);
ESDB_API int esdb_stream_list_next(esdb_stream_list *l, struct esdb_stream_info *out, struct esdb_error *err);
ESDB_API void esdb_stream_list_close(esdb_stream_list *l);

/* Deletions and truncations are events in the system stream "$meta:STREAM". They hide earlier events from all readers,
 * except from queries as of an earlier position. Version numbers are never reused. The following functions return
 * ESDB_EUSAGE for system streams. out may be NULL; its list of streams is empty. */

/* Deletes a stream. Appending to it later creates it again, with only the new events visible. expected: as for
 * esdb_batch_expect(). hard: deletes it permanently, so that its name cannot be reused and the deletion cannot be
 * undone; also works on a stream that is already deleted. ESDB_ENOTFOUND: no such stream; ESDB_ECONFLICT: `expected`
 * does not match; ESDB_EUNAVAILABLE: too much contention from other appenders; ESDB_ENEEDED: see esdb_stream_delete_with();
 * other errors as for esdb_append(). */
ESDB_API int esdb_stream_delete(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard,
                                struct esdb_receipt *out, struct esdb_error *err);

/* Makes all deleted events of a stream visible again, even if others were appended since. ESDB_ENOTFOUND: the stream
 * never existed, or has no deleted events; ESDB_ECONFLICT: it was permanently deleted; other errors as for
 * esdb_append(). Each subscription and link that is past those events is named in a notice (esdb_on_notice). */
ESDB_API int esdb_stream_undelete(esdb *db, struct esdb_text stream_id, struct esdb_receipt *out,
                                  struct esdb_error *err);

/* Permanently hides versions below `before`. The stream continues to exist even if no event is left. If they are
 * already hidden, nothing is written and out->frame_index is 0. ESDB_ENOTFOUND: no such stream; ESDB_ECONFLICT:
 * `before` is greater than the stream's next version; ESDB_ENEEDED: see esdb_stream_truncate_with(); other errors as for
 * esdb_append(). */
ESDB_API int esdb_stream_truncate(esdb *db, struct esdb_text stream_id, uint64_t before, struct esdb_receipt *out,
                                  struct esdb_error *err);

/* Returns the version that a stream had when end_position was the end of the log; -1: it did not exist. */
ESDB_API int esdb_stream_version_at(esdb *db, struct esdb_text stream_id, uint64_t end_position, int64_t *version,
                                    struct esdb_error *err);

/* Returns whether the pattern matches the whole text (UTF-8; ? matches one character). */
ESDB_API bool esdb_pattern_match(struct esdb_text pattern, struct esdb_text text);

/* ---- inspecting a store ---- */

enum esdb_head_state {
    ESDB_HEAD_VALID = 0,
    ESDB_HEAD_ABSENT,
    ESDB_HEAD_STALE /* from another boot, mount or location */,
    ESDB_HEAD_BAD
};

struct esdb_stat {
    unsigned char store_id[16];
    uint64_t incarnation;
    uint64_t created_us;
    struct esdb_settings settings;
    enum esdb_head_state head;
    bool poisoned;
    char poison[256];                     /* the I/O error that poisoned the store */
    uint64_t appended, synced, committed; /* frame numbers */
    uint64_t end_position;                /* committed events, if the log has no gaps */
    uint64_t first_epoch_us, last_epoch_us;
    uint64_t segments, tables;
    uint64_t compressed, compressed_used, compressed_content; /* segments, their size, and their uncompressed size */
    uint64_t log_size, index_size, table_size;                /* allocated bytes on disk */
    uint64_t log_used;                                        /* bytes of headers and frames */
    int64_t clock_behind_us; /* how far this machine's clock is behind the newest event; <= 0: not behind */
};
ESDB_API int esdb_stat(esdb *db, struct esdb_stat *out, struct esdb_error *err);

/* One finding of a verification. */
struct esdb_finding {
    enum {
        ESDB_FINDING_DAMAGE,
        ESDB_FINDING_TORN /* an incomplete append: the next writer removes it and keeps a copy */,
        ESDB_FINDING_DERIVED /* an index or table that can be rebuilt */,
        ESDB_FINDING_NOTE
    } kind;
    char file[64];
    uint64_t offset;
    char text[256];
};

struct esdb_verify_options {
    /* Called for each finding; a non-zero return value ends the verification and is returned. */
    int (*finding)(void *context, const struct esdb_finding *f);
    /* Called periodically with the bytes read so far and the total. May be NULL. */
    void (*progress)(void *context, uint64_t done, uint64_t total);
    void *context;
};

struct esdb_verify_result {
    uint64_t segments, frames, events, streams, bytes;
    uint64_t damaged, torn, derived; /* number of findings of each kind */
};

/* Verifies every byte of the log, indexes and tables, and modifies nothing. 0: the log is intact, though indexes may
 * need rebuilding. ESDB_ECORRUPT: the log is damaged. *out is set in both cases, but not with any other code. */
ESDB_API int esdb_verify(esdb *db, const struct esdb_verify_options *o, struct esdb_verify_result *out,
                         struct esdb_error *err);

/* ---- further capabilities, one header each ---- */

#include "esdb/archives.h"
#include "esdb/backups.h"
#include "esdb/bookmarks.h"
#include "esdb/causation.h"
#include "esdb/compaction.h"
#include "esdb/consume.h"
#include "esdb/decisions.h"
#include "esdb/folds.h"
#include "esdb/histories.h"
#include "esdb/imports.h"
#include "esdb/jq.h"
#include "esdb/links.h"
#include "esdb/pressure.h"
#include "esdb/repair.h"
#include "esdb/replication.h"
#include "esdb/schemas.h"
#include "esdb/snapshots.h"
#include "esdb/subscriptions.h"
#include "esdb/tallies.h"
#include "esdb/telemetry.h"
#include "esdb/tokens.h"
#include "esdb/warnings.h"

#ifdef __cplusplus
}
#endif

#endif
