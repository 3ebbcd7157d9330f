/* syntax.c: see syntax.h. */
#include "serve/http/syntax.h"

#include <assert.h>
#include <stdckdint.h>
#include <strings.h>

#include "format/text/compare.h"
#include "format/text/hex.h"
#include "format/text/utf8.h"

/* ---- the request target ---- */

static size_t occurrences(const char *text, char c) {
    size_t n = 0;

    for (; (text = strchr(text, c)) != NULL; text++)
        n++;
    return n;
}

size_t sv_target_room(const char *raw) {
    return (occurrences(raw, '&') + 1) * sizeof(struct http_pair) + occurrences(raw, '/') * sizeof(char *) +
           strlen(raw) + 1;
}

/* Decodes *raw up to one of the `ends` into *to, with a NUL, and advances both. */
static const char *decode(const char **raw, const char *ends, bool is_query, char **to) {
    const char *p = *raw, *end = p + strcspn(p, ends);
    char *begin = *to, *o = begin;

    for (; p < end; p++) {
        if (*p != '%') {
            *o++ = is_query && *p == '+' ? ' ' : *p;
            continue;
        }
        if (fmt_hex_digit(p[1]) < 0 || fmt_hex_digit(p[2]) < 0)
            return "% must be followed by two hexadecimal digits";
        if ((*o++ = (char)(fmt_hex_digit(p[1]) << 4 | fmt_hex_digit(p[2]))) == '\0')
            return "%00 is not allowed";
        p += 2;
    }
    *o = '\0';
    *raw = end;
    *to = o + 1;
    return fmt_utf8_valid(begin, (size_t)(o - begin), NULL) ? NULL : "invalid UTF-8";
}

const char *sv_parse_target(const char *raw, void *room, struct http_target *out) {
    struct http_target t = {.pairs = room};
    const char *wrong = NULL;
    char *to;

    t.segments = (char **)(t.pairs + occurrences(raw, '&') + 1);
    to = (char *)(t.segments + occurrences(raw, '/'));
    if (strncasecmp(raw, "http://", 7) == 0 || strncasecmp(raw, "https://", 8) == 0) { /* RFC 9112, 3.2.2 */
        raw = strchr(raw, '/') + 2;
        raw += strcspn(raw, "/?");
    }
    if (*raw != '/')
        return "the path must begin with /";
    while (*raw == '/' && !wrong) {
        raw++;
        t.segments[t.segment_count++] = to;
        wrong = decode(&raw, "/?", false, &to);
    }
    while (*raw != '\0' && !wrong) {
        struct http_pair pair = {to, NULL};

        if (*++raw == '&' || *raw == '\0')
            continue;
        if (!(wrong = decode(&raw, "=&", true, &to)) && *raw == '=') {
            raw++;
            pair.value = to;
            wrong = decode(&raw, "&", true, &to);
        }
        t.pairs[t.pair_count++] = pair;
    }
    if (!wrong)
        *out = t;
    return wrong;
}

/* ---- headers ---- */

/* Returns the weight in the parameters of a media range, in thousandths. */
static unsigned weight(const char *at, const char *end) {
    while ((at = memchr(at, ';', (size_t)(end - at))) != NULL) {
        unsigned q = 0;

        at += 1 + strspn(at + 1, " \t");
        if ((at[0] | 0x20) != 'q' || at[1] != '=')
            continue;
        if (at[2] != '0' && at[2] != '.')
            break;
        at += 2 + (at[2] == '0');
        for (unsigned unit = *at == '.' ? 100 : 0; unit > 0 && fmt_is_digit(*++at); unit /= 10)
            q += unit * (unsigned)(*at - '0');
        return q;
    }
    return 1000;
}

unsigned sv_quality(const char *accept, const char *type) {
    size_t type_len = strcspn(type, ";"), major = strcspn(type, "/") + 1;
    unsigned best = 0, q = 0;

    for (const char *at = accept, *end; *(at += strspn(at, " \t,")) != '\0'; at = end) {
        size_t len = strcspn(at, " \t;,");
        unsigned fit = 0;

        end = at + strcspn(at, ",");
        if (len == type_len && strncasecmp(at, type, len) == 0)
            fit = 3;
        else if (len == major + 1 && at[major] == '*' && strncasecmp(at, type, major) == 0)
            fit = 2;
        else if (len == 3 && strncmp(at, "*/*", 3) == 0)
            fit = 1;
        if (fit > best) {
            best = fit;
            q = weight(at, end);
        }
    }
    return q > 0 ? 4 * q + best : 0;
}

size_t sv_coding_suffix(const char *text) {
    static const char *const suffixes[] = {"-gzip", "--gzip", "-br", "-zstd", "-deflate"};

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        if (fmt_begins(text, suffixes[i]) && text[strlen(suffixes[i])] == '"')
            return strlen(suffixes[i]);
    return 0;
}

bool sv_has_tag(const char *list, const char *tag) {
    size_t open = strlen(tag) - 1; /* without its closing quote */

    if (strcmp(list, "*") == 0)
        return true;
    for (size_t len; *(list += strspn(list, " \t,")) != '\0'; list += len) {
        list += fmt_begins(list, "W/") ? 2 : 0;
        len = strcspn(list, " \t,");
        if (strncmp(list, tag, open) == 0 && len == open + sv_coding_suffix(list + open) + 1 && list[len - 1] == '"')
            return true;
    }
    return false;
}

bool sv_is_local_host(const char *host) {
    size_t len = *host == '[' ? strcspn(host, "]") + (strchr(host, ']') != NULL) : strcspn(host, ":");
    const char *port = host + len;

    if (*port != '\0' && (*port != ':' || port[1 + strspn(port + 1, "0123456789")] != '\0'))
        return false;
    if (*host == '[')
        return fmt_begins(host, "[::1]");
    return (len == 9 && strncasecmp(host, "localhost", len) == 0) ||
           (fmt_begins(host, "127.") && strspn(host, "0123456789.") == len);
}

const char *sv_parse_digits(const char *text, int base, uint64_t *out) {
    const char *p = text;
    int64_t n = 0;

    for (int value; (value = fmt_hex_digit(*p)) >= 0 && value < base; p++)
        if (ckd_mul(&n, n, base) || ckd_add(&n, n, value))
            return NULL;
    *out = (uint64_t)n;
    return p > text ? p : NULL;
}

bool sv_take_word(const char **list, char out[HTTP_WORD_ROOM]) {
    size_t len = *list ? strcspn(*list, ", ") : 0;

    assert(len < HTTP_WORD_ROOM);
    out[len] = '\0';
    if (len == 0)
        return false;
    memcpy(out, *list, len);
    *list += len + strspn(*list + len, ", ");
    return true;
}
