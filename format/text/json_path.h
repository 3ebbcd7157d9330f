/* Access to parts of validated JSON: members by key, elements, decoded strings. It builds no tree and allocates
 * nothing: all results point into the input.
 *
 * The input must be a single valid value without white space between tokens, as stored in events (fmt_json_scan,
 * fmt_json_strip). Other input gives meaningless results, but still in linear time and without reading outside the
 * input. Unless noted otherwise, strings and keys are passed and returned in their JSON form, including quotes. */
#ifndef FMT_TEXT_JSON_PATH_H
#define FMT_TEXT_JSON_PATH_H

#include <stdbool.h>
#include <stddef.h>

#include "format/text/compare.h"

/* An iterator over the members of an object or the elements of an array. */
struct fmt_json_walk {
    const char *start, *at, *end;
};

/* Starts iterating over `container`. A value that is neither object nor array has no members. */
void fmt_json_walk_init(struct fmt_json_walk *w, struct esdb_text container);

/* Returns the next member of an object. *key includes its quotes. False at the end; the outputs are then undefined. */
bool fmt_json_next_member(struct fmt_json_walk *w, struct esdb_text *key, struct esdb_text *value);

/* Returns the next element of an array. False at the end; *value is then undefined. */
bool fmt_json_element(struct fmt_json_walk *w, struct esdb_text *value);

/* Finds the member with the given key: UTF-8 text without escapes and quotes, which may contain NUL. The last of
 * several duplicates wins, as in jq. Returns false and leaves *value unchanged if there is none or `object` is not an
 * object. */
bool fmt_json_member(struct esdb_text object, struct esdb_text key, struct esdb_text *value);

/* The same for a key that is a C string. */
static inline bool fmt_json_find(struct esdb_text object, const char *key, struct esdb_text *value) {
    return fmt_json_member(object, (struct esdb_text){key, strlen(key)}, value);
}

/* Returns the member's value, which is absent (at == NULL) if there is none. */
static inline struct esdb_text fmt_json_get(struct esdb_text object, const char *key) {
    struct esdb_text value = {NULL, 0};
    (void)fmt_json_find(object, key, &value);
    return value;
}

/* Returns the number of elements of an array or members of an object, including duplicates; 0 for other values. */
size_t fmt_json_count(struct esdb_text container);

/* Returns the first occurrence of `part` in `text`, or NULL. Like memmem(), with less start-up cost. */
const char *fmt_text_find(struct esdb_text text, struct esdb_text part);

/* ---- strings ---- */

/* Returns the body of a string, without quotes; empty if `string` is not a string. */
struct esdb_text fmt_json_body(struct esdb_text string);

/* Decodes the next character of a string's body at *at (< end), advances *at, and writes the character to `out` in
 * UTF-8. Returns the number of bytes, 1 .. 4. Combines surrogate pairs; a lone surrogate becomes U+FFFD. */
size_t fmt_json_next_character(const char **at, const char *end, char out[4]);

/* The same for an escape: *at points to its backslash. Returns 0 for a lone surrogate. */
size_t fmt_json_next_escape(const char **at, const char *end, char *out);

/* Compares the decoded `string` with the UTF-8 `text`, byte by byte: < 0, 0, > 0. For UTF-8 this is code point order,
 * as in jq. */
int fmt_json_string_compare(struct esdb_text string, struct esdb_text text);

/* Compares two strings by their decoded text. */
int fmt_json_string_order(struct esdb_text a, struct esdb_text b);

/* Returns whether `string` decodes to exactly `text`. */
bool fmt_json_string_equal(struct esdb_text string, struct esdb_text text);

/* Returns whether the decoded `string` begins with `text`. */
bool fmt_json_string_has_prefix(struct esdb_text string, struct esdb_text text);

/* Decodes `string` to `out`. Returns its length, or SIZE_MAX if it exceeds `room` (string.len is always enough). Lone
 * surrogates become U+FFFD. */
size_t fmt_json_decode(struct esdb_text string, char *out, size_t room);

/* Decodes as much of a string's body as fits, advances *at, and returns the length. It may stop inside a character, but not
 * inside an escape. */
size_t fmt_json_decode_part(const char **at, const char *end, char *out, size_t room);

/* Returns whether `string` contains the escape of a lone surrogate. */
bool fmt_json_has_lone_surrogate(struct esdb_text string);

#endif
