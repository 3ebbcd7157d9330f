/* jq_words.h: splits any text into the words of jq, to see what a program mentions outside its strings and comments.
 *
 * It accepts every text and checks no syntax, so nothing is evaluated on the strength of it. */
#ifndef ES_BASE_JQ_WORDS_H
#define ES_BASE_JQ_WORDS_H

#include "format/text/compare.h"
#include "libcore/esdb.h"

enum es_jq_word_kind {
    ES_JQ_WORD_END,
    ES_JQ_WORD_NAME,     /* a function, a keyword or the key of an object */
    ES_JQ_WORD_VARIABLE, /* its text is the name, without the dollar sign */
    ES_JQ_WORD_PATH,     /* one or more names with a dot before each: .data.total */
    ES_JQ_WORD_NUMBER,   /* without its sign */
    ES_JQ_WORD_STRING,   /* a string, or a part of one before or after the parentheses of an interpolation */
    ES_JQ_WORD_SIGN,     /* an operator, or any other character */
};

struct es_jq_word {
    enum es_jq_word_kind kind;
    struct esdb_text text; /* points into the program */
};

/* To begin, set `rest` to the program and everything else to zero. A copy can be used to look ahead. */
struct es_jq_words {
    struct esdb_text rest;
    struct es_jq_word word, previous;
    uint64_t interpolations; /* a bit for each open parenthesis, the innermost lowest: it interrupts a string */
    bool is_in_string;
};

/* Moves on to the next word. Returns false at the end of the program. */
bool es_jq_words_next(struct es_jq_words *w);

/* Returns the word that follows the current one. */
struct es_jq_word es_jq_words_peek(const struct es_jq_words *w);

/* Returns whether the word is this name or sign. */
bool es_jq_word_is(struct es_jq_word word, const char *text);

/* Returns the length of the name at the beginning of the text, or 0 if there is none. */
size_t es_jq_name_length(struct esdb_text text);

#endif
