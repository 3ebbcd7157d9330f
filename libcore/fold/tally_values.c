/* tally_values.c: see tally_values.h. */
#include "libcore/fold/tally_values.h"

#include <assert.h>
#include <time.h>

#include "format/checksum.h"
#include "format/text/base64.h"
#include "libcore/filter/jq_native.h"
#include "libcore/filter/parse.h"
#include "libcore/fold/fold.h"
#include "libcore/fold/fold_path.h"
#include "libcore/fold/not_a_number.h"
#include "libcore/os/c_locale.h"

#define NATIVE_KEYS_MAX (8u << 10) /* bytes for one event; more are left to jq, which limits time and output */

/* ---- reading values ---- */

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

/* Completes a part whose text has been written into the buffer's room. */
static int end_text(struct es_buffer *key, size_t len) {
    uint32_t size = (uint32_t)len;
    memcpy(key->at + key->len, &size, 4);
    key->at[key->len + 4] = 's';
    key->len += len + 5;
    return 0;
}

/* Decodes escapes, so that equal strings share a group. */
static int put_escaped(struct es_buffer *key, struct esdb_text string) {
    if (es_buffer_reserve(key, string.len + 5) < 0)
        return -ENOMEM;
    return end_text(key, fmt_json_decode(string, key->chars + key->len + 5, string.len));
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

static int put_base64(struct es_buffer *key, struct esdb_text bytes) {
    if (es_buffer_reserve(key, fmt_base64_encoded_size(bytes.len) + 5) < 0)
        return -ENOMEM;
    return end_text(key, fmt_base64_encode(bytes.at, bytes.len, key->chars + key->len + 5));
}

/* Puts what a path has found. */
static int put_value(struct es_buffer *key, const struct es_value *v, const struct esdb_event *e) {
    if (v->kind == ES_NUMBER)
        return put_number(key, v);
    if (v->kind != ES_STRING)
        return put_part(key, 'j', v->text.at, v->text.len);
    if (!v->text.at)
        return put_base64(key, e->data);
    if (!v->stored)
        return put_part(key, 's', v->text.at, v->text.len);
    if (memchr(v->text.at, '\\', v->text.len))
        return put_escaped(key, v->text);
    return put_part(key, 's', v->text.at + 1, v->text.len - 2);
}

static int put_path(struct es_buffer *key, const struct es_path *path, const struct esdb_event *e) {
    struct es_value v;
    if (!es_path_find(path, e, &v) || v.kind == ES_NULL)
        return put_part(key, 'j', "null", 4);
    return put_value(key, &v, e);
}

/* Spares most events the search for the field. The parser writes no blanks between its fields. */
static bool may_have_final_zero(struct esdb_text data) {
    const char *end = data.at + data.len, *at = memchr(data.at, '.', data.len);
    if (!at || end[-2] == '0')
        return at != NULL;
    while ((at = memchr(at, ',', (size_t)(end - at))) && at[-1] != '0')
        at++;
    return at != NULL;
}

/* Returns the text of a field that --parse has read as a number like 1.10 or 2.0. It may be a version, so it is not counted as
 * 1.1 or 2. Absent for any other value; a number with an exponent is a measurement. */
static struct esdb_text spelling_of(const struct es_path *field, const struct esdb_event *e) {
    struct es_value v;
    if (!es_event_is_parsed(e) || !may_have_final_zero(e->data) || !es_path_find(field, e, &v) || v.kind != ES_NUMBER)
        return (struct esdb_text){0};
    const bool has_exponent = memchr(v.text.at, 'e', v.text.len) || memchr(v.text.at, 'E', v.text.len);
    const bool has_final_zero = memchr(v.text.at, '.', v.text.len) && v.text.at[v.text.len - 1] == '0';
    return has_final_zero && !has_exponent ? v.text : (struct esdb_text){0};
}

/* `output` is what an expression has made of that field: a number, or with tostring a string. */
static int put_spelling(struct es_buffer *key, struct esdb_text spelling, struct esdb_text output) {
    return put_part(key, *output.at == '"' ? 's' : 'j', spelling.at, spelling.len);
}

static size_t print_period(const struct es_tally_period *p, time_t seconds, char *out, size_t room) {
    struct tm tm;
    if (!localtime_r(&seconds, &tm))
        return 0;
    if (p->length_s > 0) {
        int of_day = tm.tm_hour * 3600 + tm.tm_min * 60 + tm.tm_sec;
        of_day -= of_day % (int)p->length_s;
        tm.tm_hour = of_day / 3600;
        tm.tm_min = of_day / 60 % 60;
        tm.tm_sec = of_day % 60;
    }
    return es_strftime(out, room, p->format, &tm);
}

bool es_tally_is_same_period(const struct es_tally_period *p, uint64_t one_us, uint64_t other_us) {
    struct es_time_text one = {0}, other = {0};
    print_period(p, (time_t)(one_us / 1000000), one.text, sizeof one.text);
    print_period(p, (time_t)(other_us / 1000000), other.text, sizeof other.text);
    return strcmp(one.text, other.text) == 0;
}

static int put_time(struct es_buffer *key, const struct es_tally_period *p, struct es_time_text *t, uint64_t epoch_us) {
    if (t->len == 0 || epoch_us - t->begin_us >= p->step_us) {
        t->begin_us = epoch_us - epoch_us % p->step_us;
        t->len = (uint32_t)print_period(p, (time_t)(epoch_us / 1000000), t->text, sizeof t->text);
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
    es_buffer_add(out, &(struct es_tally_key_header){0}, sizeof(struct es_tally_key_header));
    return begin;
}

static int end_key(struct es_buffer *out, size_t begin) {
    if (es_buffer_check(out) < 0)
        return -ENOMEM;
    struct es_tally_key_header h = {.len = (uint32_t)(out->len - begin - sizeof h)};
    h.hash = (uint32_t)fmt_checksum(out->at + begin + sizeof h, h.len);
    memcpy(out->at + begin, &h, sizeof h);
    return 0;
}

/* `outputs` has the JSON for each part that is an expression; NULL: those parts have only a spelling, or stay empty. */
static int put_key(const struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                   const struct esdb_text *outputs, struct es_buffer *out) {
    size_t begin = begin_key(out);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        const struct es_tally_part *p = &t->part[i];
        const struct esdb_text spelling = p->shows_field ? spelling_of(&p->path, e) : (struct esdb_text){0};
        if (spelling.at)
            rc = put_spelling(out, spelling, outputs && p->kind == ES_PART_EXPRESSION ? outputs[i] : spelling);
        else if (p->kind == ES_PART_PATH)
            rc = put_path(out, &p->path, e);
        else if (p->kind == ES_PART_TIME)
            rc = put_time(out, &p->period, &cache->times[i], es_log_time_or_epoch(t->log_time, e));
        else if (p->kind == ES_PART_EXPRESSION)
            rc = outputs ? put_json(out, outputs[i]) : put_part(out, 's', NULL, 0);
        else
            rc = put_category(out, e->stream_id);
    }
    return rc == 0 ? end_key(out, begin) : rc;
}

/* ---- inputs of statistics ---- */

/* An empty field of a CSV file becomes "", which must not count as a wrong number, nor as the largest value. */
static bool is_ignored(enum es_takes takes, const struct es_value *v, bool is_parsed) {
    if (takes == ES_TAKES_ALL || v->kind != ES_STRING)
        return v->kind == ES_NULL;
    return (v->text.at && v->text.len == (v->stored ? 2u : 0u)) || (is_parsed && es_is_lone_dash(v));
}

static int begin_input(struct es_buffer *out, size_t statistic) {
    return es_buffer_add(out, &(unsigned char){(unsigned char)statistic}, 1);
}

static bool is_taken_as_text(enum es_takes takes, const struct es_value *v) {
    return takes == ES_TAKES_ALL || (takes == ES_TAKES_STRINGS && v->kind == ES_STRING);
}

/* Puts a value for statistic i. `e` is the event in which its path has found that, or NULL for the output of an expression.
 * ESDB_EINVALID: the statistic takes no such value. -ERANGE: it has too many digits. -ENOMEM. */
static int put_input(const struct es_tally_plan *t, size_t i, const struct es_value *v, const struct esdb_event *e,
                     bool is_parsed, struct es_buffer *out) {
    enum es_takes takes = t->statistic[i].aggregate->takes;
    char room[ES_NUMBER_ROOM], packed[ES_TALLY_PACKED_ROOM];
    struct es_decimal d = {v->kind == ES_TRUE, 0};
    if (is_ignored(takes, v, is_parsed))
        return 0;
    if (begin_input(out, i) < 0)
        return -ENOMEM;
    if (is_taken_as_text(takes, v))
        return e ? put_value(out, v, e) : put_json(out, v->text);
    if (v->kind != ES_NUMBER && !(takes == ES_TAKES_CONDITIONS && (v->kind == ES_TRUE || v->kind == ES_FALSE)))
        return ESDB_EINVALID;
    if (v->kind == ES_NUMBER && !es_decimal_parse(es_value_number_text(v, room), &d))
        return -ERANGE;
    return put_part(out, 'n', packed, es_tally_pack(&d, packed));
}

static int put_output(const struct es_tally_plan *t, size_t i, struct esdb_text json, bool is_parsed,
                      struct es_buffer *out) {
    struct es_value v;
    es_value_of_json(json, &v);
    v.text = json;
    return put_input(t, i, &v, NULL, is_parsed, out);
}

static int refuse_value(const struct es_tally_statistic *s, const struct esdb_event *e, const struct es_value *v,
                        int why, struct esdb_error *err) {
    char room[ES_NOT_A_NUMBER_ROOM];
    return es_fail_stream(err, ESDB_EINVALID, e->stream_id, "version %llu: %.*s %s%s", (unsigned long long)e->version,
                          s->text.len > 100 ? 100 : (int)s->text.len, s->text.at,
                          why == -ERANGE ? "has more than 38 digits" : "is not a number: ",
                          why == -ERANGE ? "" : es_explain_not_a_number(v, &s->path, room));
}

/* Completes the input that put_input() has begun and refused. */
static int put_refusal(const struct es_tally_statistic *s, const struct esdb_event *e, const struct es_value *v,
                       int why, struct es_buffer *out) {
    struct esdb_error refusal = {0};
    refuse_value(s, e, v, why, &refusal);
    return put_part(out, ES_INPUT_REFUSAL, refusal.text, strlen(refusal.text));
}

static int put_path_input(const struct es_tally_plan *t, size_t i, const struct esdb_event *e, struct es_buffer *out,
                          struct esdb_error *err) {
    const struct es_tally_statistic *s = &t->statistic[i];
    struct es_value v;
    if (s->is_time)
        v = (struct es_value){.kind = ES_NUMBER, .integer = (int64_t)es_log_time_or_epoch(t->log_time, e)};
    else if (!es_path_find(&s->path, e, &v))
        return 0;
    if (s->aggregate->takes != ES_TAKES_ALL)
        es_unwrap_summand(&v);
    int rc = put_input(t, i, &v, e, es_event_is_parsed(e), out);
    if (rc < 0 && rc != -ENOMEM && t->jq_program.len > 0) /* an expression may yet leave the event out */
        rc = put_refusal(s, e, &v, rc, out);
    if (rc == 0 || rc == -ENOMEM)
        return rc == 0 ? 0 : es_fail(err, rc, "tally");
    return refuse_value(s, e, &v, rc, err);
}

/* A failure shows in the buffer. */
static void put_spellings(const struct es_tally_plan *t, const struct esdb_event *e, struct es_buffer *out) {
    for (size_t i = 0; i < t->statistics; i++) {
        if (!t->statistic[i].shows_field)
            continue;
        const struct esdb_text spelling = spelling_of(&t->statistic[i].path, e);
        if (spelling.at && begin_input(out, i) == 0)
            put_part(out, ES_INPUT_SPELLING, spelling.at, spelling.len);
    }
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
    struct esdb_text line = es_tally_take_bytes(lines, (size_t)(end - lines->at) + 1);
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
        v->lines[i] =
            es_jq_print_natively(t->part[i].native, v->event, room + used, ES_JQ_ROOM - used, &v->cache->mixed_types);
        if (!v->lines[i].at)
            return false;
        used += v->lines[i].len;
        has_keys &= v->lines[i].len > 0;
    }
    return !has_keys || put_combinations(v, 0); /* so every combination puts a key, and their size bounds the work */
}

