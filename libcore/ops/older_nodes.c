#include "libcore/ops/older_nodes.h"

#include <stdlib.h>

#include "format/text/json_path.h"

static bool has_value(struct esdb_text object, const char *key, const char *json) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && fmt_text_is(value, json);
}

/* A daemon of version 0.4 or earlier does not have the field, not even for itself. */
static bool is_older(struct esdb_text member) {
    if (has_value(member, "self", "true"))
        return !has_value(member, "older_version", "false");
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
