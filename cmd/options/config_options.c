/* config_options.c: see config_options.h. */
#include "cmd/options/config_options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/config.h"
#include "cmd/options/store.h"

/* A file that only names stores matters only when a name is looked up. One that cannot be read may have settings that
 * protect events, such as retention.archive and read_only. Only the server refuses to run without it. */
static void report_error(const struct cmd_config_source *s, bool is_named) {
    const char *error = cmd_config_error(s);
    bool guards =
        s->is_unreadable && strcmp(cmd_tool_name(), "esdb-httpd") == 0 && cmd_config_is_unknown("httpd.read_only");
    if (error && (s->has_settings || is_named || guards))
        cmd_usage_error("%s", error);
    if (error && s->is_unreadable && es_has_word("esdb-scavenge esdb-httpd", cmd_tool_name()))
        es_warn(ES_WARN_IGNORED_OPTION, "%s; the file is ignored", error);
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

static void add(const struct cmd_config_source *s, const struct cmd_config_entry *e) {
    const struct es_option *option = option_of(e->key);
    char place[PATH_MAX + CMD_KEY_ROOM];
    enum cmd_key_kind kind = e->key->kind;
    bool is_switch = kind == CMD_KEY_BOOLEAN || kind == CMD_KEY_CODEC || kind == CMD_KEY_ARCHIVE;
    if (!option || (is_switch && cmd_is_false(e->value))) /* "false" is the same as no option */
        return;
    if (e->variable)
        snprintf(place, sizeof place, "%s", e->variable);
    else
        snprintf(place, sizeof place, "%s: line %zu: %s", s->path, e->line, e->key->name);
    cmd_give(option, place, is_switch && cmd_is_true(e->value) ? NULL : e->value)->is_configured = true;
}

/* Returns the store's entry if its timeout applies, which only the environment prevents; otherwise NULL. */
static const struct cmd_config_entry *store_with_timeout(const struct cmd_config_source **source) {
    const struct cmd_config_entry *e = cmd_store_entry(source);
    return e && e->timeout && !cmd_config_value_in(cmd_config()->sources, "defaults.timeout") ? e : NULL;
}

const char *cmd_configured_timeout(void) {
    const struct cmd_config_entry *e = store_with_timeout(NULL);
    return e ? e->timeout : cmd_config_value("defaults.timeout");
}

/* Call after the defaults were added: of a repeated option, the last value counts. */
static void add_store_timeout(void) {
    const struct cmd_config_source *s;
    const struct cmd_config_entry *e = store_with_timeout(&s);
    if (e)
        add(s, &(struct cmd_config_entry){
                   .key = cmd_key_find("defaults.timeout"), .value = e->timeout, .line = e->timeout_line});
}

void cmd_start_tracing(void) {
    const char *destination = cmd_config_value("defaults.trace");
    if (destination)
        setenv("ESDB_TRACE", destination, 0);
    esdb_telemetry_main();
}

void cmd_add_configured_options(void) {
    const struct cmd_config *c = cmd_config();
    for (size_t i = 0; i < c->count; i++)
        report_error(&c->sources[i], c->is_named);
    const char *store = cmd_config_value("defaults.store");
    if (store)
        setenv("ESDB_STORE", store, 0);
    for (const struct cmd_config_source *s = c->sources; s < c->sources + c->count; s++)
        for (size_t i = 0; i < s->entry_count; i++)
            if (s->entries[i].key && cmd_config_source_of(s->entries[i].key) == s)
                add(s, &s->entries[i]);
    add_store_timeout();
}