/* Sets `has_several` if an expression gives more than one value. */
static bool put_native_inputs(struct evaluation *v, char *room, bool *has_several) {
    struct es_tally_plan *t = v->plan;
    for (size_t i = 0; i < t->statistics; i++) {
        if (!t->statistic[i].is_expression)
            continue;
        struct esdb_text lines =
            es_jq_print_natively(t->statistic[i].native, v->event, room, ES_JQ_ROOM, &v->cache->mixed_types);
        if (!lines.at)
            return false;
        while (lines.len > 0) {
            const struct esdb_text json = take_line(&lines);
            const bool is_condition = *json.at == 't' || *json.at == 'f';
            if (is_condition && v->cache->mixed_types.has_ordered_null && begin_input(v->out, i) == 0)
                put_part(v->out, ES_INPUT_MISSING, NULL, 0);
            if (put_output(t, i, json, es_event_is_parsed(v->event), v->out) < 0)
                return false;
            *has_several |= lines.len > 0;
        }
    }
    return true;
}

/* Not inlined, so that a tally without expressions does not pay for the room on the stack. */
__attribute__((noinline)) static bool evaluate_natively(struct evaluation *v) {
    char room[ES_JQ_ROOM];
    bool has_several = false;
    if (!v->plan->is_native || !put_native_inputs(v, room, &has_several))
        return false;
    v->keys_at = v->out->len;
    return put_native_keys(v, room) && !(has_several && v->key_count > 1);
}

