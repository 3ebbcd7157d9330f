/* jq_arguments.h: gives values to the variables of a jq program, by writing their definitions before it:
 *
 *   "ann" as $who | (-5) as $least |  .data.user == $who and .data.total > $least
 *
 * The result is an ordinary program. So whatever stores or sends a program keeps its arguments.
 * A value cannot become code, because it is checked to be strict JSON, which has no interpolation.
 *
 * Only variables that the program mentions are defined, in the order in which it mentions them. The stored text therefore does
 * not depend on the order of the arguments, or on those that are meant for another program of the same command. The definitions
 * contain no line break, so lines keep their numbers. A second space marks where the user's own text begins. */
#ifndef ES_FILTER_SYNTAX_JQ_ARGUMENTS_H
#define ES_FILTER_SYNTAX_JQ_ARGUMENTS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Checks an argument and adds it to `arguments`, a buffer that begins empty and then holds a JSON object. The value is a
 * string, or with `is_json` a JSON text. Errors: ESDB_EUSAGE, -ENOMEM. */
int es_jq_argument_add(struct es_buffer *arguments, struct esdb_text name, struct esdb_text value, bool is_json,
                       struct esdb_error *err);

/* Returns the program with its definitions, as a string that the caller frees, or NULL if memory is short. */
char *es_jq_bind(struct esdb_text program, const struct es_buffer *arguments);

/* Returns the user's own part of a program, for messages. If `variables` is not NULL, a JSON member with the value null is
 * added to it for each definition. These members have no meaning if the whole program is returned. */
struct esdb_text es_jq_own_text(struct esdb_text program, struct es_buffer *variables);

/* Warns if the program reads a variable of the environment, which is always null. `option` may be NULL. */
void es_jq_warn_of_environment(struct esdb_text program, const char *option);

#endif
