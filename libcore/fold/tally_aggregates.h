/* tally_aggregates.h: the statistics that a tally can compute for each group, as one table. All of them are exact. */
#ifndef ES_FOLD_TALLY_AGGREGATES_H
#define ES_FOLD_TALLY_AGGREGATES_H

#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"
#include "libcore/fold/long_sum.h"
#include "libcore/fold/tally_doubts.h"

#define ES_TALLY_SIZE_MAX (256u << 20)        /* memory for groups and their values: about 3 million groups */
#define ES_TALLY_PERCENT UINT64_C(1000000000) /* the units of a percentile's rank in one per cent */

/* A value that a statistic takes from an event. */
struct es_tally_input {
    char kind; /* 'n': a packed number; 's': text; 'j': JSON */
    struct esdb_text bytes;
    uint64_t order_us, position; /* of the event, as in struct es_tally_values */
    uint32_t owner;              /* tells the state that takes it from all others of the tally */
};

/* Packs a number for an input. Returns the length. */
#define ES_TALLY_PACKED_ROOM 20u
size_t es_tally_pack(const struct es_decimal *d, char out[ES_TALLY_PACKED_ROOM]);

/* What one statistic knows about one group. It starts as all zero. */
union es_tally_state {
    struct es_long_sum sum;
    struct {
        char *at; /* owned */
        size_t len, room;
        uint64_t order_us, position;
        char kind; /* 0: none yet */
    } chosen;
    struct {
        uint64_t count, distinct;
        uint32_t newest; /* its offset in the pool */
    } values;
};

/* The distinct values of all states, each with a count. All zero: empty. */
struct es_tally_pool {
    struct es_buffer entries;
    struct es_hash_index by_value;
    struct es_tally_doubts doubts;
    size_t size; /* of everything that counts towards ES_TALLY_SIZE_MAX */
};

struct es_aggregate {
    const char *name;
    enum es_takes {
        ES_TAKES_NUMBERS,
        ES_TAKES_CONDITIONS, /* numbers, and true and false as 1 and 0 */
        ES_TAKES_STRINGS,    /* numbers and strings */
        ES_TAKES_ALL,        /* as text or JSON, never packed */
    } takes;
    /* Returns 0, -ENOMEM, -ERANGE if a sum has too many digits, or -E2BIG at the limit of the pool's size. */
    int (*take)(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool);
    /* Adds the result to `out`, and returns 's' for text or 'j' for JSON; or -ENOMEM. `rank` is that of a percentile. */
    int (*print)(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool, struct es_buffer *out);
    void (*release)(union es_tally_state *s); /* NULL: not needed */
};

/* Returns the row for sum, min, max, mean, distinct, last or percentile; otherwise NULL. */
const struct es_aggregate *es_aggregate_find(const char *name);

/* Counts more bytes towards the limit. Returns false if they exceed it. */
bool es_tally_pool_grants(struct es_tally_pool *pool, size_t more);
void es_tally_pool_release(struct es_tally_pool *pool);

#endif
