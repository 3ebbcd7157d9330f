/* memory_settings.c: see memory_settings.h. */
#include "cmd/common/memory_settings.h"

#include "cmd/common/config.h"

/* Returns the setting as if it were an option, so that it is parsed like one. value NULL: not set. */
static struct cmd_args setting(const char *key) {
    return (struct cmd_args){.option = key, .value = cmd_config_value(key)};
}

static void take_percent(const char *key, unsigned *out) {
    struct cmd_args a = setting(key);

    if (a.value)
        *out = (unsigned)cmd_number_in(&a, 0, 100);
}

void cmd_memory_settings(struct esdb_memory_settings *s) {
    struct cmd_args wait = setting("memory.wait");

    esdb_memory_settings_init(s);
    take_percent("memory.elevated", &s->elevated);
    take_percent("memory.critical", &s->critical);
    take_percent("memory.hysteresis", &s->hysteresis);
    take_percent("memory.stall", &s->stall);
    if (wait.value)
        s->wait_ms = cmd_milliseconds(&wait);
    s->cgroup = setting("memory.cgroup").value;
    s->command = setting("memory.command").value;
}

void cmd_watch_memory(void) {
    struct cmd_args watch = setting("memory.watch");
    struct esdb_memory_settings s;
    struct esdb_error err = {0};

    if (watch.value && cmd_is_false(watch.value))
        return;
    cmd_memory_settings(&s);
    if (esdb_memory_watch(&s, &err) != 0)
        cmd_usage_error("%s", err.text);
}
