/* memory_settings.c: see memory_settings.h. */
#include "cmd/common/memory_settings.h"

/* Returns the setting as if it were an option, so that it is parsed and refused like one. value NULL: not set. */
static struct cmd_args setting(const char *variable) {
    const char *value = getenv(variable);

    return (struct cmd_args){.option = variable, .value = value && *value ? value : NULL};
}

static void take_percent(const char *variable, unsigned *out) {
    struct cmd_args a = setting(variable);

    if (a.value)
        *out = (unsigned)cmd_number_in(&a, 0, 100);
}

void cmd_memory_settings(struct esdb_memory_settings *s) {
    struct cmd_args wait = setting("ESDB_MEMORY_WAIT");

    esdb_memory_settings_init(s);
    take_percent("ESDB_MEMORY_ELEVATED", &s->elevated);
    take_percent("ESDB_MEMORY_CRITICAL", &s->critical);
    take_percent("ESDB_MEMORY_HYSTERESIS", &s->hysteresis);
    take_percent("ESDB_MEMORY_STALL", &s->stall);
    if (wait.value)
        s->wait_ms = cmd_milliseconds(&wait);
    s->cgroup = setting("ESDB_MEMORY_CGROUP").value;
    s->command = setting("ESDB_MEMORY_COMMAND").value;
}

void cmd_watch_memory(void) {
    struct cmd_args watch = setting("ESDB_MEMORY_WATCH");
    struct esdb_memory_settings s;
    struct esdb_error err = {0};

    if (watch.value && cmd_choice(&watch, "no, yes") == 0)
        return;
    cmd_memory_settings(&s);
    if (esdb_memory_watch(&s, &err) != 0)
        cmd_usage_error("%s", err.text);
}
