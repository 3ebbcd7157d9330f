/* line_fields.c: see line_fields.h. */
#include "libcore/filter/line_fields.h"

#include <assert.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"

#define PATTERN_MAX 1024u /* bytes */
#define DIGITS_MAX 15     /* before the point; jq holds so many exactly */
#define EXPONENT_DIGITS_MAX 2
#define ESCAPE_MAX 6u /* bytes of JSON for one of text */

static struct esdb_text between(const char *at, const char *end) {
    return (struct esdb_text){at, (size_t)(end - at)};
}

/* ---- compiling ---- */

/* Copies the literal at *at to *room, without its escapes and with one space for several, and advances both. */
static struct esdb_text take_literal(const char **at, const char *end, char **room) {
    const char *p = *at;
    char *begin = *room, *to = begin;
    for (; p < end && *p != '<'; p++) {
        if (*p == '\\' && p + 1 < end && (p[1] == '<' || p[1] == '\\'))
            p++;
        if (*p != ' ' || to == begin || to[-1] != ' ')
            *to++ = *p;
    }
    *at = p;
    *room = to;
    return between(begin, to);
}

/* Returns the name in the <name> at `at`; len 0: there is none. */
static struct esdb_text name_at(const char *at, const char *end) {
    const char *name = at + 1, *p = name;
    while (p < end && (*p == '_' || ((*p | 0x20) >= 'a' && (*p | 0x20) <= 'z') || (p > name && fmt_is_digit(*p))))
        p++;
    return between(name, p < end && *p == '>' ? p : name);
}

/* Returns why a field with this name cannot come next, or NULL. */
static const char *objection(const struct es_line_pattern *p, struct esdb_text name) {
    if (name.len == 0)
        return "a field is <name> or <_>, with letters, digits and _; write \\< for the character";
    if (p->count > 0 && p->fields[p->count - 1].end.len == 0)
        return "two fields need text between them";
    if (fmt_text_is(name, "line"))
        return "the name <line> is taken by the whole line";
    for (size_t i = 0; i < p->count; i++)
        if (fmt_text_equal(p->fields[i].name, name))
            return "an earlier field has this name";
    return NULL;
}

int es_line_pattern_compile(struct es_pool *pool, struct esdb_text text, struct es_line_pattern *out,
                            struct esdb_error *err) {
    if (text.len == 0 || text.len > PATTERN_MAX || !fmt_utf8_valid(text.at, text.len, NULL))
        return es_fail(err, ESDB_EUSAGE, "the pattern must be 1 to %u bytes of UTF-8", PATTERN_MAX);
    const char *at = text.at, *end = at + text.len;
    char *room = es_pool_alloc(pool, text.len);
    bool has_name = false;
    *out =
        (struct es_line_pattern){.fields = es_pool_alloc(pool, (text.len / strlen("<_>") + 1) * sizeof *out->fields)};
    if (!room || !out->fields)
        return es_fail(err, -ENOMEM, "the pattern");
    out->start = take_literal(&at, end, &room);
    while (at < end) {
        struct esdb_text name = name_at(at, end);
        const char *why = objection(out, name);
        if (why)
            return es_fail(err, ESDB_EUSAGE, "byte %zu of the pattern: %s", (size_t)(at - text.at) + 1, why);
        at += name.len + strlen("<>");
        if (fmt_text_is(name, "_"))
            name.len = 0;
        has_name |= name.len > 0;
        out->fields[out->count++] = (struct es_line_field){name, take_literal(&at, end, &room)};
    }
    return has_name ? 0 : es_fail(err, ESDB_EUSAGE, "expected combined, logfmt, or a pattern with a field like <name>");
}

/* ---- writing ---- */

static const char *skip_digits(const char *at, const char *end) {
    while (at < end && fmt_is_digit(*at))
        at++;
    return at;
}

/* Programs print a small or large measurement as 1e-05, 1e+06 or 1.5E10. Without a sign or a point, as in 95e94, it is
 * more likely a hexadecimal id. */
static bool is_exponent(const char *at, const char *end, bool has_point) {
    if ((*at++ | 0x20) != 'e' || at == end)
        return false;
    bool has_sign = *at == '-' || *at == '+';
    at += has_sign;
    return (has_sign || has_point) && at < end && end - at <= EXPONENT_DIGITS_MAX && skip_digits(at, end) == end;
}

/* Leading zeros and a long integer part are signs of an id, which must keep its spelling. */
static inline bool is_number(struct esdb_text text) {
    if (text.len == 0)
        return false;
    const char *end = text.at + text.len, *first = text.at + (*text.at == '-'), *point = skip_digits(first, end);
    if (point == first || point - first > DIGITS_MAX || (*first == '0' && point > first + 1))
        return false;
    bool has_point = point < end && *point == '.';
    const char *rest = has_point ? skip_digits(point + 1, end) : point;
    if (has_point && rest == point + 1)
        return false;
    return rest == end || is_exponent(rest, end, has_point);
}

