/* compare.h: making borrowed strings, and comparing them byte by byte. An absent text equals an empty one. Header only. */
#ifndef FMT_TEXT_COMPARE_H
#define FMT_TEXT_COMPARE_H

#include <stdbool.h>
#include <string.h>

#include "libcore/esdb/text.h"

/* The length and the text of a string literal. */
#define FMT_LEN(literal) (sizeof("" literal) - 1)
#define FMT_TEXT(literal) ((struct esdb_text){(literal), FMT_LEN(literal)})

/* NULL is an absent text. */
static inline struct esdb_text fmt_text(const char *string) {
    return (struct esdb_text){string, string ? strlen(string) : 0};
}

static inline bool fmt_is_digit(char c) {
    return c >= '0' && c <= '9';
}

static inline bool fmt_begins(const char *string, const char *prefix) {
    return strncmp(string, prefix, strlen(prefix)) == 0;
}

static inline bool fmt_text_equal(struct esdb_text a, struct esdb_text b) {
    return a.len == b.len && (a.len == 0 || memcmp(a.at, b.at, a.len) == 0);
}

static inline bool fmt_text_is(struct esdb_text text, const char *word) {
    return fmt_text_equal(text, (struct esdb_text){word, strlen(word)});
}

static inline bool fmt_text_begins(struct esdb_text text, const char *prefix) {
    return text.len >= strlen(prefix) && memcmp(text.at, prefix, strlen(prefix)) == 0;
}

/* Removes the prefix, if the text begins with it. */
static inline bool fmt_text_skip(struct esdb_text *text, const char *prefix) {
    if (!fmt_text_begins(*text, prefix))
        return false;
    *text = (struct esdb_text){text->at + strlen(prefix), text->len - strlen(prefix)};
    return true;
}

static inline bool fmt_text_ends(struct esdb_text text, const char *suffix) {
    return text.len >= strlen(suffix) && memcmp(text.at + text.len - strlen(suffix), suffix, strlen(suffix)) == 0;
}

/* Returns < 0, 0 or > 0. A prefix comes before the longer text. */
static inline int fmt_text_compare(struct esdb_text a, struct esdb_text b) {
    size_t len = a.len < b.len ? a.len : b.len;
    int order = len ? memcmp(a.at, b.at, len) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

/* The same for qsort() and bsearch() on an array of struct esdb_text. */
static inline int fmt_text_order(const void *a, const void *b) {
    return fmt_text_compare(*(const struct esdb_text *)a, *(const struct esdb_text *)b);
}

#endif
