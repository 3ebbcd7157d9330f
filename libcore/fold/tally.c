/* tally.c: counts events by key (esdb_tally), in one pass, with a hash table of the groups. tally_values.c finds the keys,
 * and tally_aggregates.c computes the statistics. */
#include "libcore/fold/tally.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/fold/fold.h"
#include "libcore/fold/fold_path.h"
#include "libcore/fold/tally_ahead.h"
#include "libcore/fold/tally_values.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/memory_budget.h"

#define DEFERRED_BYTES (384u << 10) /* some thousand events, so that waiting for jq costs little */

/* Events with the same key. */
struct group {
    uint64_t count;
    uint32_t at;     /* of its key in `keys` */
    uint32_t number; /* in the order of creation, which is that of the states */
};

struct esdb_tally {
    struct es_tally_plan plan;
    struct es_tally_cache cache;
    struct es_tally_pool pool;
    struct es_buffer states; /* for each group, one for each statistic */
    size_t first_sum;        /* its number among the statistics; their count if there is none */
    size_t ranking; /* the number of the statistic that ranks the groups; their count: the count of events does */
    bool is_ranked, is_finished;
    bool has_value[ES_TALLY_STATISTICS_MAX]; /* in any group */
    uint64_t top;                            /* 0: all groups */
    struct es_buffer current;                /* the values or the key of one event */
    struct es_buffer deferred;               /* the values of events, from the first that needs jq */
    struct es_buffer inputs;                 /* of one event that needed jq */
    struct es_buffer keys, line, results;
    struct es_buffer groups;
    struct group *group; /* the contents of that */
    size_t count, next;
    struct es_hash_index by_key;
    struct esdb_text names[ES_TALLY_PARTS_MAX], values[ES_TALLY_PARTS_MAX];
    struct esdb_text result[ES_TALLY_STATISTICS_MAX]; /* in `results` */
};

static union es_tally_state *state_of(const esdb_tally *t, const struct group *g, size_t statistic) {
    assert(statistic < t->plan.statistics);
    return (union es_tally_state *)(void *)t->states.at + g->number * t->plan.statistics + statistic;
}

/* ---- opening ---- */

static int open_tally(const struct es_tally_request *r, bool allows_jq, esdb_tally **out, struct esdb_error *err) {
    esdb_tally *t = calloc(1, sizeof *t);
    if (!t)
        return es_fail(err, -ENOMEM, "tally");
    int rc = es_tally_plan_init(&t->plan, r, allows_jq, err);
    if (rc < 0) {
        esdb_tally_close(t);
        return rc;
    }
    while (t->first_sum < r->statistics && strcmp(r->statistic[t->first_sum].aggregate, "sum") != 0)
        t->first_sum++;
    t->ranking = t->first_sum;
    *out = t;
    return 0;
}

int esdb_tally_open(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err) {
    struct es_tally_request r = {keys.at ? keys : FMT_TEXT(""), {{.aggregate = "sum", .text = sum}}, sum.at != NULL};
    return open_tally(&r, false, out, err);
}

int es_tally_open_with_jq(const struct es_tally_request *r, esdb_tally **out, struct esdb_error *err) {
    return open_tally(r, true, out, err);
}

struct esdb_text es_tally_key_text(const esdb_tally *t, size_t i) {
    return i < t->plan.parts ? t->plan.part[i].text : (struct esdb_text){NULL, 0};
}

size_t es_tally_programs(const esdb_tally *t, struct esdb_text *out) {
    size_t count = 0;
    for (const struct es_tally_part *p = t->plan.part; p < t->plan.part + t->plan.parts; p++)
        if (p->kind == ES_PART_EXPRESSION || (p->kind == ES_PART_PATH && p->path.field == ES_FIELD_DATA))
            out[count++] = p->text;
    for (size_t i = 0; i < t->plan.statistics; i++)
        if (!t->plan.statistic[i].is_time)
            out[count++] = t->plan.statistic[i].text;
    return count;
}