/* ---- all values of an event ---- */

static int put_values(struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                      struct es_buffer *out, struct esdb_error *err) {
    struct es_tally_values values = {.position = e->position, .events = 1, .is_parsed = es_event_is_parsed(e)};
    size_t begin = out->len;
    if (t->orders_by_time)
        values.order_us = es_log_time_or_epoch(t->log_time, e);
    es_buffer_add(out, &values, sizeof values);
    if (values.is_parsed)
        put_spellings(t, e, out);
    int rc = out->failed ? es_fail(err, -ENOMEM, "tally") : 0;
    for (size_t i = 0; rc == 0 && i < t->statistics; i++)
        if (!t->statistic[i].is_expression)
            rc = put_path_input(t, i, e, out, err);
    if (rc < 0)
        return rc;
    size_t keys_at = out->len;
    if (t->jq_program.len > 0) {
        struct evaluation v = {.plan = t, .cache = cache, .event = e, .out = out};
        values.needs_jq = !evaluate_natively(&v);
        if (!values.needs_jq)
            keys_at = v.keys_at;
    }
    if (values.needs_jq || t->jq_program.len == 0) {
        out->len = keys_at;
        if (put_key(t, cache, e, NULL, out) < 0)
            return es_fail(err, -ENOMEM, "tally");
    }
    values.inputs_len = (uint32_t)(keys_at - begin - sizeof values);
    values.keys_len = (uint32_t)(out->len - keys_at);
    memcpy(out->at + begin, &values, sizeof values);
    return 0;
}

