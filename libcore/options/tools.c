/* tools.c: see tools.h. */
#include "libcore/options/tools.h"

const struct es_option_group *es_served_tool(const char *name) {
    static const struct {
        const char *name;
        const struct es_option_group *groups;
    } tools[] = {
        {"esdb-read", es_read_groups},     {"esdb-tail", es_tail_groups},         {"esdb-fold", es_fold_groups},
        {"esdb-stream", es_stream_groups}, {"esdb-snapshot", es_snapshot_groups}, {"esdb-sub", es_sub_groups},
        {"esdb-trace", es_trace_groups},   {"esdb-stat", es_stat_groups},         {"esdb-schema", es_schema_groups},
        {"esdb-link", es_link_groups},     {"esdb-scavenge", es_scavenge_groups},
    };

    for (size_t i = 0; i < sizeof tools / sizeof *tools; i++)
        if (strcmp(tools[i].name, name) == 0)
            return tools[i].groups;
    return NULL;
}

bool es_allows_by_address(const struct es_option_group *tool, const char *name, bool has_value) {
    const struct es_option *o = NULL;

    for (const struct es_option_group *g = tool; g->title && !o; g++)
        o = es_option_find(g->options, name);
    if (!o)
        return false;
    if (has_value)
        return o->flags & ES_BY_ADDRESS && o->argument;
    if (o->argument && o->argument[0] != '[')
        return false; /* the tool would take the next word for its value */
    return o->flags & (ES_BY_ADDRESS | ES_BARE_BY_ADDRESS);
}
