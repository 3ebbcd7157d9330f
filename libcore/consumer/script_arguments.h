/* script_arguments.h: which arguments of a command are scripts, and which values stay text inside them.
 *
 * Whoever may append chooses the names and ids that replace placeholders. In an ordinary argument they are only text, but in that
 * of "sh -c" they become part of a program. They cannot be quoted for it, because the user may have quoted the placeholder
 * already, and a script may pass it on to another shell. So a value is either put in as it is, or refused. */
#ifndef ES_CONSUMER_SCRIPT_ARGUMENTS_H
#define ES_CONSUMER_SCRIPT_ARGUMENTS_H

#include "format/text/compare.h"

/* Returns the word of argv, which ends with NULL, for the program that would interpret `value` at `offset` in argv[index]. NULL:
 * the value stays text there, or the program is not known to run scripts. */
const char *es_find_interpreter_of(char *const *argv, size_t index, size_t offset, struct esdb_text value);

/* Returns the word of argv for the program that has argv[index] as its script. NULL: none is known to. */
const char *es_find_runner_of(char *const *argv, size_t index);

/* Returns whether the value has only letters, digits and signs that no shell interprets. */
bool es_is_plain_value(struct esdb_text value);

#endif
