/* schema_options.c: the options of esdb-schema. By address, the content of the files is the tool's input. */
#include "libcore/options/tools.h"

const struct es_option es_schema_definition_options[] = {
    {0, "version", "N", "the current version of the type", .flags = ES_ONCE | ES_BY_ADDRESS,
     .actions = "register test"},
    {0, "step", "FROM=FILE", "jq program that turns an event of version FROM into the next", .flags = ES_ON_CLIENT,
     .actions = "register test"},
    {0, "step-jq", "FROM=PROGRAM", "the same, given inline; leave out a step that changes nothing",
     .flags = ES_ON_CLIENT, .actions = "register test"},
    {0, "renamed-from", "TYPE", "an earlier name of the type; repeatable", .flags = ES_BY_ADDRESS,
     .actions = "register test"},
    {0, "check", "FILE", "jq program that yields true for a valid event of the current version",
     .flags = ES_ONCE | ES_ON_CLIENT, .actions = "register test", .other_names = "--schema"},
    {0, "check-with", "NAME", "check with the command esdb/checks/NAME in ~/.config or /etc", .flags = ES_ONCE,
     .actions = "register test"},
    {0, "example", "FILE", "events of any version that must pass the steps and the check; repeatable",
     .flags = ES_ON_CLIENT, .actions = "register test"},
    {0},
};

static const struct es_option other_options[] = {
    {0, "description", "TEXT", "with register: what the type means; it stays until another is given",
     .flags = ES_ONCE | ES_BY_ADDRESS, .actions = "register"},
    {0, "replace", NULL, "with register: replace another definition of the same version", .flags = ES_BY_ADDRESS,
     .actions = "register", .other_names = "--force --overwrite"},
    {0, "program", "WHICH", "with get: print only a jq program: the number of a step, or check",
     .flags = ES_ONCE | ES_BY_ADDRESS, .actions = "get"},
    {0, "off", NULL, "with enforce: remove the type or pattern from the enforced ones", .flags = ES_BY_ADDRESS,
     .actions = "enforce"},
    {0, "json", NULL, "with list: JSON even on a terminal", .flags = ES_BY_ADDRESS, .actions = "list"},
    ES_TABLE_OPTIONS("list"),
    {'t', "type", "TYPE", "with check and upcast: the type of events that have none", .flags = ES_ONCE | ES_BY_ADDRESS,
     .actions = "check upcast"},
    {'q', "quiet", NULL, "with register, check and test: print only errors", .flags = ES_BY_ADDRESS,
     .actions = "register check test"},
    {0},
};

const struct es_option_group es_schema_groups[] = {
    {"Definition (register, test)", es_schema_definition_options},
    {"Other options", other_options},
    {"Time (actions that change nothing)", es_as_of_options},
    ES_GROUP_STORE,
    ES_GROUP_COLOR,
    ES_GROUP_WARNINGS,
    {0},
};
