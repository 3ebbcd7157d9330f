/* option.h: one row for each option. Parsing, --help, --help=options and so the completions, the settings that stand for options,
 * what a client may pass by address, the parameters of the REST routes and /openapi.json all come from it. */
#ifndef ES_OPTIONS_OPTION_H
#define ES_OPTIONS_OPTION_H

#include <stdbool.h>
#include <stddef.h>

enum es_option_flags {
    ES_ONCE = 1 << 0, /* a second one on the command line is an error */

    /* Its scope. Without one of these, it works only on a store's directory, and a server refuses it. An option that names a
     * file or a command must never be passed on to a server. */
    ES_ON_CLIENT = 1 << 1,       /* it concerns the client's host, and is not sent */
    ES_BY_ADDRESS = 1 << 2,      /* the server passes it on to its tool */
    ES_BARE_BY_ADDRESS = 1 << 3, /* likewise, but only without its optional argument; as a parameter it is a switch */
    ES_REST = 1 << 4,            /* a parameter of the routes that name its table */
    ES_REMOTE = ES_BY_ADDRESS | ES_REST,

    /* As a parameter. */
    ES_REPEATS = 1 << 5,
    ES_REQUIRED = 1 << 6,
    ES_OPERAND = 1 << 7,      /* for the tool it is an operand, not an option */
    ES_BY_TOOL = 1 << 8,      /* the server does not evaluate it in its own process: the route runs its tool */
    ES_NOT_FOR_TOOL = 1 << 9, /* only the server evaluates it */
};

/* A table ends with {0}. A row that ends with its help names that member (.help =), or the compiler misses the others. */
struct es_option {
    char short_name;      /* 0: none */
    const char *name;     /* NULL: none */
    const char *argument; /* "N": required; "[SECONDS]": optional, only as --name=SECONDS; NULL: a switch;
                           * "NAME VALUE": two words, which the tool gets as NAME=VALUE */
    const char *help;     /* one line, begins in lower case, no full stop */
    int id;               /* for shared code that takes options one by one; 0: the tool asks for it by name */
    unsigned flags;
    const char *rest_help, *rest_argument; /* as a parameter; NULL: the same */
    const char *actions;                   /* of its tool that take it, as a message lists them; NULL: all */
    const char *
        other_names; /* what other programs call it, like "--format -F": advice for an unknown option, never accepted */
};

static inline const char *es_rest_argument(const struct es_option *o) {
    if (o->flags & ES_BARE_BY_ADDRESS)
        return NULL;
    return o->rest_argument ? o->rest_argument : o->argument;
}

struct es_option_group {
    const char *title; /* of its section in the help; NULL ends the list of groups */
    const struct es_option *options;
};

/* Returns the row with this name, or NULL. */
const struct es_option *es_option_find(const struct es_option *table, const char *name);

/* Returns whether a list like "a, b" or "a b" contains the word. The list may be NULL. */
bool es_has_word(const char *list, const char *word);

#endif
