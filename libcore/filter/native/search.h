/* search.h: the searches of -E within a jq condition. They are saved as jq (es_grep_put_condition), which every version can run.
 * But jq is slow and prints numbers anew, so they are taken out of the condition when it is compiled.
 *
 * An event passes the condition if and only if each search has a pattern that matches its subject, and it passes the rest.
 * A search of --exclude must have no such pattern instead. */
#ifndef ES_FILTER_NATIVE_SEARCH_H
#define ES_FILTER_NATIVE_SEARCH_H

#include "libcore/base/pool.h"

/* How a search begins in jq, without and with --parse. Calls of `test` follow. Saved selectors have these very bytes. */
#define ES_SEARCH_IN(value) "(if .data != null then " value " | tostring else .data_base64 // \"\" | @base64d end | "
#define ES_SEARCH_IN_DATA ES_SEARCH_IN(".data")
#define ES_SEARCH_IN_LINE ES_SEARCH_IN("(.data | objects | .line | strings) // .data")
#define ES_SEARCH_NEGATION " | not" /* follows the calls in a search of --exclude */

struct es_search_pattern {
    struct esdb_text text;
    bool ignores_case;
    struct es_search_pattern *next;
};

struct es_search {
    struct es_search_pattern *patterns;
    bool is_parsed;
    bool excludes;                                      /* it then has no requirements, so only the helper decides */
    const struct es_requirements *for_ascii, *for_utf8; /* by the kind of subject (requirements.h); NULL: none */
    struct es_search *next;                             /* a link and its reader may have one each */
};

/* Finds the searches that a condition requires; *first is NULL if it has none. *rest is the condition with `true` in their
 * places. The results point into `memory` or the condition, which may be absent. -ENOMEM. */
int es_search_split(struct esdb_text condition, struct es_pool *memory, struct es_search **first,
                    struct esdb_text *rest);

/* Returns the text that is searched in JSON data: nothing for null, the characters of a string, and any other value as it is
 * stored, but with the escapes that jq would print. It points into the data or into `room`.
 * Absent: `size` is too small. ES_SUBJECT_ROOM is always enough. */
#define ES_SUBJECT_ROOM(data_len) (6 * (data_len) + 1)
struct esdb_text es_search_subject(const struct es_search *s, struct esdb_text data, char *room, size_t size);

/* The same with ES_SUBJECT_ROOM, and also for binary data in valid base 64. Returns whether the subject is UTF-8. */
bool es_search_decode(const struct es_search *s, struct esdb_text data, bool is_base64, char *room,
                      struct esdb_text *subject);

#endif
