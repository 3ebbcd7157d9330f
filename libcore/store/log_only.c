/* log_only.c: see log_only.h. */
#include "libcore/store/log_only.h"

#include "libcore/base/advice.h"
#include "libcore/base/error.h"
#include "libcore/base/warning.h"
#include "libcore/store/range_check.h"

static int refuse_archived(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_range_check check = {
        .reason = ESDB_LACK_REMOVED, .only_archived = true, .opens_no_archives = true, .is_for_append = true};
    struct esdb_error why = {0};
    const int rc = q->flags & ESDB_NO_ARCHIVE ? 0 : es_range_check(db, q, &check, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    return es_fail_stream(err, rc, fmt_text(why.stream_id),
                          "has archived events, which the condition of an append cannot read; read them first and name "
                          "the position after that or, %s",
                          ES_ADVICE("if only the log counts, add --no-archive"));
}

int es_refuse_blind_condition(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_range_check check = {
        .reason = ESDB_LACK_REMOVED, .reads_archives = true, .opens_no_archives = true, .is_for_append = true};
    struct esdb_error why = {0};
    int rc = refuse_archived(db, q, err);
    if (rc != 0 || es_is_accepted(ES_WARN_REMOVED_EVENTS))
        return rc;
    rc = es_range_check(db, q, &check, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    rc = es_failure(ES_WARN_REMOVED_EVENTS, "%s (" ES_DECISION_ADVICE ")", why.text);
    return es_fail(err, rc, "the condition cannot be checked: %s (%s)", why.text,
                   ES_ADVICE("to append even so, add --no-warn removed-events"));
}
