#include "cmd/select/from_option.h"

#include "cmd/select/link_option.h"
#include "libcore/request/selection.h"

struct es_from cmd_parse_from(const char *what, const char *text) {
    struct esdb_error err = {0};
    struct es_from from;

    if (es_parse_from(text, &from, &err) != 0)
        cmd_usage_error("%s: %s", what, err.text);
    return from;
}

int cmd_find_from(esdb *db, const struct es_from *from, uint64_t *position, struct esdb_error *err) {
    int rc = es_find_from(db, from, position, err);

    if (rc == 0)
        *position = cmd_within_link(*position);
    return rc;
}
