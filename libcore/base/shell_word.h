/* shell_word.h: quotes a text as one word of the shell, for the commands that messages advise. */
#ifndef ES_BASE_SHELL_WORD_H
#define ES_BASE_SHELL_WORD_H

#include "format/text/compare.h"
#include "libcore/base/buffer.h"

/* Adds the word, which is quoted only if necessary. What a terminal would not show as it is gets the form $'\ooo'. */
void es_shell_word_add(struct es_buffer *out, struct esdb_text text);

/* The same as a string for a message, valid until the end of the enclosing block. A word that is too long for any message
 * becomes "...", since a part of it would name something else. */
#define ES_SHELL_TEXT(text) es_shell_word((text), (char[ES_SHELL_WORD_ROOM]){0})
#define ES_SHELL_WORD(string) ES_SHELL_TEXT(fmt_text(string))

/* For the first operand, where no option follows: a word that begins with a dash gets "-- " before it. */
#define ES_SHELL_OPERAND(string) es_shell_operand((string), (char[ES_SHELL_WORD_ROOM + 3]){0})

#define ES_SHELL_WORD_ROOM 1024
const char *es_shell_word(struct esdb_text text, char room[ES_SHELL_WORD_ROOM]);
const char *es_shell_operand(const char *string, char room[ES_SHELL_WORD_ROOM + 3]);

#endif
