/* builtins.h: what the built-in functions of jq 1.6 to 1.8 do with their input, according to jq's manual. */
#ifndef ES_FILTER_PRUNE_BUILTINS_H
#define ES_FILTER_PRUNE_BUILTINS_H

#include <stdbool.h>

#include "libcore/esdb/text.h"

enum es_builtin_role {
    ES_ROLE_UNKNOWN,
    ES_ROLE_READS_ALL,
    ES_ROLE_TAKES_PATHS,   /* reads all of it, and evaluates its argument as a path expression */
    ES_ROLE_READS_TYPE,    /* reads at most its type, and gives it to its arguments */
    ES_ROLE_READS_KEYS,    /* reads its keys or counts its elements, and gives it to its arguments */
    ES_ROLE_READS_CLOCK,   /* does not read it, and may return something else each time */
    ES_ROLE_SELECTS,       /* returns it or nothing, depending on its type or on a condition */
    ES_ROLE_TAKES_ELEMENT, /* returns one of its elements */
    ES_ROLE_MAPS,          /* gives each of its elements to its argument */
    ES_ROLE_PIPES,         /* gives it to its first argument, and the outputs of that to the second */
};

enum es_builtin_role es_builtin_role(struct esdb_text name, unsigned arguments);

/* Returns whether jq may translate syntax into a call of this name, as `..` into `recurse`. A program that defines such a
 * function changes the meaning of that syntax. */
bool es_builtin_is_implicit(struct esdb_text name);

#endif
