/* query_check.c: esdb_query_check(), which gives a binding the checks that the tools make before they read. */
#include "libcore/base/warning.h"
#include "libcore/filter/union.h"
#include "libcore/ops/joined_types.h"
#include "libcore/ops/range_before_store.h"

static int check_dates(esdb *db, const struct esdb_query *q, const char *since, const char *until) {
    struct es_pool memory = {0};
    struct es_union u = {0};
    const bool is_valid = !q->match.at || es_union_parse(&memory, q->match, &u, NULL) == 0; /* the read reports it */
    const struct es_written_range range = {since, until, .is_parsed = u.parse.at != NULL, .may_read_all = true};
    const int rc = is_valid && !u.log_time.at ? es_check_append_time(db, q, range) : 0;

    es_pool_release(&memory);
    return rc;
}

int esdb_query_check(esdb *db, const struct esdb_query *q, const char *since, const char *until,
                     struct esdb_error *err) {
    struct es_audience heard = {0};

    if (es_check_joined_types(db, q) != 0)
        heard.failed = ES_WARNING_BIT(ES_WARN_DOUBTFUL_ARGUMENT);
    else if ((since || until) && check_dates(db, q, since, until) != 0)
        heard.failed = ES_WARNING_BIT(ES_WARN_APPEND_TIME);
    return es_audience_check(&heard, err);
}
