/* tally_aggregates.c: see tally_aggregates.h. */
#include "libcore/fold/tally_aggregates.h"

#include <assert.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/os/memory_budget.h"

#define MEAN_DIGITS 17u /* as many as tell all doubles apart */

/* ---- numbers: the exponent, and then the coefficient in 8 or 16 bytes ---- */

size_t es_tally_pack(const struct es_decimal *d, char out[ES_TALLY_PACKED_ROOM]) {
    int64_t small = (int64_t)d->coefficient;
    memcpy(out, &d->exponent, 4);
    if (small == d->coefficient) {
        memcpy(out + 4, &small, 8);
        return 12;
    }
    memcpy(out + 4, &d->coefficient, 16);
    return 20;
}

static struct es_decimal unpack(struct esdb_text packed) {
    struct es_decimal d;
    int64_t small;
    assert(packed.len == 12 || packed.len == 20);
    memcpy(&d.exponent, packed.at, 4);
    memcpy(&small, packed.at + 4, 8);
    d.coefficient = small;
    if (packed.len == 20)
        memcpy(&d.coefficient, packed.at + 4, 16);
    return d;
}

static int print_json(const char *at, size_t len, struct es_buffer *out) {
    return es_buffer_add(out, at, len) < 0 ? -ENOMEM : 'j';
}

static int print_number(struct es_decimal d, struct es_buffer *out) {
    char text[ES_DECIMAL_ROOM];
    return print_json(text, es_decimal_print(&d, text), out);
}

static int print_null(struct es_buffer *out) {
    return print_json("null", 4, out);
}

/* ---- sum and mean ---- */

static int take_summand(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    struct es_decimal d = unpack(in->bytes);
    bool was_short = !s->sum.limbs;
    int rc = es_long_sum_add(&s->sum, &d);
    if (rc < 0)
        return rc;
    if (was_short && s->sum.limbs && !es_tally_pool_grants(pool, ES_LONG_SUM_LIMBS * sizeof(int64_t)))
        return -E2BIG;
    return 0;
}

static int print_sum(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool,
                     struct es_buffer *out) {
    char text[ES_LONG_SUM_ROOM];
    (void)rank;
    (void)pool;
    return print_json(text, es_long_sum_print(&s->sum, text), out);
}

static int print_mean(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool,
                      struct es_buffer *out) {
    (void)rank;
    (void)pool;
    if (s->sum.count == 0)
        return print_null(out);
    return print_number(es_long_sum_divide(&s->sum, s->sum.count, MEAN_DIGITS), out);
}

static void release_sum(union es_tally_state *s) {
    es_long_sum_release(&s->sum);
}

/* ---- min, max and last, which choose one value ---- */

static struct esdb_text chosen_bytes(const union es_tally_state *s) {
    return (struct esdb_text){s->chosen.at, s->chosen.len};
}

static int choose(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    if (in->bytes.len >= s->chosen.room) {
        size_t room = in->bytes.len + 16;
        if (!es_tally_pool_grants(pool, room - s->chosen.room))
            return -E2BIG;
        char *at = es_realloc(s->chosen.at, room);
        if (!at)
            return -ENOMEM;
        s->chosen.at = at;
        s->chosen.room = room;
    }
    memcpy(s->chosen.at, in->bytes.at, in->bytes.len);
    s->chosen.len = in->bytes.len;
    s->chosen.kind = in->kind;
    s->chosen.order_us = in->order_us;
    s->chosen.position = in->position;
    return 0;
}

/* As in jq, numbers come before strings. */
static int compare_with_chosen(const char *option, const struct es_tally_input *in, const union es_tally_state *s,
                               struct es_tally_pool *pool) {
    if (in->kind != s->chosen.kind) {
        es_tally_note_mixture(&pool->doubts, option, in->kind == 's' ? in->bytes : chosen_bytes(s));
        return in->kind == 'n' ? -1 : 1;
    }
    if (in->kind == 's') {
        int order = fmt_text_compare(in->bytes, chosen_bytes(s));
        if (order != 0)
            es_tally_note_texts(&pool->doubts, option, chosen_bytes(s), in->bytes);
        return order;
    }
    struct es_decimal a = unpack(in->bytes), b = unpack(chosen_bytes(s));
    return es_decimal_compare(&a, &b);
}

static int take_less(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    return !s->chosen.kind || compare_with_chosen("min", in, s, pool) < 0 ? choose(s, in, pool) : 0;
}

static int take_greater(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    return !s->chosen.kind || compare_with_chosen("max", in, s, pool) > 0 ? choose(s, in, pool) : 0;
}

static int take_later(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    const bool is_later =
        in->order_us != s->chosen.order_us ? in->order_us > s->chosen.order_us : in->position >= s->chosen.position;
    return is_later ? choose(s, in, pool) : 0;
}

static int print_chosen(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool,
                        struct es_buffer *out) {
    (void)rank;
    (void)pool;
    if (!s->chosen.kind)
        return print_null(out);
    if (s->chosen.kind == 'n')
        return print_number(unpack(chosen_bytes(s)), out);
    return es_buffer_add_text(out, chosen_bytes(s)) < 0 ? -ENOMEM : s->chosen.kind;
}

static void release_chosen(union es_tally_state *s) {
    free(s->chosen.at);
}

/* ---- distinct and percentile, which count each value in the pool ---- */

struct __attribute__((packed)) entry {
    uint64_t count;
    uint32_t owner, len;
    uint32_t previous; /* the offset of the owner's entry before this one */
    char kind;
    char bytes[] __attribute__((counted_by(len)));
};

