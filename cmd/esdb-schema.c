/* esdb-schema: gives event types versions, steps from older versions, and checks. */
#include <limits.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/process/served.h"
#include "cmd/schema/schema_input.h"
#include "cmd/schema/schema_options.h"
#include "libcore/options/tools.h"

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
    .main_options = "version step renamed-from check example replace json store",
    .lists = "list enforce",
    .examples = "# Version 2 adds a currency\n"
                "echo '.data.currency = \"EUR\"' >1.jq\n"
                "echo '.data.total > 0' >check.jq\n"
                "esdb-schema register OrderPlaced --version 2 --step 1=1.jq --check check.jq\n"
                "esdb-schema list\n"
                "# Old events in today's shape\n"
                "esdb-read orders-1 | esdb-schema upcast\n"
                "# Are the stored events valid?\n"
                "esdb-read --all -t OrderPlaced | esdb-schema check\n"
                "esdb-schema enforce OrderPlaced\n"
                "# Version 2 changes nothing in old events, version 3 drops a field\n"
                "esdb-schema register OrderPaid --version 3 --step-jq '2=del(.data.card)' \\\n"
                "  --description 'The money has arrived'",
    .notes = "The version of an event is metadata.schema_version, 1 if absent. A step receives the whole event and\n"
             "yields it once; the version is set afterwards. A check sees the event after all steps, and yields true,\n"
             "or a string that says what is wrong. Stored events never change.\n"
             "register needs the whole definition each time. Repeating it changes nothing; another definition needs a\n"
             "higher version, otherwise exit 3.\n"
             "check and upcast read standard input by default, name each event that fails, continue, and exit 8.\n"
             "A remote store needs the grant admin/schema; files are read locally, and --check-with is refused.",
    .groups = es_schema_groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(10) | CMD_STATUS(9),
};

static int register_schema(esdb *db, const struct cmd_schema_request *r) {
    struct esdb_error err = {0};
    bool changed;
    int rc = esdb_schema_register_described(db, &r->def, r->description, r->replace, &changed, &err);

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
    int least, most; /* operands */
    int (*read)(esdb_schemas *s, const struct cmd_schema_request *r);
    int (*change)(esdb *db, const struct cmd_schema_request *r);
} actions[] = {
    {"register", 1, 1, NULL, register_schema},
    {"list", 0, 1, cmd_schema_list, NULL},
    {"get", 1, 1, cmd_schema_get, NULL},
    {"version", 1, 1, cmd_schema_version, NULL},
    {"check", 0, INT_MAX, cmd_schema_check, NULL},
    {"upcast", 0, INT_MAX, cmd_schema_upcast, NULL},
    {"test", 0, INT_MAX, cmd_schema_test_stored, NULL},
    {"unregister", 1, 1, NULL, unregister_schema},
    {"enforce", 0, 1, cmd_schema_list_enforced, enforce},
};

static void take_definition(struct esdb_schema *def) {
    uint64_t version = cmd_number("version", 0);

    if (cmd_has("version") && (version < 1 || version > ESDB_SCHEMA_VERSION_MAX))
        cmd_usage_error("--version: must be from 1 to %u", ESDB_SCHEMA_VERSION_MAX);
    def->version = (uint32_t)version;
    def->check_with = fmt_text(cmd_text("check-with"));
    if (cmd_has("check"))
        cmd_schema_add_check(def, cmd_first("check"));
    for (const struct cmd_given *g = cmd_first("step"); g; g = cmd_next(g))
        cmd_schema_add_step(def, g);
    for (const struct cmd_given *g = cmd_first("step-jq"); g; g = cmd_next(g))
        cmd_schema_add_inline_step(def, g);
    for (const struct cmd_given *g = cmd_first("renamed-from"); g; g = cmd_next(g))
        cmd_schema_add_former_type(def, g);
    for (const struct cmd_given *g = cmd_first("example"); g; g = cmd_next(g))
        cmd_schema_add_examples(def, g);
}

static void take_options(struct cmd_schema_request *r) {
    const char *program = cmd_text("program");

    take_definition(&r->def);
    r->get_check = program && strcmp(program, "check") == 0;
    if (program && !r->get_check && (!cmd_parse_number(program, &r->step) || r->step == 0))
        cmd_usage_error("--program: must be the number of a step, or check");
    r->type = fmt_text(cmd_text("type"));
    r->description = fmt_text(cmd_text("description"));
    r->replace = cmd_has("replace");
    r->off = cmd_has("off");
    r->json = cmd_records_wanted();
    r->quiet = cmd_has("quiet");
}

static const struct action *parse(struct cmd_schema_request *r, struct cmd_args *args) {
    take_options(r);

    const struct action *a = &actions[CMD_FIND_ACTION(args, actions)];
    const struct cmd_given *foreign = cmd_foreign_option(a->name);

    if (foreign)
        cmd_usage_error("--%s cannot be used with %s", foreign->row->name, a->name);
    r->operands = args->operands + 1;
    r->count = args->count - 1;
    bool defines = cmd_first_of(es_schema_definition_options) || a->change == register_schema;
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
    if (cmd_is_served() && r.def.version > 0)
        cmd_schema_receive(&r.def);
    if (tries) {
        status = cmd_schema_test(&r.def, r.quiet);
    } else if (a->change == register_schema && cmd_store_is_remote()) {
        status = cmd_schema_send(&r.def);
    } else if ((a->read == cmd_schema_check || a->read == cmd_schema_upcast) && cmd_store_is_remote()) {
        args.count = 1; /* the names of the files are not sent */
        status = a->read(NULL, &r);
    } else if ((status = cmd_open_store(changes ? ESDB_APPEND : ESDB_READ, &db)) == 0) {
        status = changes ? a->change(db, &r) : read_schemas(db, a, &r, &q);
        cmd_leave_store(db);
    }
    cmd_schema_options_release();
    return cmd_finish(status);
}