const char *es_tally_jq_program(const esdb_tally *t) {
    return t->plan.jq_program.len > 0 ? t->plan.jq_program.chars : NULL;
}

void esdb_tally_close(esdb_tally *t) {
    if (!t)
        return;
    for (size_t i = 0; i < t->plan.statistics; i++)
        for (size_t n = 0; n < t->count && t->plan.statistic[i].aggregate->release; n++)
            t->plan.statistic[i].aggregate->release(state_of(t, &t->group[n], i));
    es_tally_plan_release(&t->plan);
    es_tally_pool_release(&t->pool);
    es_buffer_release(&t->states);
    es_buffer_release(&t->inputs);
    es_buffer_release(&t->results);
    es_buffer_release(&t->deferred);
    es_buffer_release(&t->current);
    es_buffer_release(&t->keys);
    es_buffer_release(&t->line);
    es_buffer_release(&t->groups);
    es_hash_index_release(&t->by_key);
    free(t);
}

bool es_tally_separates_times(const esdb_tally *t, uint64_t one_us, uint64_t other_us) {
    for (size_t i = 0; i < t->plan.parts; i++)
        if (t->plan.part[i].kind == ES_PART_TIME && !es_tally_is_same_period(&t->plan.part[i].period, one_us, other_us))
            return true;
    return false;
}

bool es_tally_uses_time(const esdb_tally *t) {
    for (size_t i = 0; i < t->plan.statistics; i++)
        if (t->plan.statistic[i].is_time)
            return true;
    for (size_t i = 0; i < t->plan.parts; i++)
        if (t->plan.part[i].kind == ES_PART_TIME)
            return true;
    return false;
}

void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time) {
    t->plan.log_time = log_time;
}

void es_tally_order_by_time(esdb_tally *t) {
    t->plan.orders_by_time = true;
}

void es_tally_keep_top(esdb_tally *t, uint64_t count) {
    t->top = count;
    t->is_ranked |= count > 0;
}

static const char *statistic_or_count(const esdb_tally *t, size_t i) {
    return i < t->plan.statistics ? t->plan.statistic[i].name : "count";
}

int es_tally_rank_by(esdb_tally *t, const char *column, struct esdb_error *err) {
    char names[sizeof err->text] = "";
    for (size_t i = 0; i <= t->plan.statistics; i++) {
        if (strcmp(column, statistic_or_count(t, i)) == 0) {
            t->ranking = i;
            t->is_ranked = true;
            return 0;
        }
        size_t len = strlen(names);
        snprintf(names + len, sizeof names - len, "%s%s", i > 0 ? ", " : "", statistic_or_count(t, i));
    }
    return es_fail(err, ESDB_EUSAGE, "'%.100s' is not the column of a statistic; use one of: %s", column, names);
}

const char *es_tally_ranking_column(const esdb_tally *t) {
    return statistic_or_count(t, t->ranking);
}

const char *es_tally_other_statistic(const esdb_tally *t) {
    size_t i = t->ranking == 0 ? 1 : 0;
    return i < t->plan.statistics ? t->plan.statistic[i].name : NULL;
}

/* ---- counting ---- */

/* Parts have their lengths, so no key is the beginning of another. */
static bool has_group(const esdb_tally *t, struct es_tally_key key, uint32_t *n) {
    for (uint32_t at = key.hash; es_hash_index_next(&t->by_key, key.hash, &at, n);)
        if (key.bytes.len <= t->keys.len - t->group[*n].at &&
            memcmp(t->keys.at + t->group[*n].at, key.bytes.at, key.bytes.len) == 0)
            return true;
    return false;
}

static int refuse_size(const esdb_tally *t, struct esdb_error *err) {
    if (t->pool.size > 2 * (t->keys.len + t->groups.len + t->states.len))
        return es_fail(
            err, ESDB_EUSAGE,
            "too many different values: exact statistics need more than %u MiB; use fewer statistics, rounded "
            "values or fewer events",
            ES_TALLY_SIZE_MAX >> 20);
    return es_fail(err, ESDB_EUSAGE, "too many different keys: %zu take %u MiB; use a coarser key or fewer events",
                   t->count, ES_TALLY_SIZE_MAX >> 20);
}

