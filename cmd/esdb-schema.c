/* esdb-schema: gives event types versions, steps from older versions, and checks. */
#include <limits.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/schema/schema_options.h"

enum {
    OPT_VERSION_N = 256,
    OPT_STEP,
    OPT_RENAMED_FROM,
    OPT_CHECK,
    OPT_CHECK_WITH,
    OPT_EXAMPLE,
    OPT_REPLACE,
    OPT_PROGRAM,
    OPT_OFF,
    OPT_JSON,
    OPT_TYPE,
    OPT_QUIET,
};
#define BIT(option) (1u << ((option)-OPT_VERSION_N))
#define DEFINITION (BIT(OPT_REPLACE) - 1)

static const struct es_option definition_options[] = {
    {0, "version", "N", "the current version of the type", .id = OPT_VERSION_N},
    {0, "step", "FROM=FILE", "jq program that turns an event of version FROM into the next; one for each",
     .id = OPT_STEP},
    {0, "renamed-from", "TYPE", "an earlier name of the type; repeatable", .id = OPT_RENAMED_FROM},
    {0, "check", "FILE", "jq program that yields true for a valid event of the current version", .id = OPT_CHECK},
    {0, "check-with", "NAME", "check with the command esdb/checks/NAME in ~/.config or /etc", .id = OPT_CHECK_WITH},
    {0, "example", "FILE", "events of any version that must pass the steps and the check; repeatable",
     .id = OPT_EXAMPLE},
    {0},
};
static const struct es_option other_options[] = {
    {0, "replace", NULL, "with register: replace another definition of the same version", .id = OPT_REPLACE},
    {0, "program", "WHICH", "with get: print only a jq program: the number of a step, or check", .id = OPT_PROGRAM},
    {0, "off", NULL, "with enforce: remove the type or pattern from the enforced ones", .id = OPT_OFF},
    {0, "json", NULL, "with list: JSON even on a terminal", .id = OPT_JSON},
    {'t', "type", "TYPE", "with check and upcast: the type of events that have none", .id = OPT_TYPE},
    {'q', "quiet", NULL, "with register, check and test: print only errors", .id = OPT_QUIET},
    {0},
};
static const struct es_option_group groups[] = {
    {"Definition (register, test)", definition_options},
    {"Other options", other_options},
    {"Time (actions that change nothing)", es_as_of_options},
    ES_GROUP_STORE,
    ES_GROUP_COLOR,
    {0},
};
static const struct cmd_tool tool = {
    .name = "esdb-schema",
    .synopsis = "register TYPE --version N [--step FROM=FILE]... [options]\n"
                "list [PATTERN]\n"
                "get [--program WHICH] TYPE\n"
                "version TYPE\n"
                "check [FILE...]\n"
                "upcast [FILE...]\n"
                "test [TYPE...]\n"
                "test TYPE --version N [options]\n"
                "unregister TYPE\n"
                "enforce [[--off] TYPE|PATTERN]",
    .summary = "give event types versions, upgrade steps and checks",
    .examples = "# Version 2 adds a currency\n"
                "echo '.data.currency = \"EUR\"' >1.jq\n"
                "echo '.data.total > 0' >check.jq\n"
                "esdb-schema register OrderPlaced --version 2 --step 1=1.jq --check check.jq\n"
                "esdb-schema list\n"
                "# Old events in today's shape\n"
                "esdb-read orders-1 | esdb-schema upcast\n"
                "# Are the stored events valid?\n"
                "esdb-read --all -t OrderPlaced | esdb-schema check\n"
                "esdb-schema enforce OrderPlaced",
    .notes = "The version of an event is metadata.schema_version, 1 if absent. A step receives the whole event and\n"
             "yields it once; the version is set afterwards. A check sees the event after all steps, and yields true,\n"
             "or a string that says what is wrong. Stored events never change.\n"
             "register needs the whole definition each time. Repeating it changes nothing; another definition needs a\n"
             "higher version, otherwise exit 3.\n"
             "check and upcast read standard input by default, name each event that fails, continue, and exit 8.",
    .groups = groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(10),
};

static int register_schema(esdb *db, const struct cmd_schema_request *r) {
    struct esdb_error err = {0};
    bool changed;
    int rc = esdb_schema_register(db, &r->def, r->replace, &changed, &err);

    if (rc < 0 || r->quiet)
        return cmd_report(rc, &err);
    struct es_buffer *b = cmd_schema_record(&r->def);

    es_put_bool(b, "changed", changed);
    cmd_print_record(b);
    return 0;
}

static int unregister_schema(esdb *db, const struct cmd_schema_request *r) {
    struct esdb_error err = {0};

    return cmd_report(esdb_schema_unregister(db, fmt_text(r->operands[0]), &err), &err);
}

static int enforce(esdb *db, const struct cmd_schema_request *r) {
    struct esdb_error err = {0};

    return cmd_report(esdb_schema_enforce(db, fmt_text(r->operands[0]), !r->off, &err), &err);
}

