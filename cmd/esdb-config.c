/* esdb-config: shows and checks the configuration. */
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/common/cmd.h"
#include "cmd/config/addresses.h"
#include "cmd/config/config.h"
#include "cmd/options/action.h"
#include "cmd/options/memory_settings.h"

static const struct es_option options[] = {
    {'a', "all", NULL, .help = "include values that are overridden", .other_names = "--defaults"},
    {0, "json", NULL, .help = "print JSON objects, one per line, even on a terminal"},
    {0},
};
static const struct es_option_group groups[] = {{"Options for show", options}, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-config",
    .synopsis = "[show] [options]\nget KEY\ncheck [FILE...]",
    .summary = "show and check the configuration",
    .examples = "# every setting, and where its value comes from\n"
                "esdb-config\n"
                "esdb-config get defaults.timeout\n"
                "# find mistakes, with their lines\n"
                "esdb-config check",
    .notes = "Options override the environment, which overrides the user's file, ~/.config/esdb/config.yaml, which\n"
             "overrides /etc/esdb/config.yaml. $ESDB_CONFIG names a file to read instead of both.\n"
             "esdb-config(5) describes the keys.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(4),
};

#define KEY_WIDTH 29 /* of the columns at a terminal */
#define VALUE_WIDTH 22

/* A value, and where it comes from. */
struct row {
    const char *key, *value;
    const struct cmd_config_source *source; /* NULL: built in */
    const struct cmd_config_entry *entry;
    bool is_overridden;
};

struct request {
    bool all, json;
    const char *wanted; /* get: the key */
    size_t found;
};

static void put_json(const struct row *r) {
    struct es_buffer *b = cmd_record();
    es_put_string(b, "key", r->key);
    es_put_text(b, "value", fmt_text(r->value));
    es_put_string(b, "source", r->source ? r->source->name : "default");
    if (r->source && r->source->path) {
        es_put_string(b, "file", r->source->path);
        es_put_number(b, "line", r->entry->line);
    } else if (r->source) {
        es_put_string(b, "variable", r->entry->variable);
    }
    if (r->is_overridden)
        es_put_bool(b, "overridden", true);
    cmd_print_record(b);
}

static void put_column(struct cmd_out *out, const char *text, size_t width) {
    cmd_out_plain(out, fmt_text(text));
    cmd_out_printf(out, "%*s", (int)(strlen(text) < width ? width - strlen(text) : 0) + 2, "");
}

static void put_plain(struct cmd_out *out, const struct row *r) {
    cmd_out_color(out, r->source && !r->is_overridden ? CMD_PLAIN : CMD_DIM);
    put_column(out, r->key, KEY_WIDTH);
    put_column(out, r->value, VALUE_WIDTH);
    if (r->source && r->source->path) {
        cmd_out_plain(out, fmt_text(r->source->path));
        cmd_out_printf(out, ":%zu", r->entry->line);
    } else {
        cmd_out_printf(out, "%s%s", r->source ? "$" : "default", r->source ? r->entry->variable : "");
    }
    cmd_out_text(out, r->is_overridden ? " (overridden)" : "");
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
}

static void put(struct request *q, const struct row *r) {
    if ((r->is_overridden && !q->all) || (q->wanted && strcmp(r->key, q->wanted) != 0))
        return;
    q->found++;
    if (q->wanted) {
        cmd_out_plain(cmd_stdout(), fmt_text(r->value));
        cmd_out_text(cmd_stdout(), "\n");
    } else if (q->json) {
        put_json(r);
    } else {
        put_plain(cmd_stdout(), r);
    }
}

/* Returns the entry that a name of a store leads to, or NULL. */
static const struct cmd_config_entry *find_store(const struct cmd_config *c, const char *name) {
    for (const struct cmd_config_source *s = c->sources; s < c->sources + c->count; s++)
        for (size_t i = s->entry_count; i-- > 0;)
            if (s->entries[i].store && strcmp(s->entries[i].store, name) == 0)
                return &s->entries[i];
    return NULL;
}

static void put_stores(struct request *q, const struct cmd_config *c, const struct cmd_config_source *s) {
    for (size_t i = 0; i < s->entry_count; i++) {
        const struct cmd_config_entry *e = &s->entries[i];
        if (!e->store)
            continue;
        size_t size = strlen(e->store) + CMD_KEY_ROOM;
        bool is_overridden = find_store(c, e->store) != e;
        char *key = cmd_alloc(size);
        snprintf(key, size, "stores.%s", e->store);
        put(q, &(struct row){key, e->value, s, e, is_overridden});
        for (int k = 0; k < CMD_STORE_FILES; k++) {
            const char *variable = cmd_store_files[k].variable, *value = getenv(variable);
            bool is_set = value && *value;
            snprintf(key, size, "stores.%s.%s", e->store, cmd_store_files[k].key);
            if (is_set && !is_overridden && cmd_is_address(e->value))
                put(q, &(struct row){key, value, c->sources, &(struct cmd_config_entry){.variable = variable}, false});
            if (e->files[k])
                put(q, &(struct row){key, e->files[k], s, &(struct cmd_config_entry){.line = e->file_lines[k]},
                                     is_overridden || is_set});
        }
        snprintf(key, size, "stores.%s.timeout", e->store);
        if (e->timeout)
            put(q, &(struct row){key, e->timeout, s, &(struct cmd_config_entry){.line = e->timeout_line},
                                 is_overridden || cmd_config_value_in(c->sources, "defaults.timeout")});
        free(key);
    }
}