/* Finds or adds the group of a key. */
static int find_group(esdb_tally *t, struct es_tally_key key, uint32_t *n, struct esdb_error *err) {
    if (has_group(t, key, n))
        return 0;
    struct group g = {.at = (uint32_t)t->keys.len, .number = (uint32_t)t->count};
    size_t states_size = t->plan.statistics * sizeof(union es_tally_state);
    if (!es_tally_pool_grants(&t->pool, key.bytes.len + sizeof g + states_size))
        return refuse_size(t, err);
    if (es_hash_index_reserve(&t->by_key) < 0 || es_buffer_reserve(&t->states, states_size + 1) < 0 ||
        es_buffer_reserve(&t->keys, key.bytes.len + 1) < 0 || es_buffer_add(&t->groups, &g, sizeof g) < 0)
        return es_fail(err, -ENOMEM, "tally");
    es_buffer_add_text(&t->keys, key.bytes);
    memset(t->states.at + t->states.len, 0, states_size);
    t->states.len += states_size;
    t->group = (struct group *)(void *)t->groups.at;
    *n = (uint32_t)t->count++;
    es_hash_index_add(&t->by_key, key.hash, *n);
    return 0;
}

static int take_inputs(esdb_tally *t, const struct group *g, const struct es_tally_values *v, struct esdb_text inputs,
                       struct esdb_error *err) {
    struct esdb_text spellings[ES_TALLY_STATISTICS_MAX];
    uint64_t spelled = 0; /* a bit for each statistic that has one */
    bool is_missing = false;
    for (const unsigned char *at = (const unsigned char *)inputs.at;
         inputs.len > 0 && (const char *)at < inputs.at + inputs.len;) {
        size_t i = *at++;
        struct es_tally_input in = {
            .order_us = v->order_us, .position = v->position, .owner = (uint32_t)(g->number * t->plan.statistics + i)};
        in.bytes = es_tally_next_part(&at, &in.kind);
        if (in.kind == ES_INPUT_REFUSAL)
            return es_fail(err, ESDB_EINVALID, "%.*s", (int)in.bytes.len, in.bytes.at);
        if (in.kind == ES_INPUT_SPELLING) {
            spellings[i] = in.bytes;
            spelled |= UINT64_C(1) << i;
            continue;
        }
        if (in.kind == ES_INPUT_MISSING) {
            is_missing = true;
            continue;
        }
        if (spelled >> i & 1)
            in.bytes = spellings[i];
        t->has_value[i] |= !is_missing;
        is_missing = false;
        int rc = t->plan.statistic[i].aggregate->take(state_of(t, g, i), &in, &t->pool);
        if (rc == -ERANGE)
            return es_tally_fail_at(v->position, "the sum has too many digits", err);
        if (rc < 0)
            return rc == -E2BIG ? refuse_size(t, err) : es_fail(err, rc, "tally");
    }
    return 0;
}

static int count_values(esdb_tally *t, const struct es_tally_values *v, struct esdb_text inputs, struct esdb_text keys,
                        struct esdb_error *err) {
    while (keys.len > 0) {
        uint32_t n = 0;
        int rc = find_group(t, es_tally_next_key(&keys), &n, err);
        if (rc == 0)
            rc = take_inputs(t, &t->group[n], v, inputs, err);
        if (rc < 0)
            return rc;
        t->group[n].count += v->events;
    }
    return 0;
}

int es_tally_add_prepared(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared,
                          struct esdb_error *err) {
    bool needs_jq;
    assert(!es_tally_jq_program(t));
    return es_tally_add_or_defer(t, e, prepared, &needs_jq, err);
}

int esdb_tally_add(esdb_tally *t, const struct esdb_event *e, struct esdb_error *err) {
    return es_tally_add_prepared(t, e, (struct esdb_text){0}, err);
}

