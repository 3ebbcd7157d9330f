/* upgrade.h: whether compaction may write what esdb 0.3 cannot read. A new store allows that. An older one allows it after
 * esdb-scavenge --upgrade, so that a nightly job never locks out an older program. FORMAT.md section 10, "Merging". */
#ifndef ES_RETENTION_UPGRADE_H
#define ES_RETENTION_UPGRADE_H

#include "libcore/esdb.h"

/* Gives the permission, for good. On a node of a cluster, it warns of what the other nodes may notice. */
int es_upgrade(esdb *db, struct esdb_error *err);

bool es_has_upgrade_permission(const esdb *db);

/* Returns whether the store has the permission and, in a cluster, all nodes are connected and recent enough. */
bool es_is_upgraded(const esdb *db);

/* Makes older versions refuse the store. Call it before writing anything that they would misread. */
int es_upgrade_use(esdb *db, struct esdb_error *err);

/* Returns how many segments merging would save, if es_is_upgraded() is false and they are many; otherwise 0. */
size_t es_upgrade_savings(esdb *db);

#endif
