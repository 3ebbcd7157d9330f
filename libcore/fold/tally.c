/* tally.c: counts events by key (esdb_tally), in one pass, with a hash table of the groups. */
#include "libcore/fold/tally.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/fold/fold.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/memory_budget.h"

#define KEYS_MAX 8u
#define SIZE_MAX_BYTES (256u << 20) /* memory for groups: about 3 million */
#define DEFERRED_BYTES (256u << 10) /* some thousand events, so that waiting for jq costs little */
#define MINUTE_US 60000000u
#define QUARTER_US (15 * MINUTE_US) /* zone offsets change only at multiples of 15 minutes */

/* A key that is a part of the local time. */
struct period {
    const char *name;
    const char *format; /* of strftime */
    uint32_t step_us;   /* the text changes only at multiples of this */
};

/* One part of a key. */
struct part {
    enum { PATH, CATEGORY, TIME, EXPRESSION } kind;
    struct esdb_text text; /* as it was given */
    struct es_path path;
    const struct period *period; /* of TIME */
    char name[128];              /* in the result */
};

/* The text of a TIME part, cached for one step of its period. */
struct time_text {
    uint64_t begin_us;
    char text[24];
    uint32_t len; /* 0: none yet */
};

/* Precedes the key of an event that was prepared. */
struct prepared {
    struct es_decimal summand;
    uint32_t hash;
};

/* Precedes the key of an event that waits for jq. The parts that are expressions are empty. */
struct deferred {
    struct es_decimal summand;
    uint64_t position;
    size_t key_len;
};

/* Events with the same key. */
struct group {
    uint64_t count;
    size_t at; /* of its key in `keys`: for each part a u32 length, 's' (text) or 'j' (JSON), and so many bytes */
    uint32_t len;
    struct es_decimal sum;
};

struct esdb_tally {
    char *program; /* owned; paths lead into it */
    struct part part[KEYS_MAX];
    size_t parts;
    struct es_path sum;
    struct esdb_text sum_text;        /* at == NULL: there is no sum */
    char sum_digits[ES_DECIMAL_ROOM]; /* of the last result */
    struct time_text times[KEYS_MAX];
    struct es_log_time *log_time; /* borrowed; NULL: periods use epoch_us */
    uint64_t top;                 /* 0: all groups */
    struct es_buffer key, keys, line;
    bool allows_jq, sums_expression;
    struct es_buffer jq_program, deferred;
    struct es_buffer groups;
    struct group *group; /* the contents of that */
    size_t count, next;
    struct es_hash_index by_key;
    struct esdb_text names[KEYS_MAX], values[KEYS_MAX];
};

/* ---- opening ---- */

static const struct period *find_period(struct esdb_text word) {
    static const struct period periods[] = {
        {"year", "%Y", QUARTER_US},
        {"month", "%Y-%m", QUARTER_US},
        {"week", "%G-W%V", QUARTER_US}, /* ISO 8601: from Monday, in the year of its Thursday */
        {"day", "%Y-%m-%d", QUARTER_US},
        {"hour", "%Y-%m-%dT%H", QUARTER_US},
        {"minute", "%Y-%m-%dT%H:%M", MINUTE_US},
    };
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++)
        if (fmt_text_is(word, periods[i].name))
            return &periods[i];
    return NULL;
}

/* A mistyped word or path is no expression, so that it gets an error instead of a group of nulls. */
static bool is_expression(struct esdb_text text) {
    struct es_jq_words w = {.rest = text};
    struct es_path path;
    if (text.len == 0 || es_path_parse(text, &path, NULL) == 0 || !es_jq_words_next(&w))
        return false;
    return (w.word.kind != ES_JQ_WORD_NAME && w.word.kind != ES_JQ_WORD_PATH) || es_jq_words_next(&w);
}

