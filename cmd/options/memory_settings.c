/* memory_settings.c: see memory_settings.h. */
#include "cmd/options/memory_settings.h"

#include "cmd/config/config.h"
#include "cmd/options/arguments.h"

/* Returns the setting as if it were an option, so that it is parsed like one. value NULL: not set. */
static struct cmd_args setting(const struct cmd_config_source *from, const char *key) {
    return (struct cmd_args){.option = key, .value = cmd_config_value_in(from, key)};
}

static void take_percent(const struct cmd_config_source *from, const char *key, unsigned *out) {
    struct cmd_args a = setting(from, key);

    if (a.value)
        *out = (unsigned)cmd_number_in(&a, 0, 100);
}

/* Returns whether watching is on. */
static bool take_settings(const struct cmd_config_source *from, struct esdb_memory_settings *s) {
    struct cmd_args wait = setting(from, "memory.wait");
    const char *watch = cmd_config_value_in(from, "memory.watch");

    esdb_memory_settings_init(s);
    take_percent(from, "memory.elevated", &s->elevated);
    take_percent(from, "memory.critical", &s->critical);
    take_percent(from, "memory.hysteresis", &s->hysteresis);
    take_percent(from, "memory.stall", &s->stall);
    if (wait.value)
        s->wait_ms = cmd_milliseconds(&wait);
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
