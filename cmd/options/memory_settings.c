/* memory_settings.c: see memory_settings.h. */
#include "cmd/options/memory_settings.h"

#include "cmd/config/config.h"
#include "cmd/options/arguments.h"
#include "libcore/base/error.h"
#include "libcore/observe/pressure_level.h"

/* Returns the value in the first usable source that has one, or NULL. */
static const char *text(const struct cmd_config *c, const char *key) {
    const char *value = NULL;

    for (const struct cmd_config_source *s = c->sources; !value && s < c->sources + c->count; s++)
        value = cmd_config_error(s) ? NULL : cmd_config_value_in(s, key);
    return value;
}

/* A source only keeps values that its keys accept. */
static uint64_t setting(const struct cmd_config *c, const char *key, cmd_parser *parser, uint64_t otherwise) {
    const char *value = text(c, key);
    uint64_t n;

    return value && parser(value, &n, NULL) == 0 ? n : otherwise;
}

/* Returns whether watching is on. */
static bool take_settings(const struct cmd_config *c, struct esdb_memory_settings *s) {
    const char *watch = text(c, "memory.watch");

    esdb_memory_settings_init(s);
    s->elevated = (unsigned)setting(c, "memory.elevated", es_parse_number, s->elevated);
    s->critical = (unsigned)setting(c, "memory.critical", es_parse_number, s->critical);
    s->hysteresis = (unsigned)setting(c, "memory.hysteresis", es_parse_number, s->hysteresis);
    s->stall = (unsigned)setting(c, "memory.stall", es_parse_number, s->stall);
    s->wait_ms = setting(c, "memory.wait", es_parse_duration, s->wait_ms);
    s->cgroup = text(c, "memory.cgroup");
    s->command = text(c, "memory.command");
    return !(watch && cmd_is_false(watch));
}

void cmd_memory_settings(struct esdb_memory_settings *s) {
    take_settings(cmd_config(), s);
}

int cmd_check_memory_settings(const struct cmd_config_source *from, struct esdb_error *err) {
    const struct cmd_config c = from ? (struct cmd_config){.sources = {*from}, .count = 1} : *cmd_config();
    struct esdb_memory_settings s;
    struct esdb_memory m;

    return take_settings(&c, &s) ? esdb_memory_measure(&s, &m, err) : 0;
}

static int apply(const struct cmd_config *c, struct esdb_error *err) {
    struct esdb_memory_settings s;
    bool is_on = take_settings(c, &s);

    uint64_t interval_ms = setting(c, "memory.interval", es_parse_duration, ES_PRESSURE_LOOK_MS);

    return es_pressure_watch(is_on ? &s : NULL, interval_ms, err);
}

void cmd_watch_memory(void) {
    struct esdb_error err = {0};

    if (apply(cmd_config(), &err) != 0)
        cmd_usage_error("%s", err.text);
}

/* The first source, the environment, is borrowed. */
static void release_files(struct cmd_config *c) {
    for (size_t i = 1; i < c->count; i++)
        cmd_config_source_release(&c->sources[i]);
}

int cmd_reload_memory_settings(struct esdb_error *err) {
    static struct cmd_config in_effect; /* owns the strings of the settings, once they were reloaded */
    struct cmd_config fresh = *cmd_config();
    int rc = 0;

    for (size_t i = 1; i < fresh.count; i++) {
        struct cmd_config_source *s = &fresh.sources[i];
        bool mattered = s->has_settings || (i < in_effect.count && in_effect.sources[i].has_settings);

        *s = (struct cmd_config_source){.name = s->name, .path = s->path};
        cmd_config_read_file(s, fresh.is_named);
        if (rc == 0 && cmd_config_error(s) && (s->has_settings || mattered))
            rc = es_fail(err, ESDB_EUSAGE, "%s", cmd_config_error(s));
    }
    if (rc == 0)
        rc = apply(&fresh, err);
    release_files(rc == 0 ? &in_effect : &fresh);
    if (rc == 0)
        in_effect = fresh;
    return rc;
}
