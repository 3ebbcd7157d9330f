#include "libcore/filter/native/print.h"

#include "format/bytes.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/input.h"
#include "libcore/filter/native/number.h"

#define KEYS_MAX 512     /* of an object and those around it, which are searched for duplicates */
#define CHARACTER_MAX 8u /* bytes that one step of print_body() writes */

/* ---- strings ---- */

/* Marks the first of eight bytes that is not printable ASCII, or is a quote or a backslash, and perhaps later ones. */
static inline uint64_t special_bytes(uint64_t x) {
    const uint64_t ones = UINT64_MAX / 255;
    return (x | (x + ones) | (x - ones * ' ') | ((x ^ ones * '"') - ones) | ((x ^ ones * '\\') - ones)) & ones * 0x80;
}

/* Writes an ASCII character as it appears in the body of a string. NULL: versions differ. */
static char *put_character(char *out, char c, enum es_format format) {
    if (c == '\0' && format != ES_FORMAT_TEXT)
        return NULL;
    if (c == 0x7f)
        return mempcpy(out, "\\u007f", 6);
    if (format == ES_FORMAT_CSV && c == '"')
        out = mempcpy(out, "\\\"", 2);
    if (format == ES_FORMAT_TSV && c == '\\')
        out = mempcpy(out, "\\\\", 2);
    else if (format == ES_FORMAT_TSV && (c == '\t' || c == '\n' || c == '\r'))
        *out++ = '\\';
    return out + fmt_json_escape(&c, 1, out);
}

/* Writes text as the body of a string. `is_json`: it has escapes, and ends at a quote. Returns where it ended, or NULL. */
static inline const char *print_body(struct es_value_printer *p, const char *at, const char *end, bool is_json,
                                     enum es_format format) {
    char *out = p->at;
    while (at < end) {
        if ((size_t)(p->end - out) < 2 * CHARACTER_MAX)
            return NULL;
        if (end - at >= 8) {
            uint64_t special = special_bytes(fmt_get64((const unsigned char *)at));
            memcpy(out, at, 8);
            if (special == 0) {
                at += 8;
                out += 8;
                continue;
            }
            at += __builtin_ctzll(special) / 8;
            out += __builtin_ctzll(special) / 8;
        }
        if (is_json && *at == '"')
            break;
        if (!(special_bytes((unsigned char)*at) & 0x80)) {
            *out++ = *at++;
        } else if ((unsigned char)*at >= 0x80) {
            int len = fmt_utf8_sequence(at, end);
            if (len <= 0)
                return NULL;
            out = mempcpy(out, at, (size_t)len);
            at += len;
        } else if (is_json && *at == '\\') {
            const char *next = at;
            size_t len = fmt_json_next_escape(&next, end, out);
            out = len == 1 ? put_character(out, *out, format) : out + len;
            if (len == 0 || !out)
                return NULL;
            at = next;
        } else if (!(out = put_character(out, *at++, format))) {
            return NULL;
        }
    }
    p->at = out;
    return at;
}

/* Most short texts need no escapes, and are copied in two overlapping halves. */
static inline bool print_text(struct es_value_printer *p, const struct es_value *v, enum es_format format) {
    struct esdb_text body = v->stored ? fmt_json_body(v->text) : v->text;
    if (body.len >= 8 && body.len <= 16 && p->end - p->at >= 16) {
        uint64_t head = fmt_get64((const unsigned char *)body.at);
        uint64_t tail = fmt_get64((const unsigned char *)body.at + body.len - 8);
        if ((special_bytes(head) | special_bytes(tail)) == 0) {
            fmt_put64((unsigned char *)p->at, head);
            p->at += body.len;
            fmt_put64((unsigned char *)p->at - 8, tail);
            return true;
        }
    }
    return v->text.at && print_body(p, v->text.at + v->stored, v->text.at + v->text.len, v->stored, format);
}

/* ---- JSON ---- */

static bool print_number(struct es_value_printer *p, const struct es_value *v) {
    char room[ES_DOUBLE_ROOM];
    struct esdb_text text = es_number_as_printed(v, p->numbers, room);
    return text.at && es_print_bytes(p, text);
}

/* Prints the number or word at `at`. Returns its end, or NULL. */
static const char *print_scalar(struct es_value_printer *p, const char *at, const char *end) {
    const char *next = at + 1;
    struct es_value v;
    while (next < end && *next != ',' && *next != '}' && *next != ']')
        next++;
    es_value_of_json((struct esdb_text){at, (size_t)(next - at)}, &v);
    return es_print_value(p, &v) ? next : NULL;
}

