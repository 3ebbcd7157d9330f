#include "libcore/ops/older_nodes.h"

#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/archive/locations/archive_policy.h"

static bool has_value(struct esdb_text object, const char *key, const char *json) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && fmt_text_is(value, json);
}

/* A daemon compares the others only with itself. It tells its own protocol and that of each older member. Where such a
 * number is missing, the member is older than 1.0. */
static bool is_older(struct esdb_text member, unsigned protocol) {
    const struct esdb_text spoken = fmt_json_get(member, "protocol");
    if (spoken.len > 0)
        return strtoul(spoken.at, NULL, 10) < protocol;
    return has_value(member, "self", "true") || has_value(member, "older_version", "true");
}

int es_older_nodes(esdb *db, unsigned protocol, void (*fn)(void *context, struct esdb_text name), void *context,
                   struct esdb_error *err) {
    struct fmt_json_walk members;
    struct esdb_text member;
    char *status;
    const int rc = esdb_cluster_ask(db, "status json", &status, err);
    if (rc < 0)
        return rc;
    fmt_json_walk_init(&members, fmt_json_get(fmt_text(status), "members"));
    while (fmt_json_element(&members, &member))
        if (is_older(member, protocol))
            fn(context, fmt_json_body(fmt_json_get(member, "name")));
    free(status);
    return 0;
}

struct node_search {
    struct esdb_text name;
    bool has_found;
};

static void compare_name(void *context, struct esdb_text name) {
    struct node_search *s = context;
    s->has_found |= fmt_text_equal(name, s->name);
}

const char *es_older_nodes_danger(esdb *db, struct esdb_text name) {
    struct es_archive_policies policies;
    struct node_search search = {.name = name};
    if (es_older_nodes(db, ES_PEER_PROTOCOL_1_0, compare_name, &search, NULL) == 0 && !search.has_found)
        return "";
    const bool may_have_some = es_archive_policies_load(db, &policies, NULL) < 0 || policies.in_force.len > 0;
    es_archive_policies_release(&policies);
    return may_have_some ? ES_IGNORES_ARCHIVE_POLICIES : "";
}
