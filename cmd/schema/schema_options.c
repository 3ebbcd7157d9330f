/* schema_options.c: see schema_options.h. */
#include "cmd/schema/schema_options.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/common/event_file.h"

/* Owned, including the texts of steps and examples. */
static struct esdb_text steps[ESDB_SCHEMA_VERSION_MAX], *former_types, *examples;
static size_t example_count;
static char *check;

/* Parses FROM=VALUE. Returns the place of that step. */
static struct esdb_text *new_step(struct esdb_schema *def, const struct cmd_given *g, const char **value) {
    const char *equals = strchr(g->value, '=');
    char digits[8] = "";
    uint64_t from;

    if (equals && (size_t)(equals - g->value) < sizeof digits)
        memcpy(digits, g->value, (size_t)(equals - g->value));
    if (!equals || !cmd_parse_number(digits, &from) || from < 1 || from >= ESDB_SCHEMA_VERSION_MAX)
        cmd_usage_error("%s: '%s' must be %s, where FROM is a version from 1 to %u", g->option, g->value,
                        g->row->argument, ESDB_SCHEMA_VERSION_MAX - 1);
    if (steps[from - 1].at)
        cmd_usage_error("%s: step %" PRIu64 " is given twice", g->option, from);
    *value = equals + 1;
    def->steps = steps;
    return &steps[from - 1];
}

void cmd_schema_add_step(struct esdb_schema *def, const struct cmd_given *g) {
    struct cmd_given file = *g;
    struct esdb_text *step = new_step(def, g, &file.value);

    *step = fmt_text(cmd_read_program(&file));
}

void cmd_schema_add_inline_step(struct esdb_schema *def, const struct cmd_given *g) {
    const char *program;
    struct esdb_text *step = new_step(def, g, &program);
    size_t size = strlen(program) + 1;
    char *copy = cmd_grow(NULL, size);

    memcpy(copy, program, size);
    *step = fmt_text(copy);
}

void cmd_schema_add_check(struct esdb_schema *def, struct cmd_given *g) {
    check = cmd_read_program(g);
    def->check = fmt_text(check);
}

void cmd_schema_add_former_type(struct esdb_schema *def, const struct cmd_given *g) {
    def->former_types = former_types = cmd_grow(former_types, (def->former_type_count + 1) * sizeof *former_types);
    former_types[def->former_type_count++] = fmt_text(g->value);
}

/* Without white space, so that formatting a file does not change the definition. */
static void add_example(struct fmt_json_value json) {
    struct fmt_json_value value = {json.at, json.len, '{', true};
    char *copy = cmd_grow(NULL, json.len);

    examples = cmd_grow(examples, (example_count + 1) * sizeof *examples);
    examples[example_count++] = (struct esdb_text){copy, fmt_json_strip(&value, copy)};
}

static int read_examples(struct cmd_event_file *f) {
    struct fmt_envelope found;
    const char *what;
    uint64_t line;
    int status = 0, rc;

    while (status == 0 && (rc = cmd_event_file_next(f, &found, &line, &what)) != FMT_JSON_EMPTY) {
        if (rc == FMT_JSON_MORE) {
            status = cmd_event_file_read(f);
        } else if (rc == FMT_JSON_OK && example_count < CMD_SCHEMA_EXAMPLES_MAX) {
            add_example(found.whole);
        } else {
            cmd_message("%s: line %" PRIu64 ": %s", f->name, line, rc == FMT_JSON_OK ? "too many examples" : what);
            status = ES_EXIT_INVALID;
        }
    }
    return status;
}

void cmd_schema_add_examples(struct esdb_schema *def, const struct cmd_given *g) {
    struct cmd_event_file f;
    int status = cmd_event_file_open(&f, g->value);

    if (status == 0) {
        status = read_examples(&f);
        cmd_event_file_close(&f);
    }
    if (status != 0)
        exit(cmd_finish(status));
    if (example_count == def->example_count)
        cmd_usage_error("%s: %s: contains no events", g->option, g->value);
    def->examples = examples;
    def->example_count = example_count;
}

void cmd_schema_options_check(const struct esdb_schema *def) {
    for (uint32_t from = def->version; from < ESDB_SCHEMA_VERSION_MAX; from++)
        if (steps[from - 1].at)
            cmd_usage_error("step %u leads to version %u, beyond --version %u", from, from + 1, def->version);
}

void cmd_schema_options_release(void) {
    for (size_t i = 0; i < ESDB_SCHEMA_VERSION_MAX; i++)
        free((char *)steps[i].at);
    for (size_t i = 0; i < example_count; i++)
        free((char *)examples[i].at);
    free(examples);
    free(former_types);
    free(check);
}
