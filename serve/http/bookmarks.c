/* bookmarks.c: see bookmarks.h. */
#include "serve/http/bookmarks.h"

#include <inttypes.h>
#include <stdio.h>

#include "format/text/compare.h"
#include "serve/http/syntax.h"

#define BEHIND_MS 5000

uint32_t sv_name_hash(const char *stream) {
    return esdb_partition(fmt_text(stream), UINT32_MAX);
}

void sv_make_bookmark(esdb *db, uint64_t position, struct esdb_bookmark *out) {
    *out = (struct esdb_bookmark){.position = position};
    if (esdb_bookmark_make(db, position, out, NULL) == ESDB_ENOTFOUND &&
        esdb_wait_position(db, position - 1, BEHIND_MS, NULL) == 0)
        (void)esdb_bookmark_make(db, position, out, NULL); /* on failure, it has only the position */
}

/* Parses what ids and tags begin with. Returns what follows, or NULL. */
static const char *parse_common(const char *text, struct http_bookmark *out) {
    const char *rest;
    size_t len;

    *out = (struct http_bookmark){.form = HTTP_BARE_NUMBER};
    text = sv_parse_digits(text, 10, &out->number);
    if (!text || *text != '-')
        return text;
    text++;
    rest = sv_parse_released(text, &out->released);
    if (rest) {
        out->form = HTTP_RELEASED;
        return rest;
    }
    out->form = HTTP_BOOKMARK;
    len = strcspn(text, ".!\"");
    return esdb_bookmark_parse((struct esdb_text){text, len}, &out->bookmark, NULL) == 0 ? text + len : NULL;
}

/* ---- ids ---- */

/* Every event has one, so this does without printf. */
size_t sv_print_id(char out[HTTP_BOOKMARK_ROOM], const struct esdb_bookmark *b) {
    char bookmark[ESDB_BOOKMARK_SIZE];
    size_t len = esdb_bookmark_print(b, bookmark), digits = strcspn(bookmark, "~:");

    memcpy(out, bookmark, digits);
    out[digits] = '-';
    memcpy(out + digits + 1, bookmark, len + 1);
    return digits + 1 + len;
}

/* Returns what follows, or NULL. */
static const char *parse_bounds(const char *text, struct http_bookmark *out) {
    text = sv_parse_digits(text, 16, &out->request);
    out->left = text && *text == 't' ? UINT64_MAX : 0;
    out->last = UINT64_MAX;
    if (text && *text == 'n')
        text = sv_parse_digits(text + 1, 16, &out->left);
    return text && *text == 't' ? sv_parse_digits(text + 1, 16, &out->last) : text;
}

bool sv_parse_id(const char *text, struct http_bookmark *out) {
    const char *rest = parse_common(text, out);

    if (out->form != HTTP_BOOKMARK)
        out->bookmark.position = out->number;
    else if (rest && *rest == '.')
        rest = sv_parse_digits(rest + 1, 16, &out->link_us);
    if (rest && *rest == '!')
        rest = parse_bounds(rest + 1, out);
    return rest && *rest == '\0' && out->bookmark.position == out->number;
}

/* ---- entity tags ---- */

void sv_print_tag(char out[HTTP_BOOKMARK_ROOM], const char *stream, uint64_t version, const struct esdb_bookmark *b,
                  const uint64_t *representation) {
    char bookmark[ESDB_BOOKMARK_SIZE], suffix[24] = "";

    esdb_bookmark_print(b, bookmark);
    if (representation)
        snprintf(suffix, sizeof suffix, ".%" PRIx64, *representation);
    snprintf(out, HTTP_BOOKMARK_ROOM, "\"%" PRIu64 "-%s.%" PRIx32 "%s\"", version, bookmark, sv_name_hash(stream),
             suffix);
}

static const char *parse_name_hash(const char *text, uint32_t *out) {
    uint64_t hash;

    if (*text != '.')
        return NULL;
    text = sv_parse_digits(text + 1, 16, &hash);
    *out = (uint32_t)hash;
    return hash <= UINT32_MAX ? text : NULL;
}

bool sv_parse_tag(const char *text, struct http_bookmark *out) {
    const char *rest = fmt_begins(text, "W/") ? text + 2 : text;
    const char *quote = *rest == '"' ? "\"" : "";

    rest = parse_common(rest + strlen(quote), out);
    if (rest && out->form == HTTP_BOOKMARK)
        rest = parse_name_hash(rest, &out->stream);
    if (rest && *rest == '.' && out->form != HTTP_BARE_NUMBER)
        rest += 1 + strspn(rest + 1, "0123456789abcdef");
    return rest && strcmp(rest + sv_coding_suffix(rest), quote) == 0;
}
