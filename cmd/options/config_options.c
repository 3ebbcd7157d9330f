/* config_options.c: see config_options.h. */
#include "cmd/options/config_options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/config.h"

static bool is_ignored;
static struct {
    const struct cmd_key *key; /* NULL: not begun */
    size_t entry;              /* of its source: the next to look at */
} at;

void cmd_ignore_configured_options(void) {
    is_ignored = true;
}

bool cmd_option_is_configured(void) {
    return at.key && at.key->name;
}

/* A file that only names stores matters only when a name is looked up. One that cannot be read may have settings that
 * protect events, such as retention.archive and read_only; esdb 0.1 ran without it, so only the server refuses. */
static void report_error(const struct cmd_config_source *s, bool is_named) {
    const char *error = cmd_config_error(s);
    bool guards =
        s->is_unreadable && strcmp(cmd_tool_name(), "esdb-httpd") == 0 && cmd_config_is_unknown("httpd.read_only");
    if (error && (s->has_settings || is_named || guards))
        cmd_usage_error("%s", error);
    if (error && s->is_unreadable && es_has_word("esdb-scavenge esdb-httpd", cmd_tool_name()))
        cmd_message("warning: %s; the file is ignored", error);
}

static void begin(void) {
    const struct cmd_config *c = cmd_config();
    for (size_t i = 0; i < c->count; i++)
        report_error(&c->sources[i], c->is_named);
    const char *store = cmd_config_value("defaults.store");
    if (store)
        setenv("ESDB_STORE", store, 0);
    at.key = cmd_keys;
}

static bool is_excluded(const char *unless) {
    for (size_t len; unless && *unless; unless += len + (unless[len] == ' ')) {
        char word[32];
        len = strcspn(unless, " ");
        snprintf(word, sizeof word, "%.*s", (int)len, unless);
        if (word[0] == '$' ? getenv(word + 1) != NULL : cmd_was_given(word))
            return true;
    }
    return false;
}

/* Returns the key's option if this run of the tool needs it, or NULL. */
static const struct es_option *option_of(const struct cmd_key *key) {
    char name[32];
    if (!es_has_word(key->tools, cmd_tool_name()))
        return NULL;
    snprintf(name, sizeof name, "%s", strrchr(key->name, '.') + 1);
    for (char *c = name; (c = strchr(c, '_'));)
        *c = '-';
    return cmd_was_given(name) || is_excluded(key->unless) ? NULL : cmd_find_option(name);
}

/* False: the value is "false", which is the same as no option. */
static bool take(struct cmd_args *args, const struct cmd_config_source *s, const struct cmd_config_entry *e) {
    static char place[PATH_MAX + CMD_KEY_ROOM];
    enum cmd_key_kind kind = e->key->kind;
    bool is_switch = kind == CMD_KEY_BOOLEAN || kind == CMD_KEY_CODEC || kind == CMD_KEY_ARCHIVE;
    if (e->variable)
        snprintf(place, sizeof place, "%s", e->variable);
    else
        snprintf(place, sizeof place, "%s: line %zu: %s", s->path, e->line, e->key->name);
    args->option = place;
    args->value = is_switch && cmd_is_true(e->value) ? NULL : e->value;
    return !(is_switch && cmd_is_false(e->value));
}

const struct es_option *cmd_configured_option(struct cmd_args *args) {
    if (is_ignored)
        return NULL;
    if (!at.key)
        begin();
    for (; at.key->name; at.key++, at.entry = 0) {
        const struct cmd_config_source *s = cmd_config_source_of(at.key);
        const struct es_option *option = s ? option_of(at.key) : NULL;
        while (option && at.entry < s->entry_count) {
            const struct cmd_config_entry *e = &s->entries[at.entry++];
            if (e->key == at.key && take(args, s, e))
                return option;
        }
    }
    return NULL;
}