static void put_key(struct request *q, const struct cmd_config *c, const struct cmd_key *key) {
    const struct cmd_config_source *winner = cmd_config_source_of(key);
    for (const struct cmd_config_source *s = c->sources; s < c->sources + c->count; s++)
        for (size_t i = 0; i < s->entry_count; i++)
            if (s->entries[i].key == key)
                put(q, &(struct row){key->name, s->entries[i].value, s, &s->entries[i], s != winner});
    if (key->builtin)
        put(q, &(struct row){key->name, key->builtin, NULL, NULL, winner != NULL});
}

/* Prints the problems of a source. Returns 2 if any is more than a warning. */
static int report(const struct cmd_config_source *s) {
    int status = 0;
    for (size_t i = 0; i < s->problem_count; i++) {
        cmd_message("%s", s->problems[i].text);
        status = s->problems[i].is_warning ? status : ES_EXIT_USAGE;
    }
    return status;
}

static int show(struct request *q) {
    const struct cmd_config *c = cmd_config();
    char text[CMD_KEY_ROOM];
    int status = 0;
    if (q->wanted && !cmd_key_find(q->wanted) && !fmt_begins(q->wanted, "stores.")) {
        cmd_key_explain_unknown(q->wanted, text);
        cmd_usage_error("%s", cmd_key_is_section(q->wanted) ? "get: name a key, not a section" : text);
    }
    for (size_t i = 0; i < c->count; i++)
        status |= report(&c->sources[i]);
    if (status != 0)
        return status;
    for (size_t i = 0; i < c->count; i++)
        put_stores(q, c, &c->sources[i]);
    for (const struct cmd_key *k = cmd_keys; k->name; k++)
        put_key(q, c, k);
    return q->found > 0 ? 0 : ES_EXIT_NOT_FOUND;
}

static int check_source(const struct cmd_config_source *s) {
    struct cmd_out *out = cmd_stdout();
    int status = report(s);
    if (status == 0 && s->path && out->terminal) {
        cmd_out_plain(out, fmt_text(s->path));
        cmd_out_text(out, s->exists ? ": valid\n" : ": does not exist\n");
        cmd_out_flush(out);
    }
    return status;
}

/* For a config.yaml that does not exist. */
static void warn_of_unread_files(const char *path) {
    char other[PATH_MAX];
    struct stat st;
    snprintf(other, sizeof other, "%.*s.yml", (int)(strlen(path) - strlen(".yaml")), path);
    if (lstat(path, &st) == 0)
        cmd_message("%s: warning: is a symbolic link to a file that does not exist", path);
    else if (stat(other, &st) == 0)
        cmd_message("%s: warning: is not read; rename it to config.yaml", other);
}

/* Memory settings that do not fit are only a warning here: other sources may override them. */
static int check_files(char **paths, int count) {
    int status = 0;
    for (int i = 0; i < count; i++) {
        struct cmd_config_source s = {.name = "file", .path = strcmp(paths[i], "-") == 0 ? "/dev/stdin" : paths[i]};
        struct esdb_error err = {0};
        cmd_config_read_file(&s, true);
        status |= check_source(&s);
        if (!cmd_config_error(&s) && cmd_check_memory_settings(&s, &err) != 0)
            cmd_message("%s: warning: %s", s.path, err.text);
        cmd_config_source_release(&s);
    }
    return status;
}

static int check(void) {
    const struct cmd_config *c = cmd_config();
    const struct cmd_key *key = cmd_key_find("defaults.store");
    struct esdb_error err = {0};
    int status = 0;
    for (const struct cmd_config_source *s = c->sources; s < c->sources + c->count; s++) {
        status |= check_source(s);
        if (!s->exists && fnmatch("*/config.yaml", s->path, 0) == 0)
            warn_of_unread_files(s->path);
        for (size_t i = 0; s->path && i < s->entry_count; i++) {
            const struct cmd_config_entry *e = &s->entries[i];
            if (e->key == key && !strchr(e->value, '/') && !find_store(c, e->value))
                cmd_message("%s: line %zu: warning: %s: no store is named '%s'", s->path, e->line, key->name, e->value);
        }
    }
    return status != 0 ? status : cmd_report(cmd_check_memory_settings(NULL, &err), &err);
}

int main(int argc, char **argv) {
    struct cmd_args args;

    cmd_prepare(&tool);
    cmd_parse(&tool, &args, argc, argv);
    struct request q = {.all = cmd_has("all"), .json = cmd_has("json")};
    static const char *const actions[] = {"show", "get", "check"};
    const char *action = args.count > 0 ? actions[CMD_FIND_ACTION(&args, actions)] : "show";
    if (strcmp(action, "show") != 0 && (q.all || q.json))
        cmd_usage_error("%s can only be used with show", q.all ? "--all" : "--json");
    if (strcmp(action, "check") == 0)
        return cmd_finish(args.count > 1 ? check_files(args.operands + 1, args.count - 1) : check());
    if (strcmp(action, "get") == 0 && args.count != 2)
        cmd_usage_error("get: expected one KEY");
    if (strcmp(action, "show") == 0 && args.count > 1)
        cmd_usage_error("show: unexpected argument '%s'; use get KEY", args.operands[1]);
    q.wanted = args.count == 2 ? args.operands[1] : NULL;
    q.json = q.json || !cmd_stdout()->terminal;
    return cmd_finish(show(&q));
}
