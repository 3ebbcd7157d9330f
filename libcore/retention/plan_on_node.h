/* plan_on_node.h: a node removes events only by a log that a majority has just confirmed, because what it removes is gone from
 * the whole cluster, and the policies, size limits and subscriptions may have changed while it was away. */
#ifndef ES_RETENTION_PLAN_ON_NODE_H
#define ES_RETENTION_PLAN_ON_NODE_H

#include "libcore/esdb.h"

/* Comes before a plan reads the log. If the log cannot be confirmed, the plan can be shown, but not applied. A handle that only
 * reads does not ask, so that a dry run never waits. */
void es_plan_confirm_log(esdb *db, esdb_plan *p);

/* Comes before a plan is applied. ESDB_EUNAVAILABLE: it would remove events, but the log was not confirmed when it was made, or
 * is not now. ESDB_ECONFLICT: it follows a policy or a size limit that has changed since. */
int es_plan_check_current(esdb *db, const esdb_plan *p, struct esdb_error *err);

#endif
