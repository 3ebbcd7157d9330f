/* regex.h: jq's functions of regular expressions, on top of an engine that the caller provides. The library has no engine,
 * because a user's regular expression may only run in the sandbox: cmd/helpers/jq/oniguruma.h is the only one. */
#ifndef ES_FILTER_NATIVE_REGEX_H
#define ES_FILTER_NATIVE_REGEX_H

#include "libcore/filter/native/node.h"

#define ES_REGEX_GROUPS_MAX 64u /* including group 0, which is the whole match */

/* The bytes that a group has matched. Both are -1 if it took no part in the match. */
struct es_regex_span {
    int begin, end;
};

enum es_regex_result { ES_SEARCH_FOUND, ES_SEARCH_NOT_FOUND, ES_SEARCH_FAILED };

/* A compiled pattern. It belongs to its engine, and one thread may use it at a time. */
struct es_regex_pattern {
    /* Finds the first match that begins at byte `from` or later. Sets a span for each group, unless `spans` is NULL. */
    enum es_regex_result (*search)(struct es_regex_pattern *p, struct esdb_text text, size_t from,
                                   struct es_regex_span *spans);
    unsigned groups;
    struct esdb_text name[ES_REGEX_GROUPS_MAX]; /* absent for a group without one; no two are equal */
};

struct es_regex_engine {
    /* `flags` are jq's, and g has no effect. NULL: libjq must do this pattern, for example to say what is wrong with it. */
    struct es_regex_pattern *(*compile)(struct es_regex_engine *engine, struct esdb_text pattern,
                                        struct esdb_text flags);
};

/* Like es_predicate_compile(), but constant regular expressions are common forms too. The engine must outlive *out. */
int es_predicate_compile_with(struct esdb_text expr, struct es_regex_engine *engine, struct es_predicate **out);

/* ---- for the parser ---- */

/* Returns whether a function of this name takes a regular expression, if it has this many arguments. */
bool es_regex_is_function(struct esdb_text name, unsigned arguments);

/* Completes an ES_NODE_REGEX for such a call, whose children are the arguments. Only a replacement remains as a child.
 * *is_array: the node's output is an array of the call's outputs. Returns false if libjq must do the call. */
bool es_regex_compile(struct es_node *n, struct esdb_text name, struct es_regex_engine *engine, struct es_pool *memory,
                      bool *is_array);

#endif
