/* tombstones.h: which events of streams are hidden, as of a position, by deletions, truncations and closed names.
 * Tombstones, events in "$meta:STREAM", record this (format/tombstone_record.h); stream/delete.c writes them. Of system streams, only links' have any.
 *
 * The newest tombstone of a stream decides, unless "$meta:$closed:HASH" says that the stream was permanently deleted. Compaction
 * then removes all its tombstones, so a node that was away can have older ones without the one that closed it. */
#ifndef ES_INDEX_TOMBSTONES_H
#define ES_INDEX_TOMBSTONES_H

#include "format/tombstone_record.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/recover.h"

/* ---- one stream ---- */

/* The tombstones of one stream. All zero, except that meta_version is -1: nothing was ever deleted. */
struct es_stream_tombstones {
    uint64_t first_version;    /* lower versions are hidden; UINT64_MAX: all are, permanently */
    uint64_t deleted_before;   /* lower versions are deleted; 0: none */
    uint64_t truncated_before; /* lower versions are truncated; 0: none */
    uint64_t archived_from;    /* lower versions are hidden in archives too */
    bool closed;
    int64_t meta_version;    /* of the newest event in "$meta:STREAM", of whatever type; -1: none */
    struct esdb_text erased; /* ranges of erased versions (format/tombstone_record.h); points into the log */
    uint64_t damaged_at;     /* after ESDB_ECORRUPT: the position of an unreadable event of that stream, or 0 */
    uint64_t lost_segment;   /* after ESDB_ECORRUPT: a segment with events of that stream that cannot be opened, or 0 */
};

/* Finds the tombstones of a stream according to the events before end_position. Returns 0; ESDB_ECORRUPT: the event that
 * records them is damaged. */
int es_tombstones_of(esdb *db, struct esdb_text stream, uint64_t end_position, struct es_stream_tombstones *out,
                     struct esdb_error *err);

/* The same through the view of the active segment, whose end is a limit too; for appenders. */
int es_tombstones_in_view(struct es_view *active, struct esdb_text stream, uint64_t end_position,
                          struct es_stream_tombstones *out, struct esdb_error *err);

/* Returns whether a stream whose newest event is version `last` (-1: none) exists. A truncated stream exists even if
 * none of its events is visible. */
static inline bool es_tombstones_exists(const struct es_stream_tombstones *l, int64_t last) {
    return last >= 0 && !l->closed && (uint64_t)last >= l->deleted_before;
}

/* Determines whether any stream may have tombstones; append lock held, the view covers everything appended. Uses the head
 * page; if that does not know, searches the store and updates the head page. */
int es_tombstones_any(struct es_view *active, bool *any, struct esdb_error *err);

/* Returns whether the version is in the ranges of es_stream_tombstones.erased. */
bool es_tombstones_in_ranges(struct esdb_text erased, uint64_t version);

/* Sets *out if the event was erased by now, or its stream permanently deleted. */
int es_version_is_gone(esdb *db, struct esdb_text stream, uint64_t version, bool *out, struct esdb_error *err);

/* ---- all streams ---- */

struct es_version_range {
    uint64_t from, to; /* inclusive */
};

struct es_tombstones_entry {
    uint64_t hash;
    uint64_t first_version, deleted_before, truncated_before; /* as in struct es_stream_tombstones */
    uint64_t meta_version;                                    /* of the event that records this */
    uint32_t name_at;
    uint32_t erased_at, erased; /* ranges in es_tombstones.erased: the first, how many */
    uint8_t name_len;           /* 0: an empty slot */
};

/* What a reader can meet: the events from a position on, of the streams whose names begin with a prefix. */
struct es_tombstones_scope {
    struct esdb_text prefix;
    uint64_t from_position;
};

struct es_tombstones {
    size_t count, slots; /* slots: a power of two */
    struct es_tombstones_entry *slot;
    struct es_buffer names;
    struct es_buffer erased;   /* struct es_version_range */
    bool any;                  /* there is an event in a "$meta:" stream, whatever its contents */
    bool any_forgotten;        /* a permanently deleted stream is known by the hash of its name */
    struct esdb_error damage;  /* the first damaged event or index found: hidden events may be visible */
    struct es_unnamed unnamed; /* damage too, but of an event that need not be a tombstone */
    uint64_t damaged_at; /* the position of the newest unreadable event that is known to be in a "$meta:" stream */
    uint64_t doubt_end; /* an event before this position may be hidden by a tombstone in any part that cannot be read */
    size_t replaced_ranges; /* in `erased`, to which no entry refers any more */
};

