/* config.c: see config.h. */
#include "cmd/config/config.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HIDDEN_FILE "ESDB_HIDDEN_CONFIG" /* what $ESDB_CONFIG was before it was hidden; empty: not set */

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* NULL: the user has no home directory. */
static const char *user_file(void) {
    static char path[PATH_MAX];
    const char *base = variable("XDG_CONFIG_HOME"), *home = variable("HOME");
    if (base && base[0] == '/')
        snprintf(path, sizeof path, "%s/esdb/config.yaml", base);
    else if (home && home[0] == '/')
        snprintf(path, sizeof path, "%s/.config/esdb/config.yaml", home);
    return path[0] ? path : NULL;
}

static void add_file(struct cmd_config *c, const char *name, const char *path) {
    if (!path)
        return;
    c->sources[c->count] = (struct cmd_config_source){.name = name, .path = path};
    cmd_config_read_file(&c->sources[c->count++], c->is_named);
}

const struct cmd_config *cmd_config(void) {
    static struct cmd_config c;
    if (c.count > 0)
        return &c;
    const char *named = variable("ESDB_CONFIG"), *system = variable("ESDB_CONFIG_SYSTEM");
    c.sources[c.count++].name = "environment";
    cmd_config_read_environment(&c.sources[0]);
    c.is_named = named != NULL;
    if (named) {
        add_file(&c, "file", named);
    } else {
        add_file(&c, "user", user_file());
        add_file(&c, "system", system ? system : "/etc/esdb/config.yaml");
    }
    return &c;
}

static const struct cmd_config_entry *find(const struct cmd_config_source *s, const struct cmd_key *key) {
    for (size_t i = 0; i < s->entry_count; i++)
        if (s->entries[i].key == key)
            return &s->entries[i];
    return NULL;
}

const struct cmd_config_source *cmd_config_source_of(const struct cmd_key *key) {
    const struct cmd_config *c = cmd_config();
    for (size_t i = 0; i < c->count; i++)
        if (find(&c->sources[i], key) && !cmd_config_error(&c->sources[i]))
            return &c->sources[i];
    return NULL;
}

/* After a change of user that keeps $HOME, the file there is another user's. */
static bool is_in_foreign_home(const struct cmd_config_source *s) {
    const char *home = variable("HOME");
    return strcmp(s->name, "user") == 0 && home && access(home, X_OK) != 0;
}

bool cmd_config_is_unknown(const char *name) {
    const struct cmd_config *c = cmd_config();
    const struct cmd_config_source *known = cmd_config_source_of(cmd_key_find(name));
    for (const struct cmd_config_source *s = c->sources; s != known && s < c->sources + c->count; s++)
        if (s->is_unreadable && !is_in_foreign_home(s))
            return true;
    return false;
}

const char *cmd_config_value_in(const struct cmd_config_source *s, const char *name) {
    const struct cmd_key *key = cmd_key_find(name);
    assert(key);
    s = s ? s : cmd_config_source_of(key);
    const struct cmd_config_entry *e = s ? find(s, key) : NULL;
    return e ? e->value : NULL;
}

const char *cmd_config_value(const char *name) {
    return cmd_config_value_in(NULL, name);
}

void cmd_config_hide_from_children(void) {
    setenv(HIDDEN_FILE, cmd_config()->is_named ? variable("ESDB_CONFIG") : "", 1);
    setenv("ESDB_CONFIG", "/dev/null", 1);
    unsetenv("ESDB_TIMEOUT");
    setenv("ESDB_TRACE", "", 0); /* also for those that reveal the configuration */
}

void cmd_config_reveal(void) {
    const char *named = getenv(HIDDEN_FILE);
    if (named)
        setenv("ESDB_CONFIG", named, 1);
}
