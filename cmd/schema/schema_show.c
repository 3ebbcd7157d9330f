/* schema_show.c: the actions of esdb-schema that print or test registered schemas. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/output/text_table.h"
#include "cmd/schema/schema_actions.h"

/* Returns 0, or an exit status after a message if there is no schema or its record is not valid. */
static int usable(const struct esdb_schema *def, const char *asked) {
    if (!def) {
        cmd_message("%s: no such schema", asked);
        return 4;
    }
    if (def->version == 0) {
        cmd_message("%.*s: the record at position %" PRIu64 " is not a valid schema; register it again",
                    (int)def->event_type.len, def->event_type.at, def->position);
        return 5;
    }
    return 0;
}

static void print_array(const char *key, const struct esdb_text *texts, size_t count,
                        void (*print)(struct cmd_out *, struct esdb_text)) {
    struct cmd_out *out = cmd_stdout();

    cmd_out_printf(out, ",\"%s\":[", key);
    for (size_t i = 0; i < count; i++) {
        cmd_out_text(out, i > 0 ? "," : "");
        print(out, texts[i]);
    }
    cmd_out_text(out, "]");
}

static void print_optional(const char *key, struct esdb_text text) {
    if (!text.at)
        return;
    cmd_out_printf(cmd_stdout(), ",\"%s\":", key);
    cmd_out_json(cmd_stdout(), text);
}

/* whole: with programs and examples. */
static void print_json(const esdb_schemas *s, const struct esdb_schema *def, bool whole) {
    struct cmd_out *out = cmd_stdout();

    cmd_out_text(out, "{\"event_type\":");
    cmd_out_json(out, def->event_type);
    cmd_out_printf(out, ",\"version\":%u,\"checked\":%s,\"enforced\":%s", def->version,
                   def->check.at || def->check_with.at ? "true" : "false",
                   esdb_schemas_is_enforced(s, def->event_type) ? "true" : "false");
    print_array("former_types", def->former_types, def->former_type_count, cmd_out_json);
    print_optional("check_with", def->check_with);
    if (whole) {
        print_optional("check", def->check);
        print_array("steps", def->steps, def->version - 1, cmd_out_json);
        print_array("examples", def->examples, def->example_count, cmd_out_json);
    }
    cmd_out_printf(out, ",\"position\":%" PRIu64 ",\"epoch_us\":%" PRIu64 "}\n", def->position, def->epoch_us);
}

static void print_row(const esdb_schemas *s, const struct esdb_schema *def) {
    static const struct cmd_table_column columns[] = {
        {.title = "TYPE", .color = CMD_KEY},
        {.title = "VERSION", .is_number = true},
        {.title = "CHECK"},
        {.title = "ENFORCED"},
        {.title = "FORMERLY"},
    };
    char version[16], former[512] = "-";
    size_t len = 0;

    snprintf(version, sizeof version, "%u", def->version);
    for (size_t i = 0; i < def->former_type_count && len < sizeof former; i++)
        len += (size_t)snprintf(former + len, sizeof former - len, "%s%.*s", i > 0 ? ", " : "",
                                (int)def->former_types[i].len, def->former_types[i].at);
    const struct esdb_text texts[] = {
        def->event_type,
        fmt_text(version),
        def->check_with.at ? def->check_with : fmt_text(def->check.at ? "jq" : "-"),
        fmt_text(esdb_schemas_is_enforced(s, def->event_type) ? "yes" : "no"),
        fmt_text(former),
    };
    cmd_table_row(cmd_stdout(), columns, sizeof columns / sizeof *columns, texts, '\n');
}

int cmd_schema_list(esdb_schemas *s, const struct cmd_schema_request *r) {
    const struct esdb_schema *def;
    int status = 0;

    for (size_t i = 0; (def = esdb_schemas_at(s, i)); i++) {
        if (r->count > 0 && !esdb_pattern_match(fmt_text(r->operands[0]), def->event_type))
            continue;
        if (def->version == 0)
            status = usable(def, NULL);
        else if (cmd_stdout()->terminal && !r->json)
            print_row(s, def);
        else
            print_json(s, def, false);
    }
    return status;
}

static int print_program(const struct esdb_schema *def, const struct cmd_schema_request *r) {
    struct esdb_text program = r->get_check ? def->check : (struct esdb_text){0};

    if (!r->get_check && r->step < def->version)
        program = def->steps[r->step - 1];
    if (!program.at) {
        cmd_message("%s: the schema has no such program", r->operands[0]);
        return 4;
    }
    for (size_t from = 0, to = 0; from < program.len; from = ++to) { /* by lines: a terminal would get \x0a */
        while (to < program.len && program.at[to] != '\n')
            to++;
        cmd_out_plain(cmd_stdout(), (struct esdb_text){program.at + from, to - from});
        cmd_out_text(cmd_stdout(), "\n");
    }
    return 0;
}

int cmd_schema_get(esdb_schemas *s, const struct cmd_schema_request *r) {
    const struct esdb_schema *def = esdb_schemas_find(s, fmt_text(r->operands[0]));
    int status = usable(def, r->operands[0]);

    if (status == 0 && (r->step > 0 || r->get_check))
        return print_program(def, r);
    if (status == 0)
        print_json(s, def, true);
    return status;
}

int cmd_schema_version(esdb_schemas *s, const struct cmd_schema_request *r) {
    const struct esdb_schema *def = esdb_schemas_find(s, fmt_text(r->operands[0]));
    int status = usable(def, r->operands[0]);

    if (status == 0)
        cmd_out_printf(cmd_stdout(), "%u\n", def->version);
    return status;
}

int cmd_schema_list_enforced(esdb_schemas *s, const struct cmd_schema_request *r) {
    const struct esdb_text *patterns;
    size_t count = esdb_schemas_enforced(s, &patterns);

    (void)r;
    for (size_t i = 0; i < count; i++) {
        cmd_out_plain(cmd_stdout(), patterns[i]);
        cmd_out_text(cmd_stdout(), "\n");
    }
    return 0;
}

int cmd_schema_test(const struct esdb_schema *def, bool quiet) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    int rc = esdb_schema_test(def, &err);

    if (rc < 0 || quiet)
        return cmd_report(rc, &err);
    cmd_out_text(out, "{\"event_type\":");
    cmd_out_json(out, def->event_type);
    cmd_out_printf(out, ",\"version\":%u,\"examples_passed\":%zu}\n", def->version, def->example_count);
    return cmd_out_flush(out);
}

int cmd_schema_test_stored(esdb_schemas *s, const struct cmd_schema_request *r) {
    int status = 0;

    for (size_t i = 0; r->count > 0 ? i < (size_t)r->count : esdb_schemas_at(s, i) != NULL; i++) {
        const char *asked = r->count > 0 ? r->operands[i] : "";
        const struct esdb_schema *def = r->count > 0 ? esdb_schemas_find(s, fmt_text(asked)) : esdb_schemas_at(s, i);
        int result = usable(def, asked);

        if (result == 0)
            result = cmd_schema_test(def, r->quiet);
        if (status == 0)
            status = result;
    }
    return status;
}