/* Names an expression after its place among the keys. Names a path after its last member, or after the whole path if that name is taken. */
static void name_part(esdb_tally *t, struct part *p, struct esdb_text text) {
    struct esdb_text name = text;
    char numbered[sizeof p->name];
    if (p->kind == EXPRESSION) {
        snprintf(numbered, sizeof numbered, "key%zu", t->parts + 1);
        name = fmt_text(numbered);
    }
    if (p->kind == PATH && *text.at == '.') {
        name = (struct esdb_text){text.at + 1, text.len - 1};
        struct esdb_text last = p->path.count > 0 ? p->path.step[p->path.count - 1].name : (struct esdb_text){NULL, 0};
        if (last.at)
            name = last;
    }
    bool taken = fmt_text_is(name, "count") || fmt_text_is(name, "sum");
    for (size_t i = 0; i < t->parts; i++)
        taken |= fmt_text_is(name, t->part[i].name);
    if (taken)
        name = text;
    snprintf(p->name, sizeof p->name, "%.*s", (int)name.len, name.at);
}

static int add_part(esdb_tally *t, struct esdb_text text, struct esdb_error *err) {
    static const char *const fields[][2] = {{"type", ".event_type"}, {"stream", ".stream_id"}};
    struct part p = {.kind = PATH, .text = text, .period = find_period(text)};
    struct esdb_text path = text;
    if (t->parts == KEYS_MAX)
        return es_fail(err, ESDB_EUSAGE, "a key has at most %u parts", KEYS_MAX);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (fmt_text_is(text, fields[i][0]))
            path = fmt_text(fields[i][1]);
    if (p.period)
        p.kind = TIME;
    else if (fmt_text_is(text, "category"))
        p.kind = CATEGORY;
    else if (t->allows_jq && is_expression(text))
        p.kind = EXPRESSION;
    else if (path.len == 0 || *path.at != '.')
        return es_fail(err, ESDB_EUSAGE,
                       "'%.*s' is not a valid key; use type, stream, category, year, month, week, day, hour, minute, "
                       "or a path like .data.city",
                       (int)text.len, text.at);
    int rc = p.kind == PATH ? es_path_parse(path, &p.path, err) : 0;
    if (rc < 0)
        return rc;
    name_part(t, &p, text);
    t->part[t->parts++] = p;
    return 0;
}

/* Splits the keys at commas outside strings and brackets. */
static int add_parts(esdb_tally *t, struct esdb_text keys, struct esdb_error *err) {
    struct es_jq_words w = {.rest = keys};
    const char *begin = keys.at;
    ptrdiff_t depth = 0;
    while (es_jq_words_next(&w)) {
        depth += es_jq_word_is(w.word, "(") || es_jq_word_is(w.word, "[") || es_jq_word_is(w.word, "{");
        depth -= es_jq_word_is(w.word, ")") || es_jq_word_is(w.word, "]") || es_jq_word_is(w.word, "}");
        if (depth > 0 || !es_jq_word_is(w.word, ","))
            continue;
        int rc = add_part(t, (struct esdb_text){begin, (size_t)(w.word.text.at - begin)}, err);
        if (rc < 0)
            return rc;
        begin = w.word.text.at + 1;
    }
    return add_part(t, (struct esdb_text){begin, (size_t)(keys.at + keys.len - begin)}, err);
}

/* The program outputs one line for an event, with an object for each combination of the values of the keys:
 *     {"position":7,"keys":[{"k0":"a"},{"k0":"b"}],"sum":[12]}
 * Each expression has a line of its own, because it may end in a comment, and because jq's errors quote the line. */
static int write_jq_program(esdb_tally *t) {
    struct es_buffer *b = &t->jq_program;
    size_t count = 0;
    es_buffer_add_string(b, "{position:.position,keys:[{");
    for (size_t i = 0; i < t->parts; i++) {
        const struct part *p = &t->part[i];
        if (p->kind == EXPRESSION)
            es_buffer_printf(b, "%sk%zu:(\n%.*s\n)", count++ > 0 ? "," : "", i, (int)p->text.len, p->text.at);
    }
    es_buffer_add_string(b, "}],sum:[");
    if (t->sums_expression)
        es_buffer_printf(b, "\n%.*s\n", (int)t->sum_text.len, t->sum_text.at);
    es_buffer_add(b, "]}", sizeof "]}");
    if (count == 0 && !t->sums_expression)
        es_buffer_clear(b);
    return es_buffer_check(b);
}

