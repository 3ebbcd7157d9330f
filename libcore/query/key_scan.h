/* key_scan.h: the events that may have one of some keys (format/event_keys.h), in order of positions, through the
 * indexes of all segments. */
#ifndef ES_QUERY_KEY_SCAN_H
#define ES_QUERY_KEY_SCAN_H

#include "libcore/base/buffer.h"
#include "libcore/index/point_read.h"
#include "libcore/log/recover.h"
#include "libcore/query/leaps.h"

struct es_key_scan {
    esdb *db;
    uint64_t *hashes; /* owned */
    size_t hash_count;
    bool reverse;
    uint64_t from_position, to_position;
    struct es_horizon visible;
    struct es_leaps *leaps; /* the caller may set it before it reads; borrowed */
    uint64_t *names;        /* segments, ascending; owned */
    size_t count, seen;
    bool open, told_segment, told_end;
    bool lacks_beginning; /* of the log, which is still to be reported; any other gap shows in the segment before it */
    struct es_view view;
    bool opened; /* view.seg, by this scan */
    struct es_window window;
    struct es_buffer ordinals; /* u32, of the open segment: ascending, each once */
    size_t next;               /* of them, in the direction of reading */
    uint64_t segments;         /* that were looked into */
    uint64_t rewritten;        /* how many of them compaction had rewritten */
};

/* Positions are inclusive. Takes ownership of hashes: release the scan also after a failure. */
int es_key_scan_init(struct es_key_scan *s, esdb *db, uint64_t *hashes, size_t count, bool reverse,
                     uint64_t from_position, uint64_t to_position, const struct es_horizon *visible,
                     struct esdb_error *err);

/* 0, ESDB_END, ESDB_ECORRUPT (an event or a segment is damaged, passed over by the next call), other errors. Hashes may
 * agree by chance: the caller looks at each event. It stays valid until the next call. */
int es_key_scan_next(struct es_key_scan *s, struct fmt_event *out, uint64_t *position, struct esdb_error *err);

void es_key_scan_release(struct es_key_scan *s);

/* Writes the ordinals (u32) of the events of a view that may have one of the keys: ascending, each once. ESDB_END: there
 * are more than `most`. */
int es_keys_find(struct es_view *v, const uint64_t *hashes, size_t count, uint64_t most, struct es_buffer *found,
                 struct esdb_error *err);

#endif
