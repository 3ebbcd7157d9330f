/* backup_begin.c: makes sure that a backup will see everything that was committed. */
#include "cmd/backup/backup_actions.h"
#include "libcore/base/wait.h"
#include "libcore/files/lock_probe.h"
#include "libcore/ops/own_node.h"

#define CONFIRM_MS 5000

/* Makes the events of a killed writer visible. Events that another process is still syncing have not been acknowledged, so a backup
 * is complete without them. */
static int include_left_events(esdb *db, struct esdb_error *err) {
    const bool were_fixed = es_fix_wait_limits(true);
    const int rc = esdb_confirm(db, CONFIRM_MS, err);
    es_fix_wait_limits(were_fixed);
    return rc == ESDB_EUNAVAILABLE && es_lock_is_held(db, ES_LOCK_SYNC) ? 0 : rc;
}

uint64_t cmd_backup_begin(esdb *db) {
    struct esdb_error err = {0};
    uint64_t complete_us = es_clock_us();
    if (es_own_node_catch_up(db, &err) != 0) {
        es_warn(ES_WARN_STALE_NODE, ES_STALE_BACKUP_WARNING, err.text);
        complete_us = 0;
    } else if (!es_is_node(db) && include_left_events(db, &err) < 0) {
        es_warn(ES_WARN_STALE_NODE, "the backup may lack the newest events: %s", err.text);
    }
    return complete_us;
}
