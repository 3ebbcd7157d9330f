/* observe.h: telemetry of the node, and what it does under memory pressure. */
#ifndef RD_NODE_OBSERVE_H
#define RD_NODE_OBSERVE_H

#include <stdbool.h>

#include "libcore/esdb.h"

struct rd_daemon;

/* Reports the node's role, after it has changed. */
void rd_observe_role(const struct rd_daemon *d);

/* Periodically, once the node has a log, whose handle is db: reports changes of its health and shrinks its caches. */
void rd_observe_tick(struct rd_daemon *d, esdb *db);

/* Returns whether other nodes must wait to catch up or to be added: memory pressure is critical, and the cluster commits
 * without them. */
bool rd_others_must_wait(const struct rd_daemon *d);

#endif
