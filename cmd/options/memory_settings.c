/* memory_settings.c: see memory_settings.h. */
#include "cmd/options/memory_settings.h"

#include "cmd/config/config.h"
#include "cmd/options/arguments.h"

/* A source only keeps values that its keys accept. */
static uint64_t setting(const struct cmd_config_source *from, const char *key, cmd_parser *parser, uint64_t otherwise) {
    const char *value = cmd_config_value_in(from, key);
    uint64_t n;

    return value && parser(value, &n, NULL) == 0 ? n : otherwise;
}

/* Returns whether watching is on. */
static bool take_settings(const struct cmd_config_source *from, struct esdb_memory_settings *s) {
    const char *watch = cmd_config_value_in(from, "memory.watch");

    esdb_memory_settings_init(s);
    s->elevated = (unsigned)setting(from, "memory.elevated", es_parse_number, s->elevated);
    s->critical = (unsigned)setting(from, "memory.critical", es_parse_number, s->critical);
    s->hysteresis = (unsigned)setting(from, "memory.hysteresis", es_parse_number, s->hysteresis);
    s->stall = (unsigned)setting(from, "memory.stall", es_parse_number, s->stall);
    s->wait_ms = setting(from, "memory.wait", es_parse_duration, s->wait_ms);
    s->cgroup = cmd_config_value_in(from, "memory.cgroup");
    s->command = cmd_config_value_in(from, "memory.command");
    return !(watch && cmd_is_false(watch));
}

void cmd_memory_settings(struct esdb_memory_settings *s) {
    take_settings(NULL, s);
}

int cmd_check_memory_settings(const struct cmd_config_source *from, struct esdb_error *err) {
    struct esdb_memory_settings s;
    struct esdb_memory m;

    return take_settings(from, &s) ? esdb_memory_measure(&s, &m, err) : 0;
}

void cmd_watch_memory(void) {
    struct esdb_memory_settings s;
    struct esdb_error err = {0};

    if (take_settings(NULL, &s) && esdb_memory_watch(&s, &err) != 0)
        cmd_usage_error("%s", err.text);
}