static inline struct esdb_text es_tombstones_name(const struct es_tombstones *l, const struct es_tombstones_entry *e) {
    return (struct esdb_text){l->names.chars + e->name_at, e->name_len};
}

/* Returns why hidden events may be visible. Its code is 0 if the search has met no damage. */
static inline const struct esdb_error *es_tombstones_doubt(const struct es_tombstones *l) {
    return l->damage.code != 0 ? &l->damage : &l->unnamed.damage;
}

/* Returns "$closed:HASH", the name under which a permanently deleted stream is known once its own is forgotten. */
static inline struct esdb_text es_tombstones_hashed(struct esdb_text stream, char room[FMT_CLOSED_LEN]) {
    return fmt_name_after((struct esdb_text){room, fmt_tombstone_closed_name(stream, room)}, FMT_META_PREFIX);
}

/* Finds the hash of the user's stream that is meant by a name after "$meta:". False: none is. */
bool es_subject_hash(struct esdb_text name, uint64_t *out);

/* Collects what is hidden by the events before end_position. Costs almost nothing if the store has no tombstones.
 * Damage is not an error: it is recorded in *out. The caller closes *out. */
int es_tombstones_open(esdb *db, uint64_t end_position, struct es_tombstones **out, struct esdb_error *err);
/* The same, but only these streams are sure to be known, so that the cost does not depend on the others. NULL: all. */
int es_tombstones_open_some(esdb *db, const struct esdb_text *streams, size_t count, uint64_t end_position,
                            struct es_tombstones **out, struct esdb_error *err);
/* The same, but only what hides events within the scope is sure to be known. */
int es_tombstones_open_within(esdb *db, struct es_tombstones_scope scope, uint64_t end_position,
                              struct es_tombstones **out, struct esdb_error *err);
/* The same for these names, each of which ends with a NUL, and for all hashes of permanently deleted ones. Returns false after
 * damage or a failure. */
bool es_tombstones_try_listed(esdb *db, struct esdb_text names, uint64_t end_position, struct es_tombstones **out);
void es_tombstones_close(struct es_tombstones *l); /* NULL is allowed */

/* Called for every event of a scan: an event of a "$meta:" stream that is newer than the known ones replaces them.
 * Returns 0 or -ENOMEM. */
int es_tombstones_take(struct es_tombstones *l, const struct fmt_event *e);

/* Finds the known tombstones of a stream, without erased versions. */
void es_tombstones_find(const struct es_tombstones *l, struct esdb_text stream, struct es_stream_tombstones *out);

/* Returns whether anything is known about this name, of a stream or "$closed:HASH". */
bool es_tombstones_knows(const struct es_tombstones *l, struct esdb_text name);

/* Whether "$meta:$closed:HASH" exists for the stream, so that its name may go. The second function takes note of one that was
 * just written, which moves l->names. 0 or -ENOMEM. */
bool es_tombstones_is_forgotten(const struct es_tombstones *l, struct esdb_text stream);
int es_tombstones_forget(struct es_tombstones *l, struct esdb_text stream);

/* Returns whether any event was erased, or any stream permanently deleted. */
bool es_tombstones_have_erasures(const struct es_tombstones *l);

/* Returns the first visible version of the stream; UINT64_MAX: none, permanently. */
uint64_t es_tombstones_first(const struct es_tombstones *l, struct esdb_text stream);

/* Returns whether an event is hidden. Called for every event of a scan. l may be NULL. */
bool es_tombstones_hides_it(const struct es_tombstones *l, struct esdb_text stream, uint64_t version);
static inline bool es_tombstones_hides(const struct es_tombstones *l, struct esdb_text stream, uint64_t version) {
    return l && l->count > 0 && es_tombstones_hides_it(l, stream, version);
}

/* Returns whether an event was erased; and the erased versions of a stream: *count ascending ranges in
 * es_tombstones.erased. */
bool es_tombstones_erased(const struct es_tombstones *l, struct esdb_text stream, uint64_t version);
const struct es_version_range *es_tombstones_ranges(const struct es_tombstones *l, struct esdb_text stream,
                                                    size_t *count);

/* Returns whether any of the versions from .. to was erased. */
bool es_tombstones_any_erased(const struct es_tombstones *l, struct esdb_text stream, uint64_t from, uint64_t to);

#endif
