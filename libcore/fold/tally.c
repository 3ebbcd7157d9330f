/* tally.c: counts events by key (esdb_tally), in one pass, with a hash table of the groups. tally_values.c finds the keys. */
#include "libcore/fold/tally.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/fold/fold.h"
#include "libcore/fold/tally_values.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/memory_budget.h"

#define SIZE_MAX_BYTES (256u << 20) /* memory for groups: about 3 million */
#define DEFERRED_BYTES (384u << 10) /* some thousand events, so that waiting for jq costs little */

/* Events with the same key. */
struct group {
    uint64_t count;
    size_t at; /* of its key in `keys` */
    uint32_t len;
    struct es_decimal sum;
};

struct esdb_tally {
    struct es_tally_plan plan;
    struct es_tally_cache cache;
    char sum_digits[ES_DECIMAL_ROOM]; /* of the last result */
    uint64_t top;                     /* 0: all groups */
    struct es_buffer current;         /* the values or the key of one event */
    struct es_buffer deferred;        /* the values of events, from the first that needs jq */
    struct es_buffer keys, line;
    struct es_buffer groups;
    struct group *group; /* the contents of that */
    size_t count, next;
    struct es_hash_index by_key;
    struct esdb_text names[ES_TALLY_PARTS_MAX], values[ES_TALLY_PARTS_MAX];
};

/* ---- opening ---- */

static int open_tally(struct esdb_text keys, struct esdb_text sum, bool allows_jq, esdb_tally **out,
                      struct esdb_error *err) {
    esdb_tally *t = calloc(1, sizeof *t);
    if (!t)
        return es_fail(err, -ENOMEM, "tally");
    int rc = es_tally_plan_init(&t->plan, keys, sum, allows_jq, err);
    if (rc < 0) {
        esdb_tally_close(t);
        return rc;
    }
    *out = t;
    return 0;
}

int esdb_tally_open(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err) {
    return open_tally(keys, sum, false, out, err);
}

int es_tally_open_with_jq(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err) {
    return open_tally(keys, sum, true, out, err);
}

struct esdb_text es_tally_key_text(const esdb_tally *t, size_t i) {
    return i < t->plan.parts ? t->plan.part[i].text : (struct esdb_text){NULL, 0};
}

const char *es_tally_jq_program(const esdb_tally *t) {
    return t->plan.jq_program.len > 0 ? t->plan.jq_program.chars : NULL;
}

void esdb_tally_close(esdb_tally *t) {
    if (!t)
        return;
    es_tally_plan_release(&t->plan);
    es_buffer_release(&t->deferred);
    es_buffer_release(&t->current);
    es_buffer_release(&t->keys);
    es_buffer_release(&t->line);
    es_buffer_release(&t->groups);
    es_hash_index_release(&t->by_key);
    free(t);
}

bool es_tally_has_period(const esdb_tally *t) {
    for (size_t i = 0; i < t->plan.parts; i++)
        if (t->plan.part[i].kind == ES_PART_TIME)
            return true;
    return false;
}

void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time) {
    t->plan.log_time = log_time;
}

void es_tally_keep_top(esdb_tally *t, uint64_t count) {
    t->top = count;
}

/* ---- counting ---- */

static bool has_group(const esdb_tally *t, struct es_tally_key key, uint32_t *n) {
    for (uint32_t at = key.hash; es_hash_index_next(&t->by_key, key.hash, &at, n);)
        if (fmt_text_equal((struct esdb_text){t->keys.chars + t->group[*n].at, t->group[*n].len}, key.bytes))
            return true;
    return false;
}

