#include "libcore/filter/native/input.h"

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* ---- the usual case: an object without exponents and rare escapes ----
 *
 * The functions return the end of what begins at p, or NULL if it is not that. The text has at least 16 bytes and its last
 * is '}', which ends every loop over digits. */

/* Skips printable ASCII other than quotes and backslashes. */
static inline const char *skip_ascii(const char *p, const char *end) {
#ifdef __SSE2__
    for (; p < end; p += 16) {
        const char *from = end - p >= 16 ? p : end - 16;
        __m128i bytes = _mm_loadu_si128((const __m128i *)from);
        __m128i marks =
            _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));
        __m128i unprintable = _mm_cmplt_epi8(_mm_add_epi8(bytes, _mm_set1_epi8(1)), _mm_set1_epi8(' ' + 1));
        unsigned mask = (unsigned)_mm_movemask_epi8(_mm_or_si128(marks, unprintable)) >> (p - from);
        if (mask != 0)
            return p + __builtin_ctz(mask);
    }
    return end;
#else
    while (p < end && *p >= ' ' && *p < 0x7f && *p != '"' && *p != '\\')
        p++;
    return p;
#endif
}

/* Returns whether jq prints the escape with this letter as it is. */
static inline bool is_usual_escape(char c) {
    return c == '"' || c == '\\' || c == 'n' || c == 't' || c == 'r';
}

static inline const char *skip_string(const char *p, const char *end, bool allows_escapes) {
    for (int len = *p == '"'; len > 0;) {
        p = skip_ascii(p + len, end);
        if (p == end || *p == '"')
            return p < end ? p + 1 : NULL;
        len = allows_escapes && *p == '\\' && is_usual_escape(p[1]) ? 2 : fmt_utf8_sequence(p, end);
    }
    return NULL;
}

static inline const char *skip_number(const char *p, bool *printed) {
    const char *first = p += *p == '-';
    while (fmt_is_digit(*p))
        p++;
    if (p == first || (*first == '0' && p > first + 1))
        return NULL;
    if (*p == '.') {
        for (p++; fmt_is_digit(*p);)
            p++;
        if (p[-1] == '.')
            return NULL;
        *printed &= p[-1] != '0' && (*first != '0' || first[2] != '0');
    }
    *printed &= p - first <= 15;
    return p;
}

static const char *skip_word(const char *p, const char *end) {
    struct esdb_text rest = {p, (size_t)(end - p)};
    return fmt_text_skip(&rest, "true") || fmt_text_skip(&rest, "false") || fmt_text_skip(&rest, "null") ? rest.at
                                                                                                         : NULL;
}

static const char *skip_container(const char *p, const char *end, unsigned depth, struct es_data_members *m) {
    char closer = *p++ == '{' ? '}' : ']';
    uint64_t lengths = 0, letters = 0; /* of the keys so far: one that is new in either is no duplicate */
    if (*p == closer)
        return p + 1;
    for (;;) {
        const char *key = p;
        if (closer == '}') {
            if (!(p = skip_string(p, end, false)) || *p++ != ':')
                return NULL;
            uint64_t length = UINT64_C(1) << ((p - key + 8 * key[1]) & 63), letter = UINT64_C(1)
                                                                                     << ((p[-3] + 5 * key[2]) & 63);
            m->printed &= !(lengths & length) || !(letters & letter);
            lengths |= length;
            letters |= letter;
        }
        const char *value = p;
        if (*p == '"')
            p = skip_string(p, end, true);
        else if (*p == '{' || *p == '[')
            p = depth < ES_DEPTH_MAX ? skip_container(p, end, depth + 1, m) : NULL;
        else
            p = *p > '9' ? skip_word(p, end) : skip_number(p, &m->printed);
        if (!p || p == end)
            return NULL;
        if (depth == 1 && m->count++ < ES_MEMBERS_MAX)
            m->member[m->count - 1] =
                (struct es_data_member){{key + 1, (size_t)(value - key - 3)}, {value, (size_t)(p - value)}};
        if (*p != ',')
            return *p == closer ? p + 1 : NULL;
        p++;
    }
}

/* ---- any other ---- */

static bool is_shallow(struct esdb_text json) {
    size_t depth = 0;
    bool is_in_string = false;
    for (size_t i = 0; i < json.len && depth <= ES_DEPTH_MAX; i++) {
        char c = json.at[i];
        i += c == '\\';
        is_in_string ^= c == '"';
        depth += !is_in_string && (c == '{' || c == '[');
        depth -= !is_in_string && (c == '}' || c == ']');
    }
    return depth == 0;
}

bool es_jq_can_read_json(struct esdb_text json) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;
    if (fmt_json_scan(json.at, json.len, &v, &wrong) != FMT_JSON_OK || v.has_space || v.len != json.len)
        return false;
    for (const char *at = json.at, *end = at + json.len; (at = memchr(at, '\\', (size_t)(end - at)));)
        if (fmt_json_next_escape(&at, end, (char[4]){0}) == 0)
            return false;
    return json.len < 400 || is_shallow(json); /* shorter texts cannot reach the limit of libjq */
}

static bool is_usual(struct esdb_text json, struct es_data_members *m) {
    const char *end = json.at + json.len;
    m->printed = true;
    m->count = 0;
    return json.len >= 16 && *json.at == '{' && end[-1] == '}' && skip_container(json.at, end, 1, m) == end;
}

bool es_json_is_printed(struct esdb_text json) {
    struct es_data_members m;
    return is_usual(json, &m) && m.printed;
}

/* As a line of a log is stored. Its last quote ends the look at an escape. */
static bool is_usual_string(struct esdb_text json) {
    const char *end = json.at + json.len;
    return json.len >= 16 && *json.at == '"' && end[-1] == '"' && skip_string(json.at, end, true) == end;
}

static bool can_read(struct esdb_text json, struct es_data_members *m) {
    m->object = NULL;
    if (!json.at || is_usual_string(json))
        return true;
    if (!is_usual(json, m))
        return es_jq_can_read_json(json);
    m->object = m->count <= ES_MEMBERS_MAX ? json.at : NULL;
    return true;
}

bool es_jq_can_read(const struct esdb_event *e, struct es_data_members *data) {
    return can_read(e->metadata, data) && can_read(e->binary ? (struct esdb_text){NULL, 0} : e->data, data);
}
