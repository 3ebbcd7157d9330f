#include "libcore/ops/older_nodes.h"

#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/archive/archive_policy.h"

static bool has_value(struct esdb_text object, const char *key, const char *json) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && fmt_text_is(value, json);
}

/* A daemon compares the others only with itself. Before version 1.0, it did not tell its own protocol. */
static bool is_older(struct esdb_text member) {
    if (has_value(member, "self", "true"))
        return fmt_json_get(member, "protocol").len == 0;
    return has_value(member, "older_version", "true");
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

const char *es_older_nodes_danger(esdb *db) {
    struct es_archive_policies policies;
    const bool may_have_some = es_archive_policies_load(db, &policies, NULL) < 0 || policies.in_force.len > 0;
    es_archive_policies_release(&policies);
    return may_have_some ? ES_IGNORES_ARCHIVE_POLICIES : "";
}