/* The name needs no escapes. This runs for each field of each line, so it reserves once and then writes unchecked. */
static inline void put_member(const struct es_field_sink *s, struct esdb_text name, struct esdb_text value,
                              bool is_json) {
    struct es_buffer *b = s->json;
    if (!es_field_is_wanted(s, name) ||
        es_buffer_reserve(b, name.len + ESCAPE_MAX * value.len + strlen("\"\":\"\",")) < 0)
        return;
    char *to = b->chars + b->len;
    *to++ = '"';
    to = mempcpy(to, name.at, name.len);
    *to++ = '"';
    *to++ = ':';
    if (is_json) {
        to = mempcpy(to, value.at, value.len);
    } else {
        *to++ = '"';
        to += fmt_json_escape(value.at, value.len, to);
        *to++ = '"';
    }
    *to++ = ',';
    b->len = (size_t)(to - b->chars);
}

static inline void put_field(const struct es_field_sink *s, struct esdb_text name, struct esdb_text value) {
    if (es_field_is_wanted(s, name))
        put_member(s, name, value, is_number(value));
}

/* ---- patterns ---- */

static const char *skip_spaces(const char *at, const char *end) {
    while (at < end && *at == ' ')
        at++;
    return at;
}

/* Returns the end of the literal if it is at `at`, or else NULL. With `may_end`, the end of the line can stand for the
 * literal's last character. */
static inline const char *pass_literal(const char *at, const char *end, struct esdb_text literal, bool may_end) {
    for (size_t i = 0; i < literal.len; i++) {
        if (at == end)
            return may_end && i + 1 == literal.len ? end : NULL;
        if (*at != literal.at[i])
            return NULL;
        at = *at == ' ' ? skip_spaces(at, end) : at + 1;
    }
    return at;
}

/* Two backslashes stand for one, and escape nothing. */
static bool is_escaped(const char *begin, const char *at) {
    const char *first = at;
    while (first > begin && first[-1] == '\\')
        first--;
    return (at - first) % 2 == 1;
}

/* Takes the text before the next occurrence of the literal from *rest, and drops the literal. False: there is none. */
static inline __attribute__((always_inline)) bool cut(struct esdb_text *rest, struct esdb_text literal, bool may_end,
                                                      struct esdb_text *field) {
    const char *at = rest->at, *end = at + rest->len, *after = NULL;
    assert(literal.len > 0);
    while ((at = memchr(at, *literal.at, (size_t)(end - at)))) {
        if ((*at != '"' || !is_escaped(rest->at, at)) && (after = pass_literal(at, end, literal, may_end)))
            break;
        at = *at == ' ' ? skip_spaces(at, end) : at + 1;
    }
    if (!at && !(may_end && literal.len == 1))
        return false;
    *field = between(rest->at, at ? at : end);
    *rest = between(at ? after : end, end);
    return true;
}

/* Returns whether only " <_>" remains after field `i` and the rest of its literal. */
static bool may_end_after(const struct es_line_pattern *p, size_t i) {
    const struct es_line_field *f = &p->fields[i];
    return i + 2 == p->count && f[1].name.len == 0 && f[1].end.len == 0 && f->end.at[f->end.len - 1] == ' ';
}

bool es_put_pattern_fields(const struct es_field_sink *s, const struct es_line_pattern *p, struct esdb_text line) {
    const char *end = line.at + line.len, *at = pass_literal(line.at, end, p->start, false);
    if (!at)
        return false;
    struct esdb_text rest = between(at, end);
    for (size_t i = 0; i < p->count; i++) {
        const struct es_line_field *f = &p->fields[i];
        struct esdb_text value = rest;
        if (f->end.len > 0 && !cut(&rest, f->end, may_end_after(p, i), &value))
            return false;
        if (f->name.len > 0)
            put_field(s, f->name, value);
    }
    return true;
}

/* ---- access logs ---- */

/* Servers also log what is no request, such as "-" or the start of a TLS handshake. */
static void put_request(const struct es_field_sink *s, struct esdb_text request) {
    struct esdb_text method = FMT_TEXT("null"), path = method;
    bool is_request = cut(&request, FMT_TEXT(" "), false, &method);
    if (is_request && !cut(&request, FMT_TEXT(" HTTP/"), false, &path))
        path = request;
    put_member(s, FMT_TEXT("method"), method, !is_request);
    put_member(s, FMT_TEXT("path"), path, !is_request);
}

