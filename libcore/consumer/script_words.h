/* script_words.h: what the words of a script say. A word counts only as a whole, and only where it can name something to run. */
#ifndef ES_CONSUMER_SCRIPT_WORDS_H
#define ES_CONSUMER_SCRIPT_WORDS_H

#include "format/text/compare.h"

#define ES_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define ES_DIGITS "0123456789"

/* `list` has words with a space between them. */
bool es_is_listed(const char *list, struct esdb_text word);

/* For a language other than the shell's. Returns whether the script may hand a string to a shell or an interpreter, or has strings
 * that are hard to delimit. */
bool es_is_intricate(struct esdb_text script);

/* The others are for a shell's script. Returns whether `word`, which lies in it, is the name of a variable, the value of an
 * option, a part of a URL, or a file that output goes to. */
bool es_is_operand(const char *script, struct esdb_text word);

/* For a word in a quoted argument, with the text before and after it. Returns whether that reads like a sentence, not a command. */
bool es_is_among_words(const char *before, const char *after);

/* Returns whether the script may create a file, as it would to run that later. */
bool es_creates_file(const char *script);

/* Returns whether a command before `end` is named by a variable or a substitution, so that it may be a shell. */
bool es_has_unknown_command(const char *script, size_t end);

/* Returns the word that begins at `at`, with its quotes. */
struct esdb_text es_shell_word_at(const char *at);

/* Returns the last part of a path, which may have quotes and expansions. If a variable is all of it, and a placeholder is the next
 * argument, returns the variable's name. The length is 0 if the word may be an option or standard input. */
struct esdb_text es_find_file_name(struct esdb_text path);

/* Returns whether the script has `name` before the command that has it, as it would to write that file. Neither a test of the file
 * nor an earlier run of the same command counts. */
bool es_was_named(const char *script, const char *command, struct esdb_text name);

#endif
