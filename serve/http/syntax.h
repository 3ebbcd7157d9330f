/* syntax.h: the parts of a request that esdb-httpd parses itself. Pure functions on buffers. */
#ifndef SV_HTTP_SYNTAX_H
#define SV_HTTP_SYNTAX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HTTP_TARGET_MAX 8192u

/* ---- the request target ---- */

struct http_pair {
    const char *name;
    const char *value; /* NULL: there was no '=' */
};

/* The segments of the path follow each other in memory, separated by one NUL. */
struct http_target {
    char **segments;
    size_t segment_count;
    struct http_pair *pairs; /* of the query */
    size_t pair_count;
};

/* Returns the size of the memory that sv_parse_target() needs. */
size_t sv_target_room(const char *raw);

/* Splits a target and then decodes its parts, so that %2F and %26 are ordinary characters. `room` is aligned as by
 * malloc(). Returns NULL, or what is wrong. */
const char *sv_parse_target(const char *raw, void *room, struct http_target *out);

/* ---- headers ---- */

/* Returns how much an Accept header wants a media type: 0: not at all. Of equal qualities, the more specific wins. */
unsigned sv_quality(const char *accept, const char *type);

/* A proxy that compresses an answer makes its entity tag weak, or adds the coding before the closing quote. Returns the length of
 * such an addition at the beginning of `text`, or 0. */
size_t sv_coding_suffix(const char *text);

/* Returns whether a list of entity tags, as in If-None-Match, is "*", or has `tag` (with its quotes), even if changed like that. */
bool sv_has_tag(const char *list, const char *tag);

/* Returns whether a Host header names this machine in a way that DNS cannot change. */
bool sv_is_local_host(const char *host);

/* Parses at least one digit, up to INT64_MAX. Returns what follows, or NULL. */
const char *sv_parse_digits(const char *text, int base, uint64_t *out);

/* Takes the first word of one of the server's own lists, separated by spaces or commas. False: it is empty or NULL. */
#define HTTP_WORD_ROOM 32
bool sv_take_word(const char **list, char out[HTTP_WORD_ROOM]);

/* FNV-1a, continued from `hash`. */
#define HTTP_HASH_START UINT64_C(0xcbf29ce484222325)
static inline uint64_t sv_hash(uint64_t hash, const void *bytes, size_t len) {
    for (size_t i = 0; i < len; i++)
        hash = (hash ^ ((const unsigned char *)bytes)[i]) * UINT64_C(0x100000001b3);
    return hash;
}

#endif
