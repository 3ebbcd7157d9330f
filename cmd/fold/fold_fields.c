/* fold_fields.c: see fold_fields.h. */
#include "cmd/fold/fold_fields.h"

#include <string.h>

#include "cmd/output/raw_value.h"
#include "cmd/output/text_table.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/path.h"

#define FIELDS_MAX 1000 /* bounds what a request can cost for each state */

struct field {
    const char *name;   /* as it was given, without a first dot */
    const char *within; /* the member of a stream's line at which the path begins; NULL: at the top */
    struct es_path path;
    struct esdb_text reserved; /* the first step as it was given, if it may hide a member of the state */
    bool was_found;
    bool hides_member; /* the name is reserved, and a state has another value under it */
};

static enum { JSON, CSV, TSV, TABLE, RAW } format;
static struct field *fields[FIELDS_MAX]; /* kept until the process ends */
static int field_count;
static bool has_rows;

/* ---- options ---- */

static void place_in_line_of_stream(struct field *f) {
    struct esdb_text *first = &f->path.step[0].name;
    const struct esdb_text given = *first;

    if (fmt_text_is(*first, "stream"))
        *first = FMT_TEXT("stream_id");
    if (!fmt_text_is(*first, "stream_id") && !fmt_text_is(*first, "version") && !fmt_text_is(*first, "events") &&
        !fmt_text_is(*first, "state"))
        f->within = "state";
    else if (!fmt_text_is(given, "state") || f->path.count == 1)
        f->reserved = given;
}

static void add_field(const struct cmd_given *g, struct esdb_text name) {
    fmt_text_skip(&name, ".");
    for (int i = 0; i < field_count; i++)
        if (fmt_text_is(name, fields[i]->name))
            return;
    if (field_count == FIELDS_MAX)
        cmd_usage_error("%s: there are more than %d names", g->option, FIELDS_MAX);
    if (!fmt_utf8_valid(name.at, name.len, NULL))
        cmd_usage_error("%s: a name is not UTF-8", g->option);

    struct field *f = cmd_alloc(sizeof *f);
    char *path = cmd_alloc(name.len + 2);

    path[0] = '.';
    memcpy(path + 1, name.at, name.len);
    path[name.len + 1] = '\0';
    *f = (struct field){.name = path + 1};
    fields[field_count++] = f;
    if (es_path_parse_members(fmt_text(path), 0, ES_FIELD_DATA, &f->path, NULL) != 0)
        cmd_usage_error("%s: '%s' is not a path like status, address.city, \"a, b\" or items[0].sku", g->option,
                        f->name);
    if (cmd_has("per-stream"))
        place_in_line_of_stream(f);
}

static void add_fields(const struct cmd_given *g) {
    const char *at = g->value;

    do {
        const size_t len = es_path_length_in_list(fmt_text(at));

        add_field(g, (struct esdb_text){at, len});
        at += len;
    } while (*at++ == ',');
}

void cmd_fold_take_output_options(void) {
    for (const struct cmd_given *g = cmd_first("fields"); g; g = cmd_next(g))
        add_fields(g);
    for (const struct cmd_given *g = cmd_first("output"); g; g = cmd_next(g)) {
        format = cmd_choice_of(g, "json, csv, tsv, table, raw");
        cmd_csv_choose(g->value);
    }
    cmd_csv_check_options();
    if (cmd_has("raw-output")) {
        if (format != JSON && format != RAW)
            cmd_usage_error("-R cannot be used with --output %s; leave out one of them", cmd_text("output"));
        format = RAW;
    }
    if (format == RAW && field_count != 1)
        cmd_usage_error("-R and --output raw need --fields with exactly one name; for several, use -o tsv --no-header");
    if (format == TABLE && (field_count == 0 || field_count > CMD_TABLE_COLUMNS_MAX))
        cmd_usage_error("--output table needs --fields with up to %d names; for all members, use -o tsv",
                        CMD_TABLE_COLUMNS_MAX);
}

bool cmd_fold_has_fields(void) {
    return field_count > 0;
}

/* ---- printing ---- */

void cmd_fold_fields_begin(void) {
    for (int i = 0; i < field_count && cmd_csv_is_chosen(); i++)
        cmd_csv_add_column(fmt_text(fields[i]->name));
}

