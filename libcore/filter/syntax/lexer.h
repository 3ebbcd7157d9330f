/* lexer.h: splits any text into the words of jq. It accepts every text and checks no syntax. */
#ifndef ES_FILTER_SYNTAX_LEXER_H
#define ES_FILTER_SYNTAX_LEXER_H

#include "format/text/compare.h"
#include "libcore/esdb.h"

enum es_jq_word_kind {
    ES_JQ_WORD_END,
    ES_JQ_WORD_NAME,     /* a function, a keyword or the key of an object */
    ES_JQ_WORD_VARIABLE, /* its text is the name, without the dollar sign */
    ES_JQ_WORD_FORMAT,   /* @name */
    ES_JQ_WORD_PATH,     /* one or more names with a dot before each: .data.total */
    ES_JQ_WORD_NUMBER,   /* without its sign */
    ES_JQ_WORD_STRING,   /* a string, or a part of one before or after the parentheses of an interpolation */
    ES_JQ_WORD_SIGN,     /* an operator, or any other character */
};

struct es_jq_word {
    enum es_jq_word_kind kind;
    struct esdb_text text; /* points into the program */
    const char *at;        /* where the word begins */
};

/* To begin, set `rest` to the program and everything else to zero. A copy can be used to look ahead. */
struct es_jq_words {
    struct esdb_text rest;
    struct es_jq_word word, previous;
    uint64_t interpolations; /* a bit for each open parenthesis, the innermost lowest: it interrupts a string */
    bool is_in_string;
    bool has_comments; /* so far; or carriage returns, which jq 1.6 refuses */
    bool is_ambiguous; /* versions of jq disagree on where one of the comments ends */
};

/* Moves on to the next word. Returns false at the end of the program. */
bool es_jq_words_next(struct es_jq_words *w);

/* Returns the word that follows the current one. */
struct es_jq_word es_jq_words_peek(const struct es_jq_words *w);

/* Returns whether the word is this name or sign. */
bool es_jq_word_is(struct es_jq_word word, const char *text);

/* The same for several of them, with a space between each two. */
bool es_jq_word_is_among(struct es_jq_word word, const char *texts);

/* Returns the length of the name at the beginning of the text, or 0 if there is none. */
size_t es_jq_name_length(struct esdb_text text);

#endif
