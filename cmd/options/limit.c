/* limit.c: see limit.h. */
#include "cmd/options/limit.h"

#include "cmd/options/arguments.h"

struct cmd_limit cmd_limit(const char *name) {
    struct cmd_limit limit = {UINT64_MAX, UINT64_MAX};

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        struct esdb_error err = {0};
        bool is_position;
        uint64_t value;

        cmd_check_argument(g, es_parse_position_or_time(g->value, &is_position, &value, &err), &err);
        if (!is_position)
            limit.until_us = value;
        else if (value == UINT64_MAX)
            cmd_usage_error("%s: invalid value '%s'; use TIME, pos:POSITION", g->option, g->value);
        else
            limit.position = value;
    }
    return limit;
}