/* ---- summaries ---- */

struct es_preparer es_tally_preparer(const esdb_tally *t) {
    return es_tally_ahead(&t->plan);
}

bool es_tally_has_statistics(const esdb_tally *t) {
    return t->plan.statistics > 0;
}

/* Order matters to statistics, and to the first event of a group. */
static bool only_raises_counts(const esdb_tally *t, struct esdb_text summary) {
    while (summary.len > 0) {
        struct esdb_text inputs, keys;
        es_tally_next_values(&summary, &inputs, &keys);
        if (inputs.len > 0)
            return false;
        for (uint32_t n; keys.len > 0;)
            if (!has_group(t, es_tally_next_key(&keys), &n))
                return false;
    }
    return true;
}

bool es_tally_accepts_summary(const esdb_tally *t, struct esdb_text summary, bool is_next) {
    return t->count > 0 && t->deferred.len == 0 && (is_next || only_raises_counts(t, summary));
}

int es_tally_add_summary(esdb_tally *t, struct esdb_text summary, struct esdb_error *err) {
    int rc = 0;
    while (rc == 0 && summary.len > 0) {
        struct esdb_text inputs, keys;
        const struct es_tally_values v = es_tally_next_values(&summary, &inputs, &keys);
        rc = count_values(t, &v, inputs, keys, err);
    }
    return rc;
}

/* ---- results ---- */

const char *es_tally_column(const esdb_tally *t, size_t i) {
    if (i <= t->plan.parts)
        return i < t->plan.parts ? t->plan.part[i].name : "count";
    i -= t->plan.parts + 1;
    return i < t->plan.statistics ? t->plan.statistic[i].name : NULL;
}

struct esdb_text es_tally_result(const esdb_tally *t, size_t i) {
    return i < t->plan.statistics ? t->result[i] : (struct esdb_text){NULL, 0};
}

bool es_tally_result_may_be_long(const esdb_tally *t, size_t i) {
    return t->plan.statistic[i].aggregate == es_aggregate_find("last");
}

static bool is_null_part(const unsigned char *key, size_t i) {
    char kind;
    for (; i > 0; i--)
        es_tally_next_part(&key, &kind);
    const struct esdb_text part = es_tally_next_part(&key, &kind);
    return kind == 'j' && fmt_text_is(part, "null");
}

bool es_tally_key_is_absent(const esdb_tally *t, size_t i) {
    for (size_t n = 0; n < t->count; n++)
        if (!is_null_part(t->keys.at + t->group[n].at, i))
            return false;
    return t->count > 0 && t->plan.part[i].kind == ES_PART_PATH;
}

static double number(struct esdb_text json, char kind) {
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)(json.len < sizeof text ? json.len : sizeof text - 1), json.at);
    return kind == 'j' ? es_strtod(text, NULL) : 0;
}

/* Sorts numbers by value, and before strings, which sort bytewise. */
static int order(const void *a, const void *b, void *context) {
    const esdb_tally *t = context;
    const unsigned char *x = t->keys.at + ((const struct group *)a)->at,
                        *y = t->keys.at + ((const struct group *)b)->at;
    for (size_t i = 0; i < t->plan.parts; i++) {
        char x_kind, y_kind;
        struct esdb_text p = es_tally_next_part(&x, &x_kind), q = es_tally_next_part(&y, &y_kind);
        if (x_kind != y_kind)
            return x_kind < y_kind ? -1 : 1;
        double m = number(p, x_kind), n = number(q, y_kind);
        if (m != n)
            return m < n ? -1 : 1;
        int bytes = fmt_text_compare(p, q);
        if (bytes != 0)
            return bytes;
    }
    return 0;
}

/* Sums that agree in 37 digits are equal here. */
static struct es_decimal size_of(const esdb_tally *t, const struct group *g) {
    if (t->ranking == t->plan.statistics)
        return (struct es_decimal){g->count, 0};
    const struct es_long_sum *sum = &state_of(t, g, t->ranking)->sum;
    return sum->limbs ? es_long_sum_divide(sum, 1, ES_DECIMAL_DIGITS - 1) : sum->value;
}