static void put_if_quoted(const struct es_field_sink *s, struct esdb_text name, struct esdb_text *rest) {
    const char *end = rest->at + rest->len, *at = skip_spaces(rest->at, end);
    struct esdb_text value;
    if (at == end || *at != '"')
        return;
    *rest = between(at + 1, end);
    if (cut(rest, FMT_TEXT("\""), false, &value))
        put_field(s, name, value);
}

/* Whatever precedes the client, such as a virtual host, proxies, or a prefix of syslog or Docker, shifts the identity into the
 * user. A real user's name may have spaces too, but it follows a dash for the identity, and has no such dash as a word. */
static bool is_shifted(struct esdb_text ip, struct esdb_text identity, struct esdb_text user) {
    if (fmt_text_ends(ip, ","))
        return true;
    if (user.len < 2 || !memchr(user.at, ' ', user.len))
        return false;
    return !fmt_text_is(identity, "-") || fmt_text_begins(user, "- ") || memmem(user.at, user.len, " - ", 3);
}

bool es_put_combined_fields(const struct es_field_sink *s, struct esdb_text line) {
    const struct esdb_text space = FMT_TEXT(" ");
    struct esdb_text ip, identity, user, time, request, status, bytes;
    if (!cut(&line, space, false, &ip) || !cut(&line, space, false, &identity) ||
        !cut(&line, FMT_TEXT(" ["), false, &user) || !cut(&line, FMT_TEXT("] \""), false, &time) ||
        !cut(&line, FMT_TEXT("\" "), false, &request) || !cut(&line, space, false, &status) ||
        !cut(&line, space, true, &bytes))
        return false;
    if (is_shifted(ip, identity, user) || memchr(time.at, '[', time.len)) /* a prefix may have brackets too */
        return false;
    bool has_bytes = is_number(bytes);
    if (!is_number(status) || !(has_bytes || fmt_text_is(bytes, "-")))
        return false;
    put_field(s, FMT_TEXT("ip"), ip);
    put_field(s, FMT_TEXT("user"), user);
    put_field(s, FMT_TEXT("time"), time);
    if (es_field_is_wanted(s, FMT_TEXT("method")) || es_field_is_wanted(s, FMT_TEXT("path")))
        put_request(s, request);
    put_member(s, FMT_TEXT("status"), status, true);
    put_member(s, FMT_TEXT("bytes"), has_bytes ? bytes : FMT_TEXT("null"), true);
    if (!es_field_is_wanted(s, FMT_TEXT("referrer")) && !es_field_is_wanted(s, FMT_TEXT("agent")))
        return true;
    put_if_quoted(s, FMT_TEXT("referrer"), &line);
    put_if_quoted(s, FMT_TEXT("agent"), &line);
    return true;
}

/* ---- logfmt ---- */

static bool is_blank(char c) {
    return (unsigned char)c <= ' ';
}

/* Returns the end of the word at `at`, which may have blanks between quotes if it begins with one. */
static const char *end_of_word(const char *at, const char *end) {
    if (at < end && *at == '"') {
        struct esdb_text rest = between(at + 1, end), inside;
        return cut(&rest, FMT_TEXT("\""), false, &inside) ? rest.at : end;
    }
    while (at < end && !is_blank(*at))
        at++;
    return at;
}

/* A quoted value is text. Its escapes are decoded if all of them are those of JSON. */
static void put_pair(const struct es_field_sink *s, struct esdb_text key, struct esdb_text value) {
    struct fmt_json_value string;
    struct fmt_json_error wrong;
    if (fmt_text_is(key, "line"))
        key = FMT_TEXT("_line");
    if (value.len == 0 || *value.at != '"')
        put_field(s, key, value);
    else if (fmt_json_scan(value.at, value.len, &string, &wrong) == FMT_JSON_OK)
        put_member(s, key, value, true);
    else
        put_member(s, key,
                   between(value.at + 1, value.at + value.len - (value.len > 1 && value.at[value.len - 1] == '"')),
                   false);
}

bool es_put_logfmt_fields(const struct es_field_sink *s, struct esdb_text line) {
    bool has_pair = false;
    for (const char *at = line.at, *end = at + line.len; at < end;) {
        const char *key = at;
        while (at < end && !is_blank(*at) && *at != '=' && *at != '"' && *at != '\\')
            at++;
        if (at > key && at < end && *at == '=') {
            const char *after = end_of_word(at + 1, end);
            put_pair(s, between(key, at), between(at + 1, after));
            has_pair = true;
            at = after;
        } else {
            at = is_blank(*key) ? key + 1 : end_of_word(key, end);
        }
    }
    return has_pair;
}
