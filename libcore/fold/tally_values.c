/* tally_values.c: see tally_values.h. */
#include "libcore/fold/tally_values.h"

#include <assert.h>
#include <time.h>

#include "format/checksum.h"
#include "libcore/filter/jq_transform.h"
#include "libcore/fold/fold.h"
#include "libcore/os/c_locale.h"

#define NATIVE_KEYS_MAX (8u << 10) /* bytes for one event; more are left to jq, which limits time and output */

/* Precedes the bytes of a key. */
struct key_header {
    uint32_t len, hash;
};

/* ---- reading values ---- */

static struct esdb_text take_bytes(struct esdb_text *rest, size_t len) {
    assert(len <= rest->len);
    *rest = (struct esdb_text){rest->at + len, rest->len - len};
    return (struct esdb_text){rest->at - len, len};
}

struct es_tally_values es_tally_next_values(struct esdb_text *rest, struct esdb_text *keys) {
    struct es_tally_values v;
    memcpy(&v, take_bytes(rest, sizeof v).at, sizeof v);
    *keys = take_bytes(rest, v.keys_len);
    return v;
}

struct es_tally_key es_tally_next_key(struct esdb_text *rest) {
    struct key_header h;
    memcpy(&h, take_bytes(rest, sizeof h).at, sizeof h);
    return (struct es_tally_key){take_bytes(rest, h.len), h.hash};
}

struct esdb_text es_tally_next_part(const unsigned char **at, char *kind) {
    uint32_t len;
    memcpy(&len, *at, 4);
    *kind = (char)(*at)[4];
    struct esdb_text text = {(const char *)*at + 5, len};
    *at += 5 + len;
    return text;
}

/* ---- keys ---- */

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
    if (es_buffer_reserve(key, string.len + 5) < 0)
        return -ENOMEM;
    uint32_t size = (uint32_t)fmt_json_decode(string, key->chars + key->len + 5, string.len);
    memcpy(key->at + key->len, &size, 4);
    key->at[key->len + 4] = 's';
    key->len += size + 5;
    return 0;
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

static int put_time(struct es_buffer *key, const struct es_tally_period *p, struct es_time_text *t, uint64_t epoch_us) {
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

/* Leaves room for a header, and returns its offset. A failure shows when the key is ended. */
static size_t begin_key(struct es_buffer *out) {
    size_t begin = out->len;
    es_buffer_add(out, &(struct key_header){0}, sizeof(struct key_header));
    return begin;
}

static int end_key(struct es_buffer *out, size_t begin) {
    if (es_buffer_check(out) < 0)
        return -ENOMEM;
    struct key_header h = {.len = (uint32_t)(out->len - begin - sizeof h)};
    h.hash = (uint32_t)fmt_checksum(out->at + begin + sizeof h, h.len);
    memcpy(out->at + begin, &h, sizeof h);
    return 0;
}

/* `outputs` has the JSON for each part that is an expression; NULL: those parts stay empty. */
static int put_key(const struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                   const struct esdb_text *outputs, struct es_buffer *out) {
    size_t begin = begin_key(out);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        const struct es_tally_part *p = &t->part[i];
        if (p->kind == ES_PART_PATH)
            rc = put_path(out, &p->path, e);
        else if (p->kind == ES_PART_TIME)
            rc = put_time(out, p->period, &cache->times[i], es_log_time_or_epoch(t->log_time, e));
        else if (p->kind == ES_PART_EXPRESSION)
            rc = outputs ? put_json(out, outputs[i]) : put_part(out, 's', NULL, 0);
        else
            rc = put_category(out, e->stream_id);
    }
    return rc == 0 ? end_key(out, begin) : rc;
}

int es_tally_put_key(const struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                     struct es_buffer *out) {
    return put_key(t, cache, e, NULL, out);
}

/* ---- sums ---- */

/* An empty field of a CSV file becomes "", which a sum treats as absent. */
static bool is_empty_string(const struct es_path *p, const struct esdb_event *e) {
    struct es_value value;

    return es_path_find(p, e, &value) && value.kind == ES_STRING && fmt_text_is(value.text, "\"\"");
}

int es_tally_sum_path(const struct es_tally_plan *t, const struct esdb_event *e, struct es_decimal *sum,
                      struct esdb_error *err) {
    struct es_tagged_why why;
    if (t->sum_text.at && es_path_sum(&t->sum, t->sum_text, e, sum, &why) < 0 && !is_empty_string(&t->sum, e))
        return es_fail_stream(err, ESDB_EINVALID, e->stream_id, "version %llu: %s", (unsigned long long)e->version,
                              why.text);
    return 0;
}

/* Adds an output of the expression of --sum. Returns what is wrong with it, or NULL. */
static const char *sum_output(struct esdb_text json, struct es_decimal *sum) {
    struct es_decimal summand;
    if (fmt_text_is(json, "null") || fmt_text_is(json, "\"\""))
        return NULL;
    if (!read_number(json, &summand))
        return "--sum gives no number that can be added; to convert a text, add: | tonumber?";
    return es_decimal_add(sum, &summand) ? NULL : "the sum has too many digits";
}

/* ---- native expressions ----
 *
 * Each is a program of its own. A function that returns false leaves the whole event to jq, so that failures are found and
 * worded in one place. */

struct evaluation {
    struct es_tally_plan *plan;
    struct es_tally_cache *cache;
    const struct esdb_event *event;
    struct es_buffer *out;
    size_t keys_at, key_count;                   /* in `out` */
    struct esdb_text lines[ES_TALLY_PARTS_MAX];  /* all outputs of each expression */
    struct esdb_text chosen[ES_TALLY_PARTS_MAX]; /* one of them */
};