static struct entry *entry_at(const struct es_tally_pool *pool, uint32_t offset) {
    assert(offset < pool->entries.len);
    return (struct entry *)(pool->entries.at + offset);
}

static int count_value(union es_tally_state *s, const struct es_tally_input *in, struct es_tally_pool *pool) {
    uint32_t hash = (uint32_t)fmt_checksum(in->bytes.at, in->bytes.len) + in->owner * 0x9e3779b1u, offset;
    for (uint32_t at = hash; es_hash_index_next(&pool->by_value, hash, &at, &offset);) {
        struct entry *e = entry_at(pool, offset);
        if (e->owner == in->owner && e->kind == in->kind &&
            fmt_text_equal((struct esdb_text){e->bytes, e->len}, in->bytes)) {
            e->count++;
            s->values.count++;
            return 0;
        }
    }
    struct entry e = {1, in->owner, (uint32_t)in->bytes.len, s->values.newest, in->kind};
    if (!es_tally_pool_grants(pool, sizeof e + in->bytes.len))
        return -E2BIG;
    if (es_hash_index_reserve(&pool->by_value) < 0 || es_buffer_reserve(&pool->entries, sizeof e + e.len) < 0)
        return -ENOMEM;
    s->values.newest = (uint32_t)pool->entries.len;
    s->values.distinct++;
    s->values.count++;
    es_hash_index_add(&pool->by_value, hash, s->values.newest);
    es_buffer_add(&pool->entries, &e, sizeof e);
    return es_buffer_add_text(&pool->entries, in->bytes);
}

static int print_distinct(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool,
                          struct es_buffer *out) {
    (void)rank;
    (void)pool;
    return print_number((struct es_decimal){s->values.distinct, 0}, out);
}

static struct es_decimal number_at(const struct es_tally_pool *pool, uint32_t offset) {
    const struct entry *e = entry_at(pool, offset);
    return unpack((struct esdb_text){e->bytes, e->len});
}

static void swap(uint32_t *a, uint32_t *b) {
    uint32_t kept = *a;
    *a = *b;
    *b = kept;
}

/* Returns the n-th smallest value, counted from 1, by Hoare's selection. Each entry stands for as many values as it has counted. */
static struct es_decimal select_nth(const struct es_tally_pool *pool, uint32_t *offsets, size_t count, uint64_t n) {
    for (uint64_t round = 0;; round++) {
        assert(count > 0);
        struct es_decimal pivot = number_at(pool, offsets[fmt_checksum(&round, sizeof round) % count]);
        size_t less_end = 0, greater_begin = count;
        uint64_t less = 0, equal = 0;
        for (size_t i = 0; i < greater_begin;) {
            struct es_decimal d = number_at(pool, offsets[i]);
            int order = es_decimal_compare(&d, &pivot);
            if (order > 0) {
                swap(&offsets[i], &offsets[--greater_begin]);
            } else if (order < 0) {
                less += entry_at(pool, offsets[i])->count;
                swap(&offsets[i++], &offsets[less_end++]);
            } else {
                equal += entry_at(pool, offsets[i++])->count;
            }
        }
        if (n <= less) {
            count = less_end;
            continue;
        }
        if (n <= less + equal)
            return pivot;
        n -= less + equal;
        offsets += greater_begin;
        count -= greater_begin;
    }
}

static int print_percentile(const union es_tally_state *s, uint64_t rank, const struct es_tally_pool *pool,
                            struct es_buffer *out) {
    const uint64_t all = 100 * ES_TALLY_PERCENT;
    if (s->values.distinct == 0)
        return print_null(out);
    uint32_t *offsets = es_calloc(s->values.distinct, sizeof *offsets), offset = s->values.newest;
    if (!offsets)
        return -ENOMEM;
    for (size_t i = 0; i < s->values.distinct; i++) {
        offsets[i] = offset;
        offset = entry_at(pool, offset)->previous;
    }
    uint64_t n = (uint64_t)(((unsigned __int128)s->values.count * rank + all - 1) / all);
    struct es_decimal d = select_nth(pool, offsets, s->values.distinct, n > 0 ? n : 1);
    free(offsets);
    return print_number(d, out);
}

/* ---- the table ---- */

const struct es_aggregate *es_aggregate_find(const char *name) {
    static const struct es_aggregate aggregates[] = {
        {"sum", ES_TAKES_CONDITIONS, take_summand, print_sum, release_sum},
        {"mean", ES_TAKES_CONDITIONS, take_summand, print_mean, release_sum},
        {"min", ES_TAKES_STRINGS, take_less, print_chosen, release_chosen},
        {"max", ES_TAKES_STRINGS, take_greater, print_chosen, release_chosen},
        {"last", ES_TAKES_ALL, take_later, print_chosen, release_chosen},
        {"distinct", ES_TAKES_ALL, count_value, print_distinct, NULL},
        {"percentile", ES_TAKES_NUMBERS, count_value, print_percentile, NULL},
    };
    for (size_t i = 0; i < sizeof aggregates / sizeof *aggregates; i++)
        if (strcmp(name, aggregates[i].name) == 0)
            return &aggregates[i];
    return NULL;
}

bool es_tally_pool_grants(struct es_tally_pool *pool, size_t more) {
    if (more > ES_TALLY_SIZE_MAX - pool->size)
        return false;
    pool->size += more;
    return true;
}

void es_tally_pool_release(struct es_tally_pool *pool) {
    es_buffer_release(&pool->entries);
    es_hash_index_release(&pool->by_value);
}
