/* snapshot_record.h: events that save or delete snapshots of a stream. FORMAT.md section 6.
 *
 * The snapshots of stream S are in the system stream "$snapshot:S":
 *
 *   event_type          data     metadata
 *   $snapshot-saved     the state {"latest":41,"version":41,"size":1234,"state":"json","compression":"none","metadata":{}}
 *                                 and "from":30 if the first 30 events had been deleted with the stream
 *   $snapshot-deleted   none      {"latest":30,"first":31,"last":41}          latest: null if none is left
 *                                 or an empty range, and "kind" or "discarded" with the metadata that identify a kind of snapshot
 *
 * `latest` is the highest version that has a snapshot after this event, so readers usually need only the newest event. */
#ifndef FMT_SNAPSHOT_RECORD_H
#define FMT_SNAPSHOT_RECORD_H

#include "format/event.h"

#define FMT_SNAPSHOT_SAVED "$snapshot-saved"
#define FMT_SNAPSHOT_DELETED "$snapshot-deleted"

struct fmt_snapshot {
    bool deletes;    /* deletes the earlier snapshots of versions first .. last */
    bool has_latest; /* false: none is left */
    uint64_t latest;
    uint64_t first, last; /* deletes */
    uint64_t version;     /* saved: the version of the last event included in the state */
    uint64_t from;        /* saved: events below this version had been deleted and are not included in the state */
    uint64_t size;        /* of the state in bytes, compressed or not */
    bool json;            /* the state is JSON rather than bytes */
    bool zstd;            /* compressed as a single zstd frame */
    /* user metadata, a JSON object; at == NULL: none. Refers to the event or the caller's string */
    struct esdb_text metadata;

    /* A deletion of an empty range may be about the kind that `metadata` identifies. */
    bool deletes_kind; /* its earlier snapshots are deleted */
    bool is_discarded; /* an erasure has discarded its latest snapshot, which had `version` and `from` */
    uint64_t saved_us; /* when that one was saved */

    /* Saved for the stream of a link. */
    struct esdb_text sources; /* a JSON array of selectors, borrowed like `metadata`; at == NULL: any stream */
    uint64_t checked;         /* what was erased before this position is not in the state */
};

/* Writes the metadata of such an event. Returns its length, at most FMT_SNAPSHOT_ROOM plus the lengths of its texts. */
#define FMT_SNAPSHOT_ROOM 240u
size_t fmt_snapshot_encode(const struct fmt_snapshot *s, char *out);

/* Returns false if the event, of whatever stream, is not of this type or its metadata is malformed; it is then ignored.
 * Members may be in any order, and unknown ones are skipped. */
bool fmt_snapshot_decode(const struct fmt_event *e, struct fmt_snapshot *out);

#endif
