/* esdb-init: creates a store. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/common/cmd.h"
#include "cmd/config/addresses.h"
#include "cmd/config/store_names.h"
#include "cmd/options/config_options.h"
#include "format/bytes.h"
#include "format/limits.h"
#include "libcore/base/shell_word.h"

static const struct es_option options[] = {
    {0, "segment-size", "SIZE", .help = "size of a log file, 64K .. 1G; default 128M"},
    {0, "shared", "WHO", .help = "group: let the directory's group append, too (like git init --shared=group)"},
    {0, "durability", "HOW", .help = "fsync (default), or none: never sync, for throw-away stores",
     .other_names = "--no-sync --no-fsync --fsync --sync"},
    {0, "store-id", "UUID", .help = "UUID of the store; default: random"},
    {0, "max-age", "AGE", "retention policy for all streams: older events may be removed: 90d, 12h; 0: no limit",
     .other_names = "--retention --ttl"},
    {0, "max-count", "N", "likewise: all but the newest N events may be removed; 0: no limit",
     .other_names = "--keep --max-events"},
    {0, "if-missing", NULL, .help = "succeed without changes if the store exists",
     .other_names = "--if-not-exists --exist-ok --force -f -p"},
    {0, "from-log", NULL, .help = "recreate a missing store.yaml from the log"},
    {0, "json", NULL, .help = "print a JSON object about the store"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-init",
    .synopsis = "[options] [PATH]",
    .summary = "create an event store",
    .main_options = "segment-size shared durability max-age max-count if-missing json store",
    .examples = "esdb-init /srv/orders\n"
                "# Let all members of the directory's group append\n"
                "esdb-init --shared=group /srv/orders\n"
                "# In a script that may run repeatedly\n"
                "esdb-init --if-missing -S orders",
    .notes = "PATH, or the directory given by -S or $ESDB_STORE, must be empty or not exist.\n"
             "Prints nothing on success, except with --json: {\"path\":...,\"store_id\":...,\"created\":true}.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7),
};

static void take_settings(struct esdb_settings *s) {
    for (const struct cmd_given *g = cmd_first("segment-size"); g; g = cmd_next(g)) {
        s->segment_size = cmd_value_of(g, es_parse_size);
        if (s->segment_size < FMT_SEGMENT_SIZE_MIN || s->segment_size > FMT_SEGMENT_SIZE_MAX)
            cmd_usage_error("%s: %s is out of range: 64K .. 1G", g->option, g->value);
    }
    for (const struct cmd_given *g = cmd_first("shared"); g; g = cmd_next(g))
        if (strcmp(g->value, "group") != 0)
            cmd_usage_error("%s: invalid value; use group", g->option);
    s->shared_group = cmd_has("shared");
    s->durability = cmd_choice("durability", "fsync, none") == 1 ? ESDB_NOT_DURABLE : ESDB_DURABLE;
    for (const struct cmd_given *g = cmd_first("store-id"); g; g = cmd_next(g))
        if (!es_uuid_parse(g->value, s->store_id) || fmt_all_zero(s->store_id, 16)) /* zeros ask for a random id */
            cmd_usage_error("%s: '%s' is not a UUID", g->option, g->value);
}

/* Prints {"path":...,"store_id":...,"created":...}. Returns 0 or an exit status. */
static int print_store(const char *path, bool created) {
    struct esdb_settings s;
    struct esdb_error err = {0};
    esdb *db;
    int rc = esdb_open(path, ESDB_READ, &db, &err);

    if (rc != 0)
        return cmd_report(rc, &err);
    esdb_get_settings(db, &s);
    esdb_close(db);
    struct es_buffer *b = cmd_record();
    cmd_put_path(b, "path", path);
    es_put_uuid(b, "store_id", s.store_id);
    es_put_bool(b, "created", created);
    cmd_print_record(b);
    return 0;
}

static bool is_store(const char *path) {
    esdb *db;

    if (esdb_open(path, ESDB_READ, &db, NULL) != 0)
        return false;
    esdb_close(db);
    return true;
}