int es_tally_evaluate(struct es_tally_plan *t, struct es_tally_cache *cache, const struct esdb_event *e,
                      struct es_buffer *out, struct esdb_error *err) {
    size_t begin = out->len;
    int rc = put_values(t, cache, e, out, err);
    if (rc < 0)
        out->len = begin;
    return rc;
}

/* ---- results of jq ---- */

int es_tally_complete_key(const struct es_tally_plan *t, struct esdb_text key, struct esdb_text element,
                          struct es_buffer *out) {
    const unsigned char *at = (const unsigned char *)key.at;
    size_t begin = begin_key(out);
    struct fmt_json_walk w = {0};
    int rc = 0;
    if (t->key_expressions > 1)
        fmt_json_walk_init(&w, element);
    for (size_t i = 0; rc == 0 && i < t->parts; i++) {
        char kind;
        struct esdb_text name, value = element, part = es_tally_next_part(&at, &kind);
        if (t->part[i].kind == ES_PART_EXPRESSION &&
            (t->key_expressions == 1 || fmt_json_next_member(&w, &name, &value)))
            rc = part.len > 0 ? put_spelling(out, part, value) : put_json(out, value);
        else
            rc = put_part(out, kind, part.at, part.len);
    }
    return rc == 0 ? end_key(out, begin) : rc;
}