static int open_tally(struct esdb_text keys, struct esdb_text sum, bool allows_jq, esdb_tally **out,
                      struct esdb_error *err) {
    esdb_tally *t = calloc(1, sizeof *t);
    if (!t || !(t->program = es_malloc(keys.len + sum.len + 1))) {
        free(t);
        return es_fail(err, -ENOMEM, "tally");
    }
    memcpy(t->program, keys.at, keys.len);
    if (sum.at)
        t->sum_text = (struct esdb_text){memcpy(t->program + keys.len, sum.at, sum.len), sum.len};
    t->allows_jq = allows_jq;
    t->sums_expression = allows_jq && is_expression(t->sum_text);
    int rc = add_parts(t, (struct esdb_text){t->program, keys.len}, err);
    if (rc == 0 && t->sum_text.at && !t->sums_expression)
        rc = es_path_parse(t->sum_text, &t->sum, err);
    if (rc == 0 && allows_jq && write_jq_program(t) < 0)
        rc = es_fail(err, -ENOMEM, "tally");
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
    return i < t->parts ? t->part[i].text : (struct esdb_text){NULL, 0};
}

const char *es_tally_jq_program(const esdb_tally *t) {
    return t->jq_program.len > 0 ? t->jq_program.chars : NULL;
}

void esdb_tally_close(esdb_tally *t) {
    if (!t)
        return;
    es_buffer_release(&t->jq_program);
    es_buffer_release(&t->deferred);
    es_buffer_release(&t->key);
    es_buffer_release(&t->keys);
    es_buffer_release(&t->line);
    es_buffer_release(&t->groups);
    es_hash_index_release(&t->by_key);
    free(t->program);
    free(t);
}

bool es_tally_has_period(const esdb_tally *t) {
    for (size_t i = 0; i < t->parts; i++)
        if (t->part[i].kind == TIME)
            return true;
    return false;
}

void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time) {
    t->log_time = log_time;
}

void es_tally_keep_top(esdb_tally *t, uint64_t count) {
    t->top = count;
}

/* ---- counting ---- */

static int put_part(struct es_buffer *key, char kind, const char *at, size_t len) {
    uint32_t size = (uint32_t)len;
    if (es_buffer_reserve(key, len + 5) < 0)
        return -ENOMEM;
    memcpy(key->at + key->len, &size, 4);
    key->at[key->len + 4] = (unsigned char)kind;
    if (len > 0)
        memcpy(key->at + key->len + 5, at, len);
    key->len += len + 5;
    return 0;
}

/* Decodes escapes, so that equal strings share a group. */
static int put_escaped(struct es_buffer *key, struct esdb_text string) {
    char *text = es_malloc(string.len);
    if (!text)
        return -ENOMEM;
    int rc = put_part(key, 's', text, fmt_json_decode(string, text, string.len));
    free(text);
    return rc;
}

/* Normalizes a number, so that 1.50 and 1.5 share a group. */
static int put_number(struct es_buffer *key, const struct es_value *v) {
    char room[ES_NUMBER_ROOM], plain[ES_DECIMAL_ROOM];
    struct esdb_text text = es_value_number_text(v, room);
    struct es_decimal d;
    bool is_plain = true;
    for (size_t i = 0; i < text.len; i++)
        is_plain &= fmt_is_digit(text.at[i]);
    if (!is_plain && es_decimal_parse(text, &d))
        text = (struct esdb_text){plain, es_decimal_print(&d, plain)};
    return put_part(key, 'j', text.at, text.len);
}

static int put_path(struct es_buffer *key, const struct es_path *path, const struct esdb_event *e) {
    struct es_value v;
    if (!es_path_find(path, e, &v) || v.kind == ES_NULL)
        return put_part(key, 'j', "null", 4);
    if (v.kind == ES_NUMBER)
        return put_number(key, &v);
    if (v.kind != ES_STRING || !v.text.at)
        return put_part(key, 'j', v.text.at, v.text.len);
    if (!v.stored)
        return put_part(key, 's', v.text.at, v.text.len);
    if (memchr(v.text.at, '\\', v.text.len))
        return put_escaped(key, v.text);
    return put_part(key, 's', v.text.at + 1, v.text.len - 2);
}

