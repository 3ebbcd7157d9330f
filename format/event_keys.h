/* event_keys.h: the keys by which events can be found, other than by stream (FORMAT.md section 9, KEYS). Indexes
 * contain only hashes, so every match must be checked against the event. */
#ifndef FMT_EVENT_KEYS_H
#define FMT_EVENT_KEYS_H

#include "format/event.h"
#include "format/limits.h"
#include "format/text/json_path.h"

/* Never renumbered: each value seeds the hashes of its kind. */
enum fmt_event_key {
    FMT_EVENT_KEY_NONE = 0,
    FMT_EVENT_KEY_ID = 1,          /* event_id */
    FMT_EVENT_KEY_TYPE = 2,        /* event_type */
    FMT_EVENT_KEY_CAUSATION = 3,   /* metadata.causation_id */
    FMT_EVENT_KEY_CORRELATION = 4, /* metadata.correlation_id */
    FMT_EVENT_KEY_ACTOR = 5,       /* metadata.actor_id */
    FMT_EVENT_KEY_TAG = 6,         /* each element of metadata.tags */
};

/* Returns the hash of a key. `text` is the decoded value, without quotes. */
uint64_t fmt_event_key_hash(enum fmt_event_key kind, struct esdb_text text);

/* Returns the kind of a metadata member; FMT_EVENT_KEY_NONE: not indexed. */
enum fmt_event_key fmt_event_key_of_member(struct esdb_text name);

/* Iterates over the keys of an event. Strings in the metadata are decoded; numbers, true, false and null are keys as
 * written; arrays and objects are skipped. A duplicate member yields two keys. */
struct fmt_event_keys {
    const struct fmt_event *event; /* borrowed */
    int stage;
    struct fmt_json_walk members, tags;
    bool in_tags;
};
void fmt_event_keys_begin(struct fmt_event_keys *k, const struct fmt_event *e);
bool fmt_event_keys_next(struct fmt_event_keys *k, uint64_t *hash);

#endif