int es_tally_fail_at(uint64_t position, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EINVALID, "position %llu: %s", (unsigned long long)position, why);
}

/* Puts the array of all outputs of the expression of statistic i. */
static int put_outputs(const struct es_tally_plan *t, size_t i, const struct es_tally_values *v, struct esdb_text array,
                       bool has_several_keys, struct es_buffer *out, struct esdb_error *err) {
    const char *name = t->statistic[i].aggregate->name;
    struct esdb_text json;
    struct fmt_json_walk w;
    int rc = 0;
    if (has_several_keys && fmt_json_count(array) > 1)
        return es_fail(err, ESDB_EINVALID,
                       "position %llu: a key and --%s both give several values, which cannot be paired; print each "
                       "item with --jq, and add them up in a pipe",
                       (unsigned long long)v->position, name);
    for (fmt_json_walk_init(&w, array); rc == 0 && fmt_json_element(&w, &json);)
        rc = put_output(t, i, json, v->is_parsed, out);
    if (rc == 0 || rc == -ENOMEM)
        return rc == 0 ? 0 : es_fail(err, rc, "tally");
    char room[ES_NOT_A_NUMBER_ROOM];
    struct es_value refused;
    es_value_of_json(json, &refused);
    return es_fail(err, ESDB_EINVALID, "position %llu: --%s gives no number that can be used: %s",
                   (unsigned long long)v->position, name, es_explain_not_a_number(&refused, NULL, room));
}

int es_tally_read_result(const struct es_tally_plan *t, const struct es_tally_values *v, struct esdb_text line,
                         struct es_buffer *inputs, struct esdb_text *elements, struct esdb_error *err) {
    struct esdb_text position, keys, json;
    struct fmt_json_walk w;
    fmt_json_walk_init(&w, line);
    if (!fmt_json_element(&w, &position) || !fmt_json_element(&w, &keys) || *keys.at != '[')
        return es_tally_fail_at(v->position, ES_TALLY_UNMATCHED, err);
    const size_t key_count = t->statistics > 0 ? fmt_json_count(keys) : 0;
    for (size_t i = 0; i < t->statistics; i++) {
        if (!t->statistic[i].is_expression)
            continue;
        if (!fmt_json_element(&w, &json) || *json.at != '[')
            return es_tally_fail_at(v->position, ES_TALLY_UNMATCHED, err);
        int rc = key_count > 0 ? put_outputs(t, i, v, json, key_count > 1, inputs, err) : 0;
        if (rc < 0)
            return rc;
    }
    if (fmt_json_element(&w, &json))
        return es_tally_fail_at(v->position, ES_TALLY_UNMATCHED, err);
    *elements = keys;
    return 0;
}