/* The printed keys of the open objects. */
struct keys {
    struct esdb_text key[KEYS_MAX];
    size_t count, depth, first[ES_DEPTH_MAX + 1]; /* first: of each level */
};

/* False for a duplicate, whose value jq moves to the place of the first. */
static bool add_key(struct keys *k, struct esdb_text key) {
    for (size_t i = k->first[k->depth]; i < k->count; i++)
        if (k->key[i].len == key.len && k->key[i].at[key.len - 2] == key.at[key.len - 2] &&
            fmt_text_equal(k->key[i], key))
            return false;
    if (k->count == KEYS_MAX)
        return false;
    k->key[k->count++] = key;
    return true;
}

static bool print_container(struct es_value_printer *p, struct esdb_text json) {
    const char *at = json.at, *end = json.at + json.len;
    struct keys k;
    k.count = k.depth = k.first[0] = 0;
    while (at && at < end) {
        const char *printed = p->at;
        char c = *at;
        if (c == '"') {
            at = es_print_char(p, c) ? print_body(p, at + 1, end, true, ES_FORMAT_TEXT) : NULL;
            if (!at || end - at < 2 || !es_print_char(p, *at++))
                return false;
            if (*at == ':' && !add_key(&k, (struct esdb_text){printed, (size_t)(p->at - printed)}))
                return false;
            continue;
        }
        if (c == '{' || c == '[') {
            if (k.depth == ES_DEPTH_MAX)
                return false;
            k.first[++k.depth] = k.count;
        } else if (c == '}' || c == ']') {
            if (k.depth == 0)
                return false;
            k.count = k.first[k.depth--];
        } else if (c != ',' && c != ':') {
            at = print_scalar(p, at, end);
            continue;
        }
        at = es_print_char(p, c) ? at + 1 : NULL;
    }
    return at != NULL;
}

static bool print_event(struct es_value_printer *p, const struct esdb_event *e) {
    for (enum es_field f = 0; f < ES_FIELDS; f++) {
        struct es_value v;
        if (!es_value_of_field(e, f, &v))
            continue;
        if (!es_print_bytes(p, f == 0 ? FMT_TEXT("{\"") : FMT_TEXT(",\"")) || !es_print_bytes(p, es_field_name(f)) ||
            !es_print_bytes(p, FMT_TEXT("\":")) || !es_print_value(p, &v))
            return false;
    }
    return es_print_char(p, '}');
}

bool es_print_value(struct es_value_printer *p, const struct es_value *v) {
    if (es_is_value(v->kind) && !es_is_constant(v->kind) && v->printed)
        return es_print_bytes(p, v->text);
    switch (v->kind) {
    case ES_NULL:
        return es_print_bytes(p, FMT_TEXT("null"));
    case ES_FALSE:
        return es_print_bytes(p, FMT_TEXT("false"));
    case ES_TRUE:
        return es_print_bytes(p, FMT_TEXT("true"));
    case ES_NUMBER:
        return print_number(p, v);
    case ES_STRING:
        return es_print_char(p, '"') && print_text(p, v, ES_FORMAT_TEXT) && es_print_char(p, '"');
    case ES_ARRAY:
    case ES_OBJECT:
        if (v->event)
            return print_event(p, v->event);
        return es_json_is_printed(v->text) ? es_print_bytes(p, v->text) : print_container(p, v->text);
    default:
        return false;
    }
}

/* Writes the JSON of an array or object as the body of a string. */
static bool print_quoted(struct es_value_printer *p, const struct es_value *v) {
    char *middle = p->end - (p->end - p->at) / 3;
    struct es_value_printer json = {middle, p->end, p->numbers}, body = {p->at, middle, p->numbers};
    if (!es_print_value(&json, v) || !print_body(&body, middle, json.at, false, ES_FORMAT_TEXT))
        return false;
    p->at = body.at;
    return true;
}

bool es_print_formatted(struct es_value_printer *p, const struct es_value *v, enum es_format format) {
    if (v->kind == ES_ARRAY || v->kind == ES_OBJECT)
        return format == ES_FORMAT_TEXT && print_quoted(p, v);
    if (v->kind != ES_STRING)
        return (v->kind == ES_NULL && format != ES_FORMAT_TEXT) || es_print_value(p, v);
    if (format != ES_FORMAT_CSV)
        return print_text(p, v, format);
    return es_print_bytes(p, FMT_TEXT("\\\"")) && print_text(p, v, format) && es_print_bytes(p, FMT_TEXT("\\\""));
}