static int put_time(struct es_buffer *key, const struct period *p, struct time_text *t, uint64_t epoch_us) {
    if (t->len == 0 || epoch_us - t->begin_us >= p->step_us) {
        time_t seconds = (time_t)(epoch_us / 1000000);
        struct tm tm;
        t->begin_us = epoch_us - epoch_us % p->step_us;
        t->len = localtime_r(&seconds, &tm) ? (uint32_t)es_strftime(t->text, sizeof t->text, p->format, &tm) : 0;
    }
    return put_part(key, 's', t->text, t->len);
}

static int put_category(struct es_buffer *key, struct esdb_text stream) {
    const char *dash = memchr(stream.at, '-', stream.len);
    return put_part(key, 's', stream.at, dash ? (size_t)(dash - stream.at) : stream.len);
}

static int put_key(struct es_buffer *key, const esdb_tally *t, struct time_text *times, const struct esdb_event *e) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        const struct part *p = &t->part[i];
        if (p->kind == PATH)
            rc = put_path(key, &p->path, e);
        else if (p->kind == TIME)
            rc = put_time(key, p->period, &times[i], es_log_time_or_epoch(t->log_time, e));
        else if (p->kind == EXPRESSION)
            rc = put_part(key, 's', NULL, 0);
        else
            rc = put_category(key, e->stream_id);
    }
    return rc;
}

static bool has_group(const esdb_tally *t, struct esdb_text key, uint32_t hash, uint32_t *n) {
    for (uint32_t at = hash; es_hash_index_next(&t->by_key, hash, &at, n);)
        if (fmt_text_equal((struct esdb_text){t->keys.chars + t->group[*n].at, t->group[*n].len}, key))
            return true;
    return false;
}