/* An action that has both functions changes the store if it has an operand. */
static const struct action {
    const char *name;
    int least, most;  /* operands */
    unsigned options; /* BIT() of each that it accepts */
    int (*read)(esdb_schemas *s, const struct cmd_schema_request *r);
    int (*change)(esdb *db, const struct cmd_schema_request *r);
} actions[] = {
    {"register", 1, 1, DEFINITION | BIT(OPT_REPLACE) | BIT(OPT_QUIET), NULL, register_schema},
    {"list", 0, 1, BIT(OPT_JSON), cmd_schema_list, NULL},
    {"get", 1, 1, BIT(OPT_PROGRAM), cmd_schema_get, NULL},
    {"version", 1, 1, 0, cmd_schema_version, NULL},
    {"check", 0, INT_MAX, BIT(OPT_TYPE) | BIT(OPT_QUIET), cmd_schema_check, NULL},
    {"upcast", 0, INT_MAX, BIT(OPT_TYPE), cmd_schema_upcast, NULL},
    {"test", 0, INT_MAX, DEFINITION | BIT(OPT_QUIET), cmd_schema_test_stored, NULL},
    {"unregister", 1, 1, 0, NULL, unregister_schema},
    {"enforce", 0, 1, BIT(OPT_OFF), cmd_schema_list_enforced, enforce},
};

static void take(struct cmd_schema_request *r, const struct cmd_args *args, int id) {
    switch (id) {
    case OPT_VERSION_N:
        if (cmd_number(args) < 1 || cmd_number(args) > ESDB_SCHEMA_VERSION_MAX)
            cmd_usage_error("%s: must be from 1 to %u", args->option, ESDB_SCHEMA_VERSION_MAX);
        r->def.version = (uint32_t)cmd_number(args);
        break;
    case OPT_STEP:
        cmd_schema_add_step(&r->def, args);
        break;
    case OPT_RENAMED_FROM:
        cmd_schema_add_former_type(&r->def, args);
        break;
    case OPT_CHECK:
        cmd_schema_add_check(&r->def, args);
        break;
    case OPT_CHECK_WITH:
        r->def.check_with = fmt_text(args->value);
        break;
    case OPT_EXAMPLE:
        cmd_schema_add_examples(&r->def, args);
        break;
    case OPT_PROGRAM:
        r->get_check = strcmp(args->value, "check") == 0;
        if (!r->get_check && (!cmd_parse_number(args->value, &r->step) || r->step == 0))
            cmd_usage_error("%s: must be the number of a step, or check", args->option);
        break;
    case OPT_TYPE:
        r->type = fmt_text(args->value);
        break;
    default:
        r->replace |= id == OPT_REPLACE;
        r->off |= id == OPT_OFF;
        r->json |= id == OPT_JSON;
        r->quiet |= id == OPT_QUIET;
    }
}

static void refuse_options(const struct action *a, unsigned given, const struct es_option *options) {
    for (const struct es_option *o = options; o->name; o++)
        if (given & ~a->options & BIT(o->id))
            cmd_usage_error("--%s cannot be used with %s", o->name, a->name);
}

static const struct action *parse(struct cmd_schema_request *r, struct cmd_args *args) {
    const unsigned repeatable = BIT(OPT_STEP) | BIT(OPT_RENAMED_FROM) | BIT(OPT_EXAMPLE);
    const struct action *a;
    unsigned given = 0;
    int id;

    while ((id = cmd_next_option(args)) != 0) {
        if (args->value && given & ~repeatable & BIT(id))
            cmd_usage_error("%s is given twice", args->option);
        given |= BIT(id);
        take(r, args, id);
    }
    a = &actions[CMD_FIND_ACTION(args, actions)];
    refuse_options(a, given, definition_options);
    refuse_options(a, given, other_options);
    r->operands = args->operands + 1;
    r->count = args->count - 1;
    bool defines = given & DEFINITION || a->change == register_schema;
    if (r->count == 0 && (a->least > 0 || defines || r->off))
        cmd_usage_error("%s: missing TYPE", a->name);
    if (r->count > (defines ? 1 : a->most))
        cmd_usage_error("%s: unexpected argument '%s'", a->name, r->operands[1]);
    if (defines && r->def.version == 0)
        cmd_usage_error("%s: missing --version N", a->name);
    if (defines) {
        r->def.event_type = fmt_text(r->operands[0]);
        cmd_schema_options_check(&r->def);
    }
    return a;
}

static int read_schemas(esdb *db, const struct action *a, const struct cmd_schema_request *r, struct esdb_query *q) {
    struct esdb_error err = {0};
    esdb_schemas *s;
    int status = cmd_select_as_of(db, q);

    if (status == 0 && q->limit == 0) {
        cmd_message("--as-of: the store was still empty");
        return ES_EXIT_NOT_FOUND;
    }
    if (status != 0 || (status = cmd_report(esdb_schemas_open(db, q->as_of, &s, &err), &err)) != 0)
        return status;
    status = a->read(s, r);
    esdb_schemas_close(s);
    return status;
}

int main(int argc, char **argv) {
    struct cmd_schema_request r = {0};
    const struct action *a;
    struct cmd_args args;
    struct esdb_query q;
    int status;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    a = parse(&r, &args);
    bool changes = a->change && r.count > 0, tries = !changes && r.def.version > 0;
    if ((changes || tries) && cmd_range_given())
        cmd_usage_error("--as-of cannot be used to change or define a schema");
    esdb_query_init(&q);
    cmd_select(&q, args.operands, 1); /* for --as-of; it wants the name of a stream */
    if (tries) {
        status = cmd_schema_test(&r.def, r.quiet);
    } else if ((status = cmd_open_store(changes ? ESDB_APPEND : ESDB_READ, &db)) == 0) {
        status = changes ? a->change(db, &r) : read_schemas(db, a, &r, &q);
        cmd_leave_store(db);
    }
    cmd_schema_options_release();
    return cmd_finish(status);
}
