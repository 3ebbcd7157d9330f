#include "cmd/scavenge/merge_reminder.h"

#include "cmd/common/cmd.h"
#include "libcore/ops/older_nodes.h"
#include "libcore/retention/upgrade.h"

static void name_older_node(void *context, struct esdb_text name) {
    (void)context;
    cmd_message("%.*s runs an older version of esdb-raftd", (int)name.len, name.at);
}

void cmd_remind_of_merging(esdb *db) {
    const size_t savings = es_upgrade_savings(db);
    if (savings == 0)
        return;
    if (!es_has_upgrade_permission(db)) {
        cmd_message("%zu small segments could be merged into others; once no esdb 0.3 or older uses this store, run "
                    "esdb-scavenge --upgrade on its host",
                    savings);
        return;
    }
    cmd_message("%zu small segments could be merged into others, but only while every node is connected and none runs "
                "esdb 0.3 or older; see esdb-cluster check",
                savings);
    /* esdb-cluster check reports a daemon that is down */
    (void)es_older_nodes(db, ES_PEER_PROTOCOL_CURRENT, name_older_node, NULL, NULL);
}
