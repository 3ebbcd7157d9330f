/* lexer.h: the tokens of jq expressions, as far as predicates need them. */
#ifndef ES_FILTER_NATIVE_LEXER_H
#define ES_FILTER_NATIVE_LEXER_H

#include "format/event.h"
#include "format/text/compare.h"
#include "libcore/esdb.h"
#include "libcore/filter/native/path.h"

enum es_token_kind {
    ES_TOKEN_END,
    ES_TOKEN_FIELD, /* .name: text is the name */
    ES_TOKEN_DOT,   /* a dot alone */
    ES_TOKEN_NAME,
    ES_TOKEN_NUMBER,
    ES_TOKEN_STRING, /* text: its value */
    ES_TOKEN_PIECE,  /* a string up to an interpolation; text: its value so far */
    ES_TOKEN_FORMAT, /* @name: text is the name */
    ES_TOKEN_PIPE,
    ES_TOKEN_COMMA,
    ES_TOKEN_ALTERNATIVE, /* two slashes */
    ES_TOKEN_COMPARISON,  /* one of == != < <= > >= */
    ES_TOKEN_OPEN,        /* ( */
    ES_TOKEN_CLOSE,       /* ) */
    ES_TOKEN_BRACKET,     /* [ */
    ES_TOKEN_BRACKET_CLOSE,
    ES_TOKEN_BRACE, /* { */
    ES_TOKEN_BRACE_CLOSE,
    ES_TOKEN_QUESTION,
    ES_TOKEN_MINUS,
    ES_TOKEN_PLUS,
    ES_TOKEN_PRODUCT, /* one of * / % */
    ES_TOKEN_SEMICOLON,
    ES_TOKEN_COLON,
    ES_TOKEN_VARIABLE,     /* $name: text is the name. Only es_parser_next() tells it from ES_TOKEN_OTHER */
    ES_TOKEN_RECURSE,      /* two dots; likewise */
    ES_TOKEN_OPERATOR,     /* another binary operator of jq that cannot start an operand: = and updates */
    ES_TOKEN_OPEN_STRING,  /* an unterminated string */
    ES_TOKEN_NO_CHARACTER, /* a character that is invalid in jq programs outside strings */
    ES_TOKEN_OTHER,        /* anything that only jq understands */
};

struct es_token {
    enum es_token_kind kind;
    const char *at; /* its place in the expression */
    struct esdb_text text;
};

struct es_lexer {
    const char *start, *at, *end;
    char *room; /* for the text of strings; never longer than the expression */
};

/* Reads the next token. After ES_TOKEN_OTHER, further tokens are meaningless. */
void es_lexer_next(struct es_lexer *l, struct es_token *out);

/* Reads the rest of a string, if the last token is the parenthesis that ends an interpolation. */
void es_lexer_resume_string(struct es_lexer *l, struct es_token *out);

/* Reports an error at `at`, a place in the expression, with its character number, from 1, and the text there. Returns
 * ESDB_EUSAGE. */
int es_lexer_fail(const struct es_lexer *l, const char *at, const char *what, struct esdb_error *err);

#endif