/* Returns 0 or an exit status. */
static int set_policy(const char *path, const struct esdb_policy *p) {
    bool is_configured =
        (p->max_age_us > 0 && !cmd_was_given("max-age")) || (p->max_count > 0 && !cmd_was_given("max-count"));
    struct esdb_error err = {0};
    esdb *db;
    int rc;

    if (p->max_age_us == 0 && p->max_count == 0)
        return 0;
    if ((rc = esdb_open(path, ESDB_APPEND, &db, &err)) == 0) {
        rc = esdb_policy_set(db, p, &err);
        esdb_close(db);
    }
    if (rc != 0)
        cmd_message("%s: was created, but has no retention policy; use esdb-stream set", path);
    else if (is_configured)
        cmd_message("%s: has the retention policy of the configuration; 'esdb-stream set' shows it", path);
    return cmd_report(rc, &err);
}

/* For -S, a directory takes precedence over a name. */
static void warn_if_shadowing(const char *name) {
    const struct cmd_config_entry *e = strchr(name, '/') ? NULL : cmd_config_store_entry(name, NULL);
    struct stat made, configured;

    if (!e || (stat(name, &made) == 0 && stat(e->value, &configured) == 0 && made.st_dev == configured.st_dev &&
               made.st_ino == configured.st_ino))
        return;
    es_warn(ES_WARN_UNNAMED, "in this directory, -S %s now means ./%s instead of the configured store, %s", name, name,
            e->value);
    if (!cmd_is_address(e->value) && !is_store(e->value))
        cmd_message("to create that one, remove ./%s and run: esdb-init -S %s", ES_SHELL_WORD(name),
                    ES_SHELL_WORD(name));
}

int main(int argc, char **argv) {
    struct esdb_settings settings = {0};
    struct esdb_error err = {0};
    struct esdb_policy policy = {.pattern = {"*", 1}};
    struct cmd_args args;
    bool from_log, exists;
    const char *path;
    int rc, status;

    cmd_begin(&tool, &args, argc, argv);
    take_settings(&settings);
    policy.max_age_us = cmd_value("max-age", es_parse_removal_age, 0);
    policy.max_count = cmd_number("max-count", 0);
    from_log = cmd_has("from-log");
    if (args.count > 1)
        cmd_usage_error("only one store is allowed; run esdb-init once for each");
    if (args.count == 1 && cmd_store_given())
        cmd_usage_error("-S and PATH are mutually exclusive; use only one of them");
    if (args.count == 1 && args.operands[0][0] == '\0')
        cmd_usage_error("PATH must not be empty");
    if (from_log && (policy.max_age_us || policy.max_count))
        cmd_usage_error(
            "--from-log cannot be combined with a retention policy; set it afterwards with esdb-stream set");
    path = args.count == 1 ? args.operands[0] : NULL;
    if (!path && (status = cmd_store_path(&path)) != 0)
        return cmd_finish(status);

    rc = from_log ? esdb_create_from_log(path, &settings, &err) : esdb_create(path, &settings, &err);
    exists = rc == -EEXIST && is_store(path);
    if (rc == -EEXIST && !(exists && cmd_has("if-missing"))) {
        cmd_message("%s: %s", path,
                    exists ? "already an event store; --if-missing accepts that"
                           : "not an empty directory; name a new directory for the store");
        return cmd_finish(ES_EXIT_USAGE);
    }
    if (rc != 0 && !exists)
        return cmd_finish(cmd_report(rc, &err));
    if (rc == 0 && args.count == 1)
        warn_if_shadowing(path);
    if (rc == 0 && settings.durability == ESDB_NOT_DURABLE)
        cmd_message("%s: durability none: nothing is ever synced. After a crash or power failure, acknowledged events "
                    "are lost, and the store can be damaged",
                    path);
    if (rc == 0 && (status = set_policy(path, &policy)) != 0)
        return cmd_finish(status);
    return cmd_finish(cmd_has("json") ? print_store(path, rc == 0) : 0);
}