/* Finds or adds the group of a key. */
static int find_group(esdb_tally *t, struct es_tally_key key, uint32_t *n, struct esdb_error *err) {
    if (has_group(t, key, n))
        return 0;
    if (t->keys.len + key.bytes.len + (t->count + 1) * sizeof(struct group) > SIZE_MAX_BYTES)
        return es_fail(err, ESDB_EUSAGE, "too many different keys: %zu take %u MiB; use a coarser key or fewer events",
                       t->count, SIZE_MAX_BYTES >> 20);
    struct group g = {.at = t->keys.len, .len = (uint32_t)key.bytes.len};
    if (es_hash_index_reserve(&t->by_key) < 0 || es_buffer_add(&t->keys, key.bytes.at, key.bytes.len) < 0 ||
        es_buffer_add(&t->groups, &g, sizeof g) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->group = (struct group *)(void *)t->groups.at;
    *n = (uint32_t)t->count++;
    es_hash_index_add(&t->by_key, key.hash, *n);
    return 0;
}

int esdb_tally_add(esdb_tally *t, const struct esdb_event *e, struct esdb_error *err) {
    es_buffer_clear(&t->current);
    int rc = es_tally_put_key(&t->plan, &t->cache, e, &t->current);
    if (rc < 0)
        return es_fail(err, rc, "tally");
    struct esdb_text keys = es_buffer_text(&t->current);
    uint32_t n = 0;
    rc = find_group(t, es_tally_next_key(&keys), &n, err);
    if (rc < 0)
        return rc;
    struct group *g = &t->group[n];
    g->count++;
    return es_tally_sum_path(&t->plan, e, &g->sum, err);
}

static void prepare(const void *plan, void *cache, const struct esdb_event *e, struct es_buffer *out) {
    es_tally_evaluate((struct es_tally_plan *)plan, cache, e, out, NULL); /* a failure recurs in the reader's thread */
}

struct es_preparer es_tally_preparer(const esdb_tally *t) {
    return (struct es_preparer){prepare, &t->plan, sizeof t->cache};
}

bool es_tally_add_prepared(esdb_tally *t, struct esdb_text prepared) {
    struct esdb_text keys;
    uint32_t n;
    assert(!es_tally_jq_program(t));
    if (prepared.len == 0)
        return false;
    struct es_tally_values v = es_tally_next_values(&prepared, &keys);
    if (!has_group(t, es_tally_next_key(&keys), &n) || !es_decimal_add(&t->group[n].sum, &v.summand))
        return false;
    t->group[n].count++;
    return true;
}

/* ---- results ---- */

const char *es_tally_key_name(const esdb_tally *t, size_t i) {
    return i < t->plan.parts ? t->plan.part[i].name : NULL;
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

static int largest_first(const void *a, const void *b, void *context) {
    const esdb_tally *t = context;
    const struct group *x = a, *y = b;
    int by_size =
        t->plan.sum_text.at ? es_decimal_compare(&y->sum, &x->sum) : (y->count > x->count) - (y->count < x->count);
    return by_size != 0 ? by_size : order(a, b, context);
}

static int put_line(esdb_tally *t, const struct group *g, struct esdb_text sum) {
    const unsigned char *at = t->keys.at + g->at;
    char kind;
    es_buffer_clear(&t->line);
    es_put_object(&t->line, NULL);
    for (size_t i = 0; i < t->plan.parts; i++) {
        t->names[i] = fmt_text(t->plan.part[i].name);
        t->values[i] = es_tally_next_part(&at, &kind);
        if (kind == 's')
            es_put_text(&t->line, t->plan.part[i].name, t->values[i]);
        else
            es_put_json(&t->line, t->plan.part[i].name, t->values[i]);
    }
    es_put_number(&t->line, "count", g->count);
    if (t->plan.sum_text.at)
        es_put_json(&t->line, "sum", sum);
    es_buffer_add_string(&t->line, "}\n");
    return es_buffer_check(&t->line);
}

int esdb_tally_next(esdb_tally *t, struct esdb_tally_group *out, struct esdb_error *err) {
    if (t->next == 0 && t->count > 1) {
        if (!es_sort(t->group, t->count, sizeof *t->group, t->top > 0 ? largest_first : order, t))
            return es_fail(err, -ENOMEM, "sorting the groups");
        es_hash_index_clear(&t->by_key); /* sorting has invalidated it */
    }
    if (t->next == t->count || (t->top > 0 && t->next == t->top))
        return ESDB_END;
    const struct group *g = &t->group[t->next];
    struct esdb_text sum = {0};
    if (t->plan.sum_text.at)
        sum = (struct esdb_text){t->sum_digits, es_decimal_print(&g->sum, t->sum_digits)};
    if (put_line(t, g, sum) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->next++;
    *out = (struct esdb_tally_group){.names = t->names,
                                     .values = t->values,
                                     .parts = t->plan.parts,
                                     .count = g->count,
                                     .sum = sum,
                                     .json = es_buffer_text(&t->line)};
    return 0;
}

/* ---- counting with jq expressions ---- */

static int fail_at(const struct es_tally_values *v, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EINVALID, "position %llu: %s", (unsigned long long)v->position, why);
}

static int count_values(esdb_tally *t, const struct es_tally_values *v, struct esdb_text keys, struct esdb_error *err) {
    while (keys.len > 0) {
        uint32_t n = 0;
        int rc = find_group(t, es_tally_next_key(&keys), &n, err);
        if (rc < 0)
            return rc;
        t->group[n].count++;
        if (!es_decimal_add(&t->group[n].sum, &v->summand))
            return fail_at(v, "the sum has too many digits", err);
    }
    return 0;
}

/* An event waits behind those that need jq, because the order decides where a sum overflows. */
int es_tally_add_or_defer(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, bool *needs_jq,
                          struct esdb_error *err) {
    if (prepared.len == 0) {
        es_buffer_clear(&t->current);
        int rc = es_tally_evaluate(&t->plan, &t->cache, e, &t->current, err);
        if (rc < 0)
            return rc;
        prepared = es_buffer_text(&t->current);
    }
    struct esdb_text keys, rest = prepared;
    struct es_tally_values v = es_tally_next_values(&rest, &keys);
    *needs_jq = v.needs_jq;
    if (!v.needs_jq && t->deferred.len == 0)
        return count_values(t, &v, keys, err);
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
    if (!end || !fmt_text_skip(&rest, "{\"position\":") || rest.len <= number.len ||
        memcmp(rest.at, number.at, number.len) != 0 || rest.at[number.len] != ',')
        return false;
    *out = (struct esdb_text){lines->at, (size_t)(end - lines->at)};
    *lines = (struct esdb_text){end + 1, lines->len - out->len - 1};
    return true;
}

static int count_result(esdb_tally *t, struct es_tally_values v, struct esdb_text keys, struct esdb_text line,
                        struct esdb_error *err) {
    struct esdb_text key = es_tally_next_key(&keys).bytes, objects, object;
    const char *wrong = es_tally_read_result(line, &v.summand, &objects);
    struct fmt_json_walk w;
    int rc = 0;
    if (wrong)
        return fail_at(&v, wrong, err);
    for (fmt_json_walk_init(&w, objects); rc == 0 && fmt_json_element(&w, &object);) {
        if (*object.at != '{')
            return fail_at(&v, ES_TALLY_UNMATCHED, err);
        es_buffer_clear(&t->current);
        if (es_tally_complete_key(&t->plan, key, object, &t->current) < 0)
            return es_fail(err, -ENOMEM, "tally");
        rc = count_values(t, &v, es_buffer_text(&t->current), err);
    }
    return rc;
}

int es_tally_add_deferred(esdb_tally *t, struct esdb_text lines, struct esdb_error *err) {
    int rc = 0;
    for (struct esdb_text rest = es_buffer_text(&t->deferred); rc == 0 && rest.len > 0;) {
        struct esdb_text keys, line;
        struct es_tally_values v = es_tally_next_values(&rest, &keys);
        if (!v.needs_jq)
            rc = count_values(t, &v, keys, err);
        else if (take_result(&lines, v.position, &line))
            rc = count_result(t, v, keys, line, err);
    }
    es_buffer_clear(&t->deferred);
    return rc;
}
