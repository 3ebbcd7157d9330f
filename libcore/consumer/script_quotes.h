/* script_quotes.h: what surrounds a place in a script: the quote that is open there and, in a shell's script, the words of the
 * command. Only common constructs are followed. Behind any other, the answer is that nothing is known. */
#ifndef ES_CONSUMER_SCRIPT_QUOTES_H
#define ES_CONSUMER_SCRIPT_QUOTES_H

#include <stdbool.h>
#include <stddef.h>

#include "format/text/compare.h"

enum { ES_SCRIPT_WORDS_MAX = 32, ES_SCRIPT_WORD_ROOM = 256 };

struct es_shell_place {
    char quote;                 /* 0: none is open, or that is not certain */
    bool is_comment;            /* certainly */
    size_t document;            /* where the here-document begins that certainly has the place as its text; 0: none */
    struct esdb_text delimiter; /* of that */
    size_t unread_begin,
        unread_end; /* the text before the place that may belong to its command, but is not in `words` */
    size_t count;   /* of `words`; 0: they are not known */
    char words[ES_SCRIPT_WORDS_MAX][ES_SCRIPT_WORD_ROOM]; /* without their quotes; the last one ends at the place */
};

void es_find_shell_place(const char *script, size_t offset, struct es_shell_place *out);

/* For a language with strings in one of `quotes`. Returns the quote that is open at `offset`. 0: none is, or one of the
 * characters `unsure` comes earlier outside a string. */
char es_find_string_quote(const char *script, size_t offset, const char *quotes, const char *unsure);

#endif
