/* own_node.c: see own_node.h. */
#include "libcore/ops/own_node.h"

#include <stdlib.h>

#include "libcore/append/in_touch.h"
#include "libcore/append/remote.h"
#include "libcore/base/warning.h"
#include "libcore/files/segment.h"
#include "libcore/store/guard.h"
#include "libcore/token/withdrawn.h"

bool es_is_node(const esdb *db) {
    return db->settings.replicated;
}

int es_own_node_check(esdb *db, bool has_others, struct esdb_error *err) {
    return es_check_node(db, has_others ? ES_NODE_SILENCE_MS : ES_NODE_LONG_SILENCE_MS, err);
}

int es_own_node_up_to_date(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_check_up_to_date(db, ES_NODE_REPORT_MS, &why);
    if (rc == ESDB_EDENIED && !es_is_in_touch(db)) /* whoever may not ask the daemon can still read its stamp */
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: " ES_OUT_OF_TOUCH, db->path);
    return es_pass_on(err, rc, &why);
}

int es_own_node_catch_up(esdb *db, struct esdb_error *err) {
    return es_check_up_to_date(db, ES_NODE_CATCH_UP_MS, err);
}

bool es_own_node_may_answer(esdb *db) {
    return es_is_in_touch(db) || es_is_accepted(ES_WARN_STALE_NODE);
}

void es_own_node_is_checked_by_tool(void) {
    es_leave_reads_unchecked();
}

bool es_holds_replaced_segment(const esdb *db) {
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            if (es_segment_is_replaced(db, s))
                return true;
    return false;
}

void es_explain_waiting(esdb *db) {
    es_set_patience(db, ES_WAITS_AND_SAYS);
}

int es_confirm_at_once(esdb *db, int timeout_ms, struct esdb_error *err) {
    enum es_patience usual = es_set_patience(db, ES_GIVES_UP);
    int rc = esdb_confirm(db, timeout_ms, err);

    es_set_patience(db, usual);
    return rc;
}

static int check_token(const struct es_guard *g, esdb *db, struct esdb_error *err) {
    return es_check_withdrawn(db, g->version, g->context, err);
}

void es_append_for_token(esdb *db, const char *token) {
    static struct es_guard guard = {.check = check_token};
    char *ids;

    if (token) {
        guard.version = strtoll(token, &ids, 10);
        guard.context = ids;
    }
    es_set_guard(db, token ? &guard : NULL);
}