static int largest_first(const void *a, const void *b, void *context) {
    struct es_decimal x = size_of(context, a), y = size_of(context, b);
    int by_size = es_decimal_compare(&y, &x);
    return by_size != 0 ? by_size : order(a, b, context);
}

/* The result of the ranking statistic for one group. It is computed only once, because a percentile takes long. */
struct score {
    struct es_decimal number;
    size_t at, len; /* of its text in `results` */
    enum es_kind kind;
};

struct scores {
    esdb_tally *tally;
    struct score *of_group; /* by its number */
};

static struct esdb_text text_of(const esdb_tally *t, const struct score *s) {
    return (struct esdb_text){t->results.chars + s->at, s->len};
}

static bool find_score(esdb_tally *t, const struct group *g, struct score *out) {
    const struct es_tally_statistic *s = &t->plan.statistic[t->ranking];
    struct es_value v = {.kind = ES_STRING};
    out->at = t->results.len;
    int kind = s->aggregate->print(state_of(t, g, t->ranking), s->rank, &t->pool, &t->results);
    out->len = t->results.len - out->at;
    if (kind == 'j')
        es_value_of_json(text_of(t, out), &v);
    out->kind = v.kind;
    if (v.kind == ES_NUMBER && !es_decimal_parse(text_of(t, out), &out->number))
        out->kind = ES_STRING; /* only --last takes so many digits */
    return kind >= 0;
}

static int highest_score_first(const void *a, const void *b, void *context) {
    const struct scores *s = context;
    const struct score *x = &s->of_group[((const struct group *)a)->number],
                       *y = &s->of_group[((const struct group *)b)->number];
    if (x->kind != y->kind)
        return x->kind > y->kind ? -1 : 1;
    int by_score = x->kind == ES_NUMBER ? es_decimal_compare(&y->number, &x->number)
                                        : fmt_text_compare(text_of(s->tally, y), text_of(s->tally, x));
    return by_score != 0 ? by_score : order(a, b, s->tally);
}

static void check_neighbours(esdb_tally *t, const struct score *higher, const struct score *lower) {
    if (higher->kind != ES_STRING)
        return;
    if (lower->kind == ES_NUMBER)
        es_tally_note_mixture(&t->pool.doubts, "top-by", text_of(t, higher));
    else if (lower->kind == ES_STRING && !fmt_text_equal(text_of(t, higher), text_of(t, lower)))
        es_tally_note_texts(&t->pool.doubts, "top-by", text_of(t, higher), text_of(t, lower));
}

static bool sort_by_scores(esdb_tally *t) {
    struct scores s = {t, es_calloc(t->count, sizeof *s.of_group)};
    bool has_memory = s.of_group && es_buffer_reserve(&t->results, 1) == 0;
    for (size_t i = 0; has_memory && i < t->count; i++)
        has_memory = find_score(t, &t->group[i], &s.of_group[t->group[i].number]);
    has_memory = has_memory && es_sort(t->group, t->count, sizeof *t->group, highest_score_first, &s);
    for (size_t i = 1; has_memory && i < t->count; i++)
        check_neighbours(t, &s.of_group[t->group[i - 1].number], &s.of_group[t->group[i].number]);
    free(s.of_group);
    return has_memory;
}

/* Returns false if memory is short. */
static bool sort_groups(esdb_tally *t) {
    es_hash_index_clear(&t->by_key); /* sorting invalidates it */
    if (t->ranking < t->plan.statistics && t->plan.statistic[t->ranking].aggregate != es_aggregate_find("sum"))
        return sort_by_scores(t);
    return es_sort(t->group, t->count, sizeof *t->group, t->is_ranked ? largest_first : order, t);
}

