#include "libcore/replica/older_nodes.h"

#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/replica/peer_protocol.h"

/* A daemon compares the others only with itself. It tells its own protocol and that of each older member. */
static bool is_older(struct esdb_text member) {
    const struct esdb_text spoken = fmt_json_get(member, "protocol");
    return spoken.len > 0 && strtoul(spoken.at, NULL, 10) < ES_PEER_PROTOCOL_CURRENT;
}

int es_older_nodes(esdb *db, void (*fn)(void *context, struct esdb_text name), void *context, struct esdb_error *err) {
    struct fmt_json_walk members;
    struct esdb_text member;
    char *status;
    const int rc = esdb_cluster_ask(db, "status json", &status, err);
    if (rc < 0)
        return rc;
    fmt_json_walk_init(&members, fmt_json_get(fmt_text(status), "members"));
    while (fmt_json_element(&members, &member))
        if (is_older(member))
            fn(context, fmt_json_body(fmt_json_get(member, "name")));
    free(status);
    return 0;
}