/* Finds or adds the group of the current key. */
static int find_group(esdb_tally *t, uint32_t *n, struct esdb_error *err) {
    uint32_t hash = (uint32_t)fmt_checksum(t->key.at, t->key.len);
    if (has_group(t, es_buffer_text(&t->key), hash, n))
        return 0;
    if (t->keys.len + t->key.len + (t->count + 1) * sizeof(struct group) > SIZE_MAX_BYTES)
        return es_fail(err, ESDB_EUSAGE, "too many different keys: %zu take %u MiB; use a coarser key or fewer events",
                       t->count, SIZE_MAX_BYTES >> 20);
    struct group g = {.at = t->keys.len, .len = (uint32_t)t->key.len};
    if (es_hash_index_reserve(&t->by_key) < 0 || es_buffer_add(&t->keys, t->key.at, t->key.len) < 0 ||
        es_buffer_add(&t->groups, &g, sizeof g) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->group = (struct group *)(void *)t->groups.at;
    *n = (uint32_t)t->count++;
    es_hash_index_add(&t->by_key, hash, *n);
    return 0;
}

/* An empty field of a CSV file becomes "", which a sum treats as absent. */
static bool is_empty_string(const struct es_path *p, const struct esdb_event *e) {
    struct es_value value;

    return es_path_find(p, e, &value) && value.kind == ES_STRING && fmt_text_is(value.text, "\"\"");
}

static int sum_path(const esdb_tally *t, const struct esdb_event *e, struct es_decimal *sum, struct esdb_error *err) {
    struct es_tagged_why why;
    if (t->sum_text.at && es_path_sum(&t->sum, t->sum_text, e, sum, &why) < 0 && !is_empty_string(&t->sum, e))
        return es_fail_stream(err, ESDB_EINVALID, e->stream_id, "version %llu: %s", (unsigned long long)e->version,
                              why.text);
    return 0;
}

int esdb_tally_add(esdb_tally *t, const struct esdb_event *e, struct esdb_error *err) {
    t->key.len = 0;
    int rc = put_key(&t->key, t, t->times, e);
    if (rc < 0)
        return es_fail(err, rc, "tally");
    uint32_t n = 0;
    rc = find_group(t, &n, err);
    if (rc < 0)
        return rc;
    struct group *g = &t->group[n];
    g->count++;
    return sum_path(t, e, &g->sum, err);
}

static void prepare(const void *context, void *times, const struct esdb_event *e, struct es_buffer *out) {
    const esdb_tally *t = context;
    struct prepared p = {.hash = 0};
    struct es_tagged_why why;
    size_t begin = out->len, key = begin + sizeof p;
    if (t->sum_text.at && es_path_sum(&t->sum, t->sum_text, e, &p.summand, &why) < 0)
        return;
    if (es_buffer_add(out, &p, sizeof p) < 0 || put_key(out, t, times, e) < 0) {
        out->len = begin;
        return;
    }
    p.hash = (uint32_t)fmt_checksum(out->at + key, out->len - key);
    memcpy(out->at + begin + offsetof(struct prepared, hash), &p.hash, sizeof p.hash);
}

struct es_preparer es_tally_preparer(const esdb_tally *t) {
    return (struct es_preparer){prepare, t, sizeof t->times};
}

bool es_tally_add_prepared(esdb_tally *t, struct esdb_text prepared) {
    struct prepared p;
    uint32_t n;
    if (prepared.len == 0)
        return false;
    memcpy(&p, prepared.at, sizeof p);
    if (!has_group(t, (struct esdb_text){prepared.at + sizeof p, prepared.len - sizeof p}, p.hash, &n) ||
        !es_decimal_add(&t->group[n].sum, &p.summand))
        return false;
    t->group[n].count++;
    return true;
}

/* ---- results ---- */

const char *es_tally_key_name(const esdb_tally *t, size_t i) {
    return i < t->parts ? t->part[i].name : NULL;
}

/* The next part at *at. */
static struct esdb_text take_part(const unsigned char **at, char *kind) {
    uint32_t len;
    memcpy(&len, *at, 4);
    *kind = (char)(*at)[4];
    struct esdb_text text = {(const char *)*at + 5, len};
    *at += 5 + len;
    return text;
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
    for (size_t i = 0; i < t->parts; i++) {
        char x_kind, y_kind;
        struct esdb_text p = take_part(&x, &x_kind), q = take_part(&y, &y_kind);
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
    int by_size = t->sum_text.at ? es_decimal_compare(&y->sum, &x->sum) : (y->count > x->count) - (y->count < x->count);
    return by_size != 0 ? by_size : order(a, b, context);
}

static int put_line(esdb_tally *t, const struct group *g, struct esdb_text sum) {
    const unsigned char *at = t->keys.at + g->at;
    char kind;
    es_buffer_clear(&t->line);
    es_put_object(&t->line, NULL);
    for (size_t i = 0; i < t->parts; i++) {
        t->names[i] = fmt_text(t->part[i].name);
        t->values[i] = take_part(&at, &kind);
        if (kind == 's')
            es_put_text(&t->line, t->part[i].name, t->values[i]);
        else
            es_put_json(&t->line, t->part[i].name, t->values[i]);
    }
    es_put_number(&t->line, "count", g->count);
    if (t->sum_text.at)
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
    if (t->sum_text.at)
        sum = (struct esdb_text){t->sum_digits, es_decimal_print(&g->sum, t->sum_digits)};
    if (put_line(t, g, sum) < 0)
        return es_fail(err, -ENOMEM, "tally");
    t->next++;
    *out = (struct esdb_tally_group){.names = t->names,
                                     .values = t->values,
                                     .parts = t->parts,
                                     .count = g->count,
                                     .sum = sum,
                                     .json = es_buffer_text(&t->line)};
    return 0;
}

/* ---- counting with jq expressions ---- */

int es_tally_defer(esdb_tally *t, const struct esdb_event *e, bool *is_full, struct esdb_error *err) {
    struct deferred d = {.position = e->position};
    int rc = t->sums_expression ? 0 : sum_path(t, e, &d.summand, err);
    if (rc < 0)
        return rc;
    t->key.len = 0;
    if (put_key(&t->key, t, t->times, e) < 0 || es_buffer_reserve(&t->deferred, sizeof d + t->key.len) < 0)
        return es_fail(err, -ENOMEM, "tally");
    d.key_len = t->key.len;
    es_buffer_add(&t->deferred, &d, sizeof d);
    es_buffer_add(&t->deferred, t->key.at, t->key.len);
    *is_full = t->deferred.len >= DEFERRED_BYTES;
    return 0;
}

static bool read_number(struct esdb_text json, struct es_decimal *out) {
    return (*json.at == '-' || fmt_is_digit(*json.at)) && es_decimal_parse(json, out);
}

static int put_json(struct es_buffer *key, struct esdb_text json) {
    char plain[ES_DECIMAL_ROOM];
    struct es_decimal d;
    if (*json.at == '"')
        return put_escaped(key, json);
    if (read_number(json, &d))
        json = (struct esdb_text){plain, es_decimal_print(&d, plain)};
    return put_part(key, 'j', json.at, json.len);
}

/* Makes the current key from a deferred one and an object with the values of its expressions. */
static int complete_key(esdb_tally *t, const unsigned char *key, struct esdb_text values) {
    struct fmt_json_walk w;
    int rc = 0;
    fmt_json_walk_init(&w, values);
    t->key.len = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        char kind;
        struct esdb_text name, value, part = take_part(&key, &kind);
        if (t->part[i].kind == EXPRESSION && fmt_json_next_member(&w, &name, &value))
            rc = put_json(&t->key, value);
        else
            rc = put_part(&t->key, kind, part.at, part.len);
    }
    return rc;
}

static int fail_at(const struct deferred *d, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EINVALID, "position %llu: %s", (unsigned long long)d->position, why);
}