/* Sorts the groups and gives the warnings, before the first result. */
static int finish(esdb_tally *t, struct esdb_error *err) {
    uint32_t n;
    if (t->cache.mixed_types.is_found)
        es_mixed_types_warn(&t->cache.mixed_types);
    if (t->count == 0)
        return t->plan.parts == 0 ? find_group(t, (struct es_tally_key){FMT_TEXT(""), 0}, &n, err) : 0;
    if (t->count > 1 && !sort_groups(t))
        return es_fail(err, -ENOMEM, "sorting the groups");
    es_tally_warn_of_doubts(&t->pool.doubts);
    for (size_t i = 0; i < t->plan.statistics; i++)
        if (!t->has_value[i] && !(t->plan.statistic[i].is_expression && es_selects_events(t->plan.statistic[i].text)))
            es_warn_of_no_values(t->plan.statistic[i].aggregate->name, t->plan.statistic[i].text);
    return 0;
}

/* Replaces the microseconds from `begin` on by the local time, and returns the new kind. Null stays. */
static int print_as_time(struct es_buffer *b, size_t begin) {
    char text[ES_RFC3339_ROOM];
    uint64_t epoch_us;
    if (!es_digits_parse((struct esdb_text){b->chars + begin, b->len - begin}, &epoch_us))
        return 'j';
    size_t len = es_rfc3339_local(epoch_us, ES_TO_MICROSECONDS, text);
    if (len == 0)
        return 'j';
    b->len = begin;
    return es_buffer_add(b, text, len) < 0 ? -ENOMEM : 's';
}

static void put_column(struct es_buffer *line, const char *name, int kind, struct esdb_text value) {
    if (kind == 's')
        es_put_text(line, name, value);
    else
        es_put_json(line, name, value);
}

static int put_statistics(esdb_tally *t, const struct group *g) {
    es_buffer_clear(&t->results);
    if (es_buffer_reserve(&t->results, 1) < 0) /* so that an empty text is not absent */
        return -ENOMEM;
    for (size_t i = 0; i < t->plan.statistics; i++) {
        const struct es_tally_statistic *s = &t->plan.statistic[i];
        size_t begin = t->results.len;
        int kind = s->aggregate->print(state_of(t, g, i), s->rank, &t->pool, &t->results);
        if (kind >= 0 && s->is_time)
            kind = print_as_time(&t->results, begin);
        if (kind < 0)
            return kind;
        t->result[i].len = t->results.len - begin;
        put_column(&t->line, s->name, kind, (struct esdb_text){t->results.chars + begin, t->result[i].len});
    }
    for (size_t i = 0, begin = 0; i < t->plan.statistics; begin += t->result[i++].len)
        t->result[i].at = t->results.chars + begin; /* only now, as the buffer may have moved */
    return 0;
}

static int put_line(esdb_tally *t, const struct group *g) {
    const unsigned char *at = t->keys.at + g->at;
    char kind;
    es_buffer_clear(&t->line);
    es_put_object(&t->line, NULL);
    for (size_t i = 0; i < t->plan.parts; i++) {
        t->names[i] = fmt_text(t->plan.part[i].name);
        t->values[i] = es_tally_next_part(&at, &kind);
        put_column(&t->line, t->plan.part[i].name, kind, t->values[i]);
    }
    es_put_number(&t->line, "count", g->count);
    if (put_statistics(t, g) < 0)
        return -ENOMEM;
    es_buffer_add_string(&t->line, "}\n");
    return es_buffer_check(&t->line);
}