/* Returns the value as JSON. It is absent if the row lacks it. */
static struct esdb_text find_value(const struct field *f, struct esdb_text row) {
    struct esdb_text value = f->within ? fmt_json_get(row, f->within) : row;

    for (const struct es_path_step *s = f->path.step; s < f->path.step + f->path.count; s++) {
        const bool exists = s->name.at ? fmt_json_member(value, s->name, &value)
                                       : fmt_text_begins(value, "[") && es_array_element(value, s->index, &value);

        if (!exists)
            return fmt_text(NULL);
    }
    return value;
}

static bool hides_member(const struct field *f, struct esdb_text row, struct esdb_text printed) {
    struct esdb_text member;

    return f->reserved.at && es_is_watched() && fmt_json_member(fmt_json_get(row, "state"), f->reserved, &member) &&
           !fmt_text_equal(member, printed);
}

static void print_object(struct cmd_out *out, const struct esdb_text *values) {
    const char *separator = "";

    cmd_out_text(out, "{");
    for (int i = 0; i < field_count; i++) {
        if (!values[i].at)
            continue;
        cmd_out_text(out, separator);
        cmd_out_json(out, fmt_text(fields[i]->name));
        cmd_out_text(out, ":");
        cmd_out_stored_json(out, values[i]);
        separator = ",";
    }
    cmd_out_text(out, "}\n");
}

/* A string loses its quotes but keeps its escapes, so that a row stays on one line. */
static void print_table_row(struct cmd_out *out, const struct esdb_text *values) {
    struct cmd_table_column columns[CMD_TABLE_COLUMNS_MAX];
    struct esdb_text cells[CMD_TABLE_COLUMNS_MAX];

    for (int i = 0; i < field_count; i++) {
        const struct esdb_text value = values[i].at ? values[i] : FMT_TEXT("");

        columns[i] = (struct cmd_table_column){.title = fields[i]->name};
        cells[i] = fmt_text_begins(value, "\"") ? fmt_json_body(value) : value;
    }
    if (out->terminal) {
        cmd_table_row(out, columns, field_count, cells, '\n');
        return;
    }
    for (int i = 0; i < field_count; i++) {
        cmd_out_add(out, cells[i].at, cells[i].len);
        cmd_out_text(out, i + 1 < field_count ? "\t" : "\n");
    }
}

static void print_row(struct esdb_text row) {
    static struct esdb_text values[FIELDS_MAX];
    struct cmd_out *out = cmd_stdout();

    has_rows = true;
    for (int i = 0; i < field_count; i++) {
        values[i] = find_value(fields[i], row);
        fields[i]->was_found |= values[i].at != NULL;
        fields[i]->hides_member |= hides_member(fields[i], row, values[i]);
    }
    if (format == JSON) {
        print_object(out, values);
    } else if (format == TABLE) {
        print_table_row(out, values);
    } else if (format == RAW) {
        cmd_print_raw_value(out, values[0]);
        cmd_out_text(out, "\n");
    } else {
        for (int i = 0; i < field_count; i++)
            cmd_csv_json(cmd_csv_row(), values[i]);
        cmd_csv_end_row();
    }
}

void cmd_fold_print_fields(struct esdb_text json) {
    struct esdb_text element;
    struct fmt_json_walk w;

    if (*json.at != '[') {
        print_row(json);
        return;
    }
    for (fmt_json_walk_init(&w, json); fmt_json_element(&w, &element);)
        print_row(element);
}

static bool is_also_taken_from_state(const struct field *f) {
    for (int i = 0; i < field_count; i++) {
        struct esdb_text name = fmt_text(fields[i]->name);

        if (fmt_text_skip(&name, "state.") && fmt_text_is(name, f->name))
            return true;
    }
    return false;
}

void cmd_fold_hint_at_fields(void) {
    if (!has_rows || !es_is_watched())
        return;
    cmd_out_flush(cmd_stdout());
    for (int i = 0; i < field_count; i++) {
        const struct field *f = fields[i];

        if (f->hides_member && !is_also_taken_from_state(f))
            es_hint(
                "with --per-stream, '%.*s' describes the stream; for the state's own member, use state.%s in --fields",
                (int)f->reserved.len, f->reserved.at, f->name);
        else if (!f->was_found)
            es_hint("no state has the member '%s'; without --fields, all members are printed", f->name);
    }
}
