/* lookup.h: finding single events, by position, id or what their metadata names, many times: what a cursor does for each
 * query (what is visible, which segments there are, what is hidden) is done once. */
#ifndef ES_QUERY_LOOKUP_H
#define ES_QUERY_LOOKUP_H

#include "format/event_keys.h"
#include "libcore/base/hash_index.h"
#include "libcore/base/pool.h"
#include "libcore/index/point_read.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/copies.h"

struct es_lookup_segment {
    bool is_open, is_bad; /* view can be used; it cannot, which is noted */
    struct es_view view;
};

struct esdb_lookup {
    esdb *db;
    unsigned flags; /* ESDB_WITH_SYSTEM; ES_WITH_HIDDEN, set after opening */
    struct es_horizon visible;
    struct es_tombstones *tombstones;
    struct es_copies copies;
    uint64_t *names;                   /* of the segments, ascending; owned */
    struct es_lookup_segment *segment; /* one for each; owned */
    size_t count;
    struct es_window window; /* where the last event lies */
    struct es_buffer room;   /* text of the last cause, when it had escapes */
    struct es_buffer kept;   /* struct esdb_event: those found, for when they are asked for by position. Most are */
    struct es_pool kept_texts;
    struct es_hash_index by_position; /* kept */
    size_t kept_size;
    struct esdb_error damage; /* the first damaged part that was met and left out; code 0: none */
};

/* The events of a range that carry an id (FMT_EVENT_KEY_ID), or whose metadata names it. Begins by es_found_open. */
struct es_found {
    struct esdb_lookup *lookup;
    enum fmt_event_key kind;
    struct esdb_text value;
    uint64_t hash, from, to;
    bool reverse;
    size_t low, high;          /* segments that are left: low .. high-1 */
    struct es_view *view;      /* NULL: none is open */
    struct es_buffer ordinals; /* u32, of that one */
    size_t next;
};

/* Positions from .. to, in order or, with `reverse`, the newest first. `value` is borrowed until es_found_close. An id
 * that no event can have finds nothing. */
void es_found_open(struct es_found *f, struct esdb_lookup *l, enum fmt_event_key kind, struct esdb_text value,
                   bool reverse, uint64_t from, uint64_t to);
/* 0, ESDB_END, or an error. Damage is noted in the lookup, and passed over. *out is valid until the next event is asked
 * for with the same lookup. */
int es_found_next(struct es_found *f, struct esdb_event *out, struct esdb_error *err);
void es_found_close(struct es_found *f);

/* All three for the first event with an id. */
int es_found_first(struct esdb_lookup *l, struct esdb_text id, bool reverse, uint64_t from, uint64_t to,
                   struct esdb_event *out, struct esdb_error *err);

/* The id of the event's cause. 1: there is one, in *out, which is valid as long as the event, and until the next call. 0:
 * there is none. -ENOMEM. */
int es_lookup_cause(struct esdb_lookup *l, const struct esdb_event *e, struct esdb_text *out, struct esdb_error *err);

#endif
