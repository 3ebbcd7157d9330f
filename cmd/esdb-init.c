/* esdb-init: creates a store. */
#include <errno.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/options/config_options.h"
#include "format/bytes.h"
#include "format/limits.h"

enum {
    OPT_SEGMENT_SIZE = 256,
    OPT_SHARED,
    OPT_DURABILITY,
    OPT_STORE_ID,
    OPT_IF_MISSING,
    OPT_FROM_LOG,
    OPT_JSON,
    OPT_MAX_AGE,
    OPT_MAX_COUNT
};

static const struct es_option options[] = {
    {0, "segment-size", "SIZE", "size of a log file, 64K .. 1G; default 128M", .id = OPT_SEGMENT_SIZE},
    {0, "shared", "WHO", "group: let the directory's group append, too (like git init --shared=group)",
     .id = OPT_SHARED},
    {0, "durability", "HOW", "fsync (default), or none: never sync, for throw-away stores", .id = OPT_DURABILITY},
    {0, "store-id", "UUID", "UUID of the store; default: random", .id = OPT_STORE_ID},
    {0, "max-age", "AGE", "retention policy for all streams: older events may be removed: 90d, 12h; 0: no limit",
     OPT_MAX_AGE, .flags = ES_NEWER},
    {0, "max-count", "N", "likewise: all but the newest N events may be removed; 0: no limit", OPT_MAX_COUNT,
     .flags = ES_NEWER},
    {0, "if-missing", NULL, "succeed without changes if the store exists", .id = OPT_IF_MISSING},
    {0, "from-log", NULL, "recreate a missing store.yaml from the log", .id = OPT_FROM_LOG},
    {0, "json", NULL, "print a JSON object about the store", .id = OPT_JSON},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-init",
    .synopsis = "[options] [PATH]",
    .summary = "create an event store",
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

static void parse_uuid(const struct cmd_args *args, unsigned char out[16]) {
    if (!es_uuid_parse(args->value, out) || fmt_all_zero(out, 16)) /* zeros ask for a random id */
        cmd_usage_error("%s: '%s' is not a UUID", args->option, args->value);
}

static void parse_option(const struct cmd_args *args, int id, struct esdb_settings *s) {
    switch (id) {
    case OPT_SEGMENT_SIZE:
        s->segment_size = cmd_size(args);
        if (s->segment_size < FMT_SEGMENT_SIZE_MIN || s->segment_size > FMT_SEGMENT_SIZE_MAX)
            cmd_usage_error("%s: %s is out of range: 64K .. 1G", args->option, args->value);
        break;
    case OPT_SHARED:
        if (strcmp(args->value, "group") != 0)
            cmd_usage_error("%s: invalid value; use group", args->option);
        s->shared_group = true;
        break;
    case OPT_DURABILITY:
        if (strcmp(args->value, "none") != 0 && strcmp(args->value, "fsync") != 0)
            cmd_usage_error("%s: invalid value '%s'; use fsync, none", args->option, args->value);
        s->durability = *args->value == 'n' ? ESDB_NOT_DURABLE : ESDB_DURABLE;
        break;
    default:
        parse_uuid(args, s->store_id);
    }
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
    es_put_string(b, "path", path);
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

/* The retention policy of a new store. */
struct retention {
    struct esdb_policy policy;
    bool is_configured;
};

static void take_limit(struct retention *r, const struct cmd_args *args, int id) {
    uint64_t limit = id == OPT_MAX_AGE ? cmd_age(args) : cmd_number(args);

    *(id == OPT_MAX_AGE ? &r->policy.max_age_us : &r->policy.max_count) = limit;
    r->is_configured |= limit > 0 && cmd_option_is_configured();
}

/* Returns 0 or an exit status. */
static int set_policy(const char *path, const struct retention *r) {
    struct esdb_error err = {0};
    esdb *db;
    int rc;

    if (r->policy.max_age_us == 0 && r->policy.max_count == 0)
        return 0;
    if ((rc = esdb_open(path, ESDB_APPEND, &db, &err)) == 0) {
        rc = esdb_policy_set(db, &r->policy, &err);
        esdb_close(db);
    }
    if (rc != 0)
        cmd_message("%s: was created, but has no retention policy; use esdb-stream set", path);
    else if (r->is_configured)
        cmd_message("%s: has the retention policy of the configuration; 'esdb-stream set' shows it", path);
    return cmd_report(rc, &err);
}

int main(int argc, char **argv) {
    struct esdb_settings settings = {0};
    struct esdb_error err = {0};
    struct retention retention = {.policy.pattern = {"*", 1}};
    struct cmd_args args;
    bool if_missing = false, from_log = false, json = false, exists;
    const char *path;
    int id, rc, status;

    cmd_begin(&tool, &args, argc, argv);
    while ((id = cmd_next_option(&args)) != 0) {
        if (id == OPT_IF_MISSING)
            if_missing = true;
        else if (id == OPT_FROM_LOG)
            from_log = true;
        else if (id == OPT_JSON)
            json = true;
        else if (id == OPT_MAX_AGE || id == OPT_MAX_COUNT)
            take_limit(&retention, &args, id);
        else
            parse_option(&args, id, &settings);
    }
    if (args.count > 1)
        cmd_usage_error("only one store is allowed");
    if (args.count == 1 && cmd_store_given())
        cmd_usage_error("-S and PATH are mutually exclusive");
    if (args.count == 1 && args.operands[0][0] == '\0')
        cmd_usage_error("PATH must not be empty");
    if (from_log && (retention.policy.max_age_us || retention.policy.max_count))
        cmd_usage_error("--from-log cannot be combined with a retention policy");
    path = args.count == 1 ? args.operands[0] : NULL;
    if (!path && (status = cmd_store_path(&path)) != 0)
        return cmd_finish(status);

    rc = from_log ? esdb_create_from_log(path, &settings, &err) : esdb_create(path, &settings, &err);
    exists = rc == -EEXIST && is_store(path);
    if (rc == -EEXIST && !(exists && if_missing)) {
        cmd_message("%s: %s", path, exists ? "already an event store" : "not an empty directory");
        return cmd_finish(ES_EXIT_USAGE);
    }
    if (rc != 0 && !exists)
        return cmd_finish(cmd_report(rc, &err));
    if (rc == 0 && settings.durability == ESDB_NOT_DURABLE)
        cmd_message("%s: durability none: nothing is ever synced. After a crash or power failure, acknowledged events "
                    "are lost, and the store can be damaged",
                    path);
    if (rc == 0 && (status = set_policy(path, &retention)) != 0)
        return cmd_finish(status);
    return cmd_finish(json ? print_store(path, rc == 0) : 0);
}