static int sum_values(struct deferred *d, struct esdb_text values, struct esdb_error *err) {
    struct fmt_json_walk w;
    struct esdb_text value;
    struct es_decimal summand;
    fmt_json_walk_init(&w, values);
    while (fmt_json_element(&w, &value)) {
        if (fmt_text_is(value, "null") || fmt_text_is(value, "\"\""))
            continue;
        if (!read_number(value, &summand))
            return fail_at(d, "--sum gives no number that can be added; to convert a text, add: | tonumber?", err);
        if (!es_decimal_add(&d->summand, &summand))
            return fail_at(d, "the sum has too many digits", err);
    }
    return 0;
}

static int add_result(esdb_tally *t, struct deferred *d, const unsigned char *key, struct esdb_text line,
                      struct esdb_error *err) {
    struct esdb_text keys = fmt_json_get(line, "keys"), sum = fmt_json_get(line, "sum"), values;
    struct fmt_json_walk w;
    if (!keys.at || !sum.at || *keys.at != '[' || *sum.at != '[')
        return fail_at(d, "the brackets of an expression do not match", err);
    if (fmt_json_count(sum) > 1 && fmt_json_count(keys) > 1)
        return fail_at(d,
                       "a key and --sum both give several values, which cannot be paired; print each item with --jq, "
                       "and add them up in a pipe",
                       err);
    int rc = sum_values(d, sum, err);
    fmt_json_walk_init(&w, keys);
    while (rc == 0 && fmt_json_element(&w, &values)) {
        uint32_t n = 0;
        if (*values.at != '{')
            return fail_at(d, "the brackets of an expression do not match", err);
        if (complete_key(t, key, values) < 0)
            return es_fail(err, -ENOMEM, "tally");
        rc = find_group(t, &n, err);
        if (rc < 0)
            return rc;
        t->group[n].count++;
        if (!es_decimal_add(&t->group[n].sum, &d->summand))
            return fail_at(d, "the sum has too many digits", err);
    }
    return rc;
}

int es_tally_add_deferred(esdb_tally *t, struct esdb_text lines, struct esdb_error *err) {
    struct deferred d;
    int rc = 0;
    for (size_t at = 0; rc == 0 && lines.len > 0 && at < t->deferred.len; at += sizeof d + d.key_len) {
        char start[sizeof "{\"position\":," + ES_NUMBER_ROOM];
        memcpy(&d, t->deferred.at + at, sizeof d);
        size_t len = (size_t)snprintf(start, sizeof start, "{\"position\":%llu,", (unsigned long long)d.position);
        const char *end = memchr(lines.at, '\n', lines.len);
        if (!end || lines.len < len || memcmp(lines.at, start, len) != 0)
            continue;
        struct esdb_text line = {lines.at, (size_t)(end - lines.at)};
        rc = add_result(t, &d, t->deferred.at + at + sizeof d, line, err);
        lines = (struct esdb_text){end + 1, lines.len - line.len - 1};
    }
    es_buffer_clear(&t->deferred);
    return rc;
}
