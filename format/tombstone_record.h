/* tombstone_record.h: events that delete, undelete, truncate or permanently delete a stream. FORMAT.md
 * section 6.
 *
 * These events are in the system stream "$meta:S" of a stream S. Each contains the complete state after it, so only the
 * newest one before a position matters:
 *
 *   event_type          data
 *   $stream-deleted     {"deleted_before":6,"truncated_before":0}
 *   $stream-undeleted   {"deleted_before":0,"truncated_before":0}
 *   $stream-truncated   {"deleted_before":0,"truncated_before":4}
 *   $stream-closed      {"deleted_before":6,"truncated_before":0}     permanent: the last event of its stream
 *   $event-erased       {"deleted_before":0,"truncated_before":4,"erased":[[5,5],[8,9]],...}
 *
 * Truncating a stream explicitly hides its archived events, too: then ,"archived_from":4 follows. Events truncated by
 * retention can still be read from archives.
 *
 * Versions below either number are hidden, and so are those in a range of `erased`, and all versions of a closed
 * stream.
 *
 * Once the events of a closed stream are gone, its name is removed as well, and "$meta:$closed:HASH" records the
 * closing. */
#ifndef FMT_TOMBSTONE_RECORD_H
#define FMT_TOMBSTONE_RECORD_H

#include "format/event.h"
#include "format/system_streams.h"

enum fmt_tombstone_kind {
    FMT_TOMBSTONE_DELETED,
    FMT_TOMBSTONE_UNDELETED,
    FMT_TOMBSTONE_TRUNCATED,
    FMT_TOMBSTONE_CLOSED,
    FMT_TOMBSTONE_ERASED,
    FMT_TOMBSTONE_KINDS
};

struct fmt_tombstone {
    enum fmt_tombstone_kind kind;
    uint64_t deleted_before;   /* lower versions were deleted; 0: none */
    uint64_t truncated_before; /* lower versions were truncated; 0: none */
    struct esdb_text erased;   /* "[3,3],[7,9]": ranges, ascending; refers to the event. len 0: none */
    uint64_t archived_from;    /* lower versions are hidden even in archives; 0: none */
};

/* Returns the event_type of a kind: a static string. */
const char *fmt_tombstone_type(enum fmt_tombstone_kind kind);

/* Writes the data of such an event. Returns its length. */
#define FMT_TOMBSTONE_ROOM 160u /* plus erased.len */
size_t fmt_tombstone_encode(const struct fmt_tombstone *l, char *out);

/* Takes the next range from `erased`. False: none is left. */
bool fmt_tombstone_next_erased(struct esdb_text *erased, uint64_t *from, uint64_t *to);

/* Writes "$meta:$closed:" and the XXH3-64 of the name as 16 hexadecimal digits. Returns the length. */
#define FMT_CLOSED_LEN (sizeof FMT_CLOSED_PREFIX - 1 + 16)
size_t fmt_tombstone_closed_name(struct esdb_text stream_id, char out[FMT_CLOSED_LEN]);

/* Returns false if the event, of whatever stream, is not of this type or its data is malformed; it then has no effect
 * on the stream. Additional members are skipped, since a later version may add some. */
bool fmt_tombstone_decode(const struct fmt_event *e, struct fmt_tombstone *out);

#endif
