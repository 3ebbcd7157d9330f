/* schema_show.c: the actions of esdb-schema that print or test registered schemas. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/output/text_table.h"
#include "cmd/schema/schema_actions.h"
#include "libcore/base/json_object.h"

/* Returns 0, or an exit status after a message if there is no schema or its record is not valid. */
static int usable(const struct esdb_schema *def, const char *asked) {
    if (!def) {
        cmd_message("%s: no such schema", asked);
        return ES_EXIT_NOT_FOUND;
    }
    if (def->version == 0) {
        cmd_message("%.*s: the record at position %" PRIu64 " is not a valid schema; register it again",
                    (int)def->event_type.len, def->event_type.at, def->position);
        return ES_EXIT_DAMAGED;
    }
    return 0;
}

struct es_buffer *cmd_schema_record(const struct esdb_schema *def) {
    struct es_buffer *b = cmd_record();

    es_put_text(b, "event_type", def->event_type);
    es_put_number(b, "version", def->version);
    return b;
}

/* whole: with programs and examples. */
static void print_json(const esdb_schemas *s, const struct esdb_schema *def, bool whole) {
    struct esdb_text description = esdb_schemas_description(s, def->event_type);
    struct es_buffer *b = cmd_schema_record(def);

    es_put_bool(b, "checked", def->check.at || def->check_with.at);
    es_put_bool(b, "enforced", esdb_schemas_is_enforced(s, def->event_type));
    es_put_texts(b, "former_types", def->former_types, def->former_type_count);
    if (def->check_with.at)
        es_put_text(b, "check_with", def->check_with);
    if (whole && def->check.at)
        es_put_text(b, "check", def->check);
    if (whole) {
        es_put_texts(b, "steps", def->steps, def->version - 1);
        es_put_texts(b, "examples", def->examples, def->example_count);
    }
    es_put_number(b, "position", def->position);
    es_put_number(b, "epoch_us", def->epoch_us);
    if (description.at)
        es_put_text(b, "description", description);
    cmd_print_record(b);
}

static void print_row(const esdb_schemas *s, const struct esdb_schema *def) {
    static const struct cmd_table_column columns[] = {
        {.title = "TYPE", .color = CMD_KEY},
        {.title = "VERSION", .is_number = true},
        {.title = "CHECK"},
        {.title = "ENFORCED"},
        {.title = "FORMERLY"},
        {.title = "DESCRIPTION"},
    };
    struct esdb_text description = esdb_schemas_description(s, def->event_type);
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
        description.at ? description : FMT_TEXT("-"),
    };
    cmd_table_row(cmd_stdout(), columns, sizeof columns / sizeof *columns, texts, '\n');
}

int cmd_schema_list(esdb_schemas *s, const struct cmd_schema_request *r) {
    const struct esdb_schema *def;
    int status = 0;

    cmd_records_begin("event_type,version,checked,enforced,former_types");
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
        return ES_EXIT_NOT_FOUND;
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
    struct esdb_error err = {0};
    int rc = esdb_schema_test(def, &err);

    if (rc < 0 || quiet)
        return cmd_report(rc, &err);
    struct es_buffer *b = cmd_schema_record(def);

    es_put_number(b, "examples_passed", def->example_count);
    cmd_print_record(b);
    return cmd_out_flush(cmd_stdout());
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
