/* second_look.h: keeps a node that is behind from answering that there is nothing to change.
 *
 * The leader checks a change that is written, but nobody checks one that is not. So a change that finds nothing to do, or a reason
 * to refuse, confirms that its node is up to date, and looks again. Only then does that answer count.
 *
 *     struct es_change_look look = {.db = db};
 *     do
 *         rc = try_change(db, &look.why);
 *     while (es_needs_second_look(&look, &rc));
 *     return es_pass_on(err, rc, &look.why);
 *
 * Changes of schemas, links and issuers do without this, because they call esdb_confirm() before their first look. */
#ifndef ES_APPEND_SECOND_LOOK_H
#define ES_APPEND_SECOND_LOOK_H

#include "libcore/base/error.h"

struct es_change_look {
    esdb *db;
    bool is_confirmed; /* the answer of the next look counts */
    struct esdb_error why;
};

/* Takes the result of a look, and returns whether to look again. That is so once, on a node, after ESDB_END (nothing to do),
 * ESDB_ENOTFOUND or ESDB_ECONFLICT. If the node cannot confirm, *rc and l->why become the error of esdb_confirm(). */
bool es_needs_second_look(struct es_change_look *l, int *rc);

/* For a change that writes what it has read, such as an old limit or the end of the log: confirms beforehand, on a node. */
int es_confirm_before_look(esdb *db, struct esdb_error *err);

#endif