static struct esdb_text take_line(struct esdb_text *lines) {
    const char *end = memchr(lines->at, '\n', lines->len);
    assert(end);
    struct esdb_text line = take_bytes(lines, (size_t)(end - lines->at) + 1);
    return (struct esdb_text){line.at, line.len - 1};
}

/* Puts a key for each combination of the outputs from part i on. */
static bool put_combinations(struct evaluation *v, size_t i) {
    const struct es_tally_plan *t = v->plan;
    while (i < t->parts && t->part[i].kind != ES_PART_EXPRESSION)
        i++;
    if (i == t->parts) {
        v->key_count++;
        return v->out->len - v->keys_at <= NATIVE_KEYS_MAX && put_key(t, v->cache, v->event, v->chosen, v->out) == 0;
    }
    for (struct esdb_text rest = v->lines[i]; rest.len > 0;) {
        v->chosen[i] = take_line(&rest);
        if (!put_combinations(v, i + 1))
            return false;
    }
    return true;
}

static bool put_native_keys(struct evaluation *v, char *room) {
    struct es_tally_plan *t = v->plan;
    bool has_keys = true;
    size_t used = 0;
    for (size_t i = 0; i < t->parts; i++) {
        if (t->part[i].kind != ES_PART_EXPRESSION)
            continue;
        v->lines[i] = es_jq_print_natively(t->part[i].native, &t->numbers, v->event, room + used, ES_JQ_ROOM - used);
        if (!v->lines[i].at)
            return false;
        used += v->lines[i].len;
        has_keys &= v->lines[i].len > 0;
    }
    return !has_keys || put_combinations(v, 0); /* so every combination puts a key, and their size bounds the work */
}

/* Not inlined, so that a tally without expressions does not pay for the room on the stack. */
__attribute__((noinline)) static bool evaluate_natively(struct evaluation *v, struct es_decimal *summand) {
    struct es_tally_plan *t = v->plan;
    struct es_decimal sum = *summand;
    char room[ES_JQ_ROOM];
    if (!t->is_native || !put_native_keys(v, room))
        return false;
    if (!t->sums_expression)
        return true;
    struct esdb_text lines = es_jq_print_natively(t->native_sum, &t->numbers, v->event, room, sizeof room);
    if (!lines.at)
        return false;
    for (size_t count = 1; lines.len > 0; count++)
        if (sum_output(take_line(&lines), &sum) || (count > 1 && v->key_count > 1))
            return false;
    *summand = sum;
    return true;
}

/* ---- all values of an event ---- */

int es_tally_evaluate(struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                      struct es_buffer *out, struct esdb_error *err) {
    struct es_tally_values values = {.position = e->position};
    size_t begin = out->len;
    int rc = t->sums_expression ? 0 : es_tally_sum_path(t, e, &values.summand, err);
    if (rc < 0)
        return rc;
    rc = es_buffer_add(out, &values, sizeof values);
    if (rc == 0 && t->jq_program.len > 0) {
        struct evaluation v = {.plan = t, .cache = cache, .event = e, .out = out, .keys_at = out->len};
        values.needs_jq = !evaluate_natively(&v, &values.summand);
    }
    if (rc == 0 && (values.needs_jq || t->jq_program.len == 0)) {
        out->len = begin + sizeof values;
        rc = put_key(t, cache, e, NULL, out);
    }
    if (rc < 0) {
        out->len = begin;
        return es_fail(err, rc, "tally");
    }
    values.keys_len = (uint32_t)(out->len - begin - sizeof values);
    memcpy(out->at + begin, &values, sizeof values);
    return 0;
}

/* ---- results of jq ---- */

int es_tally_complete_key(const struct es_tally_plan *t, struct esdb_text key, struct esdb_text object,
                          struct es_buffer *out) {
    const unsigned char *at = (const unsigned char *)key.at;
    size_t begin = begin_key(out);
    struct fmt_json_walk w;
    int rc = 0;
    fmt_json_walk_init(&w, object);
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        char kind;
        struct esdb_text name, value, part = es_tally_next_part(&at, &kind);
        if (t->part[i].kind == ES_PART_EXPRESSION && fmt_json_next_member(&w, &name, &value))
            rc = put_json(out, value);
        else
            rc = put_part(out, kind, part.at, part.len);
    }
    return rc == 0 ? end_key(out, begin) : rc;
}

const char *es_tally_read_result(struct esdb_text line, struct es_decimal *summand, struct esdb_text *objects) {
    struct esdb_text keys = {0}, sum = {0}, name, json;
    struct fmt_json_walk w;
    const char *wrong = NULL;
    for (fmt_json_walk_init(&w, line); fmt_json_next_member(&w, &name, &json);)
        if (fmt_text_is(name, "\"keys\""))
            keys = json;
        else if (fmt_text_is(name, "\"sum\""))
            sum = json;
    if (!keys.at || !sum.at || *keys.at != '[' || *sum.at != '[')
        return ES_TALLY_UNMATCHED;
    if (fmt_json_count(sum) > 1 && fmt_json_count(keys) > 1)
        return "a key and --sum both give several values, which cannot be paired; print each item with --jq, "
               "and add them up in a pipe";
    for (fmt_json_walk_init(&w, sum); !wrong && fmt_json_element(&w, &json);)
        wrong = sum_output(json, summand);
    *objects = keys;
    return wrong;
}
