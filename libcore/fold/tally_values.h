/* tally_values.h: what one event contributes to a tally. Nothing here knows the groups, so any thread can do it. */
#ifndef ES_FOLD_TALLY_VALUES_H
#define ES_FOLD_TALLY_VALUES_H

#include <assert.h>

#include "libcore/base/decimal.h"
#include "libcore/filter/native/mixed_types.h"
#include "libcore/fold/tally_plan.h"

/* The values of an event are this header, the inputs of its statistics, and then its keys: one for each combination of the
 * outputs of the expressions. An input is the number of its statistic in one byte, and then like a part of a key. Three kinds of
 * input are not values: */
#define ES_INPUT_SPELLING 'p' /* of a parsed number, which replaces the statistic's value that comes later */
#define ES_INPUT_MISSING 'm'  /* empty: the statistic's next value is that of a condition on a missing field */
#define ES_INPUT_REFUSAL 'r'  /* the message with which the tally fails if the event is counted */

struct es_tally_values {
    uint64_t position;
    uint64_t order_us;             /* its time if the plan orders by that, otherwise 0 */
    uint32_t inputs_len, keys_len; /* bytes */
    uint32_t events;               /* that have these values: 1, except in a summary */
    bool is_parsed;
    bool needs_jq; /* the expressions are still to be evaluated; they have no inputs, and are empty in the only key */
};

/* A key has, for each part, a u32 length, 's' (text) or 'j' (JSON), and so many bytes. */
struct es_tally_key {
    struct esdb_text bytes;
    uint32_t hash;
};

/* Precedes the bytes of a key. */
struct es_tally_key_header {
    uint32_t len, hash;
};

static inline struct esdb_text es_tally_take_bytes(struct esdb_text *rest, size_t len) {
    assert(len <= rest->len);
    *rest = (struct esdb_text){rest->at + len, rest->len - len};
    return (struct esdb_text){rest->at - len, len};
}

/* These take the first of several from `rest`, which must have one. */
static inline struct es_tally_values es_tally_next_values(struct esdb_text *rest, struct esdb_text *inputs,
                                                          struct esdb_text *keys) {
    struct es_tally_values v;
    memcpy(&v, es_tally_take_bytes(rest, sizeof v).at, sizeof v);
    *inputs = es_tally_take_bytes(rest, v.inputs_len);
    *keys = es_tally_take_bytes(rest, v.keys_len);
    return v;
}

static inline struct es_tally_key es_tally_next_key(struct esdb_text *rest) {
    struct es_tally_key_header h;
    memcpy(&h, es_tally_take_bytes(rest, sizeof h).at, sizeof h);
    return (struct es_tally_key){es_tally_take_bytes(rest, h.len), h.hash};
}

/* Takes the part of a key at *at. */
struct esdb_text es_tally_next_part(const unsigned char **at, char *kind);

bool es_tally_is_same_period(const struct es_tally_period *p, uint64_t one_us, uint64_t other_us);

/* What a thread keeps between events. All zero at first. */
struct es_tally_cache {
    struct es_time_text { /* the text of a period, which holds for one step of it */
        uint64_t begin_us;
        char text[24];
        uint32_t len; /* 0: none yet */
    } times[ES_TALLY_PARTS_MAX];
    struct es_mixed_types mixed_types;
};

/* Adds the values of an event to `out`, or nothing after a failure. ESDB_EINVALID: a statistic cannot take the value at
 * its path. -ENOMEM. */
int es_tally_evaluate(struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                      struct es_buffer *out, struct esdb_error *err);

/* ---- results of the plan's program ---- */

#define ES_TALLY_UNMATCHED "the brackets of an expression do not match"

/* Reads the line for the event with these values: adds to `inputs`, and finds the array that has an element for each key.
 * ESDB_EINVALID, -ENOMEM. */
int es_tally_read_result(const struct es_tally_plan *t, const struct es_tally_values *v, struct esdb_text line,
                         struct es_buffer *inputs, struct esdb_text *elements, struct esdb_error *err);

/* Fails with ESDB_EINVALID for the event at a position. */
int es_tally_fail_at(uint64_t position, const char *why, struct esdb_error *err);

/* Adds to `out` a key that needed jq, completed with such an element. -ENOMEM. */
int es_tally_complete_key(const struct es_tally_plan *t, struct esdb_text key, struct esdb_text element,
                          struct es_buffer *out);

#endif