int esdb_tally_next(esdb_tally *t, struct esdb_tally_group *out, struct esdb_error *err) {
    int rc = t->is_finished ? 0 : finish(t, err);
    if (rc < 0)
        return rc;
    t->is_finished = true;
    if (t->next == t->count || (t->top > 0 && t->next == t->top))
        return ESDB_END;
    const struct group *g = &t->group[t->next];
    if (put_line(t, g) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->next++;
    *out = (struct esdb_tally_group){.names = t->names,
                                     .values = t->values,
                                     .parts = t->plan.parts,
                                     .count = g->count,
                                     .sum = es_tally_result(t, t->first_sum),
                                     .json = es_buffer_text(&t->line)};
    return 0;
}

/* ---- counting with jq expressions ---- */

/* An event waits behind those that need jq, because the order decides where a sum overflows. */
int es_tally_add_or_defer(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, bool *needs_jq,
                          struct esdb_error *err) {
    if (t->count == 0 && t->deferred.len == 0)
        es_tally_note_first_time(&t->pool.doubts, &t->plan, e);
    if (prepared.len == 0) {
        es_buffer_clear(&t->current);
        int rc = es_tally_evaluate(&t->plan, &t->cache, e, &t->current, err);
        if (rc < 0)
            return rc;
        prepared = es_buffer_text(&t->current);
    }
    struct esdb_text inputs, keys, rest = prepared;
    struct es_tally_values v = es_tally_next_values(&rest, &inputs, &keys);
    *needs_jq = v.needs_jq;
    if (!v.needs_jq && t->deferred.len == 0)
        return count_values(t, &v, inputs, keys, err);
    return es_buffer_add_text(&t->deferred, prepared) < 0 ? es_fail(err, -ENOMEM, "tally") : 0;
}

bool es_tally_has_deferred_enough(const esdb_tally *t) {
    return t->deferred.len >= DEFERRED_BYTES;
}

/* Takes the next line if it is the result for this position. An event on which jq has failed has none. */
static bool take_result(struct esdb_text *lines, uint64_t position, struct esdb_text *out) {
    char digits[ES_NUMBER_ROOM];
    struct esdb_text rest = *lines, number = {digits, (size_t)(es_number_print(digits, position) - digits)};
    const char *end = lines->len > 0 ? memchr(lines->at, '\n', lines->len) : NULL;
    if (!end || !fmt_text_skip(&rest, "[") || rest.len <= number.len || memcmp(rest.at, number.at, number.len) != 0 ||
        rest.at[number.len] != ',')
        return false;
    *out = (struct esdb_text){lines->at, (size_t)(end - lines->at)};
    *lines = (struct esdb_text){end + 1, lines->len - out->len - 1};
    return true;
}

static int count_result(esdb_tally *t, const struct es_tally_values *v, struct esdb_text inputs, struct esdb_text keys,
                        struct esdb_text line, struct esdb_error *err) {
    struct esdb_text key = es_tally_next_key(&keys).bytes, elements = {0}, element;
    struct fmt_json_walk w;
    es_buffer_clear(&t->inputs);
    if (es_buffer_add_text(&t->inputs, inputs) < 0)
        return es_fail(err, -ENOMEM, "tally");
    int rc = es_tally_read_result(&t->plan, v, line, &t->inputs, &elements, err);
    if (rc < 0)
        return rc;
    for (fmt_json_walk_init(&w, elements); rc == 0 && fmt_json_element(&w, &element);) {
        if (t->plan.key_expressions != 1 && *element.at != '{')
            return es_tally_fail_at(v->position, ES_TALLY_UNMATCHED, err);
        es_buffer_clear(&t->current);
        if (es_tally_complete_key(&t->plan, key, element, &t->current) < 0)
            return es_fail(err, -ENOMEM, "tally");
        rc = count_values(t, v, es_buffer_text(&t->inputs), es_buffer_text(&t->current), err);
    }
    return rc;
}

int es_tally_add_deferred(esdb_tally *t, struct esdb_text lines, struct esdb_error *err) {
    int rc = 0;
    for (struct esdb_text rest = es_buffer_text(&t->deferred); rc == 0 && rest.len > 0;) {
        struct esdb_text inputs, keys, line;
        struct es_tally_values v = es_tally_next_values(&rest, &inputs, &keys);
        if (!v.needs_jq)
            rc = count_values(t, &v, inputs, keys, err);
        else if (take_result(&lines, v.position, &line))
            rc = count_result(t, &v, inputs, keys, line, err);
    }
    es_buffer_clear(&t->deferred);
    return rc;
}
