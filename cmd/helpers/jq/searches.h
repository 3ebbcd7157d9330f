/* searches.h: runs the searches of -E (libcore/filter/native/search.h) with Oniguruma, as jq's `test` does, except that
 * they also find the matches which that library would skip by mistake. */
#ifndef CMD_HELPERS_JQ_SEARCHES_H
#define CMD_HELPERS_JQ_SEARCHES_H

#include "cmd/helpers/jq/bytes.h"
#include "libcore/filter/native/regex.h"
#include "libcore/filter/native/search.h"

struct searches {
    struct es_pool memory;
    struct es_search *first;
    struct compiled_pattern *compiled; /* owned; the patterns of all searches, in their order */
    size_t count;
    struct bytes subject;
};

/* Compiles the searches of a condition. As in jq, an invalid pattern fails only when it is used. */
void searches_init(struct searches *s, struct esdb_text condition);

/* Returns whether all of them find something in the data, which is as jq_wire.h describes it. A failure sets the reason. */
enum es_regex_result searches_run(struct searches *s, struct esdb_text data);

#endif
