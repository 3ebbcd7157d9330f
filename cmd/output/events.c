/* events.c: see events.h. */
#include "cmd/output/events.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cmd/config/config.h"
#include "cmd/options/program_arguments.h"
#include "cmd/options/store.h"
#include "cmd/output/cloudevents.h"
#include "cmd/output/raw_value.h"
#include "cmd/output/spread.h"
#include "cmd/output/text_table.h"
#include "cmd/output/transform.h"
#include "libcore/filter/log_time.h"
#include "libcore/ops/scanning.h"
#include "libcore/options/columns.h"
#include "libcore/options/common_options.h"

#define TIME ES_FIELD_TIME

/* The fields of each format, without --fields. */
#define JSON_FIELDS                                                                                        \
    "position,stream_id,version,event_id,event_type,epoch_us,data,data_base64,metadata,data_content_type," \
    "metadata_content_type"
#define TABLE_FIELDS "position,time,stream_id,version,event_type,data"
#define CSV_FIELDS "position,time,stream_id,version,event_id,event_type,data,metadata"

#define FOR_PEOPLE ES_OUTPUTS /* the default at a terminal, which has no name */
static enum es_output format = ES_OUTPUT_JSON;
static struct es_event_columns fields;
static bool has_fields; /* they are those of --fields */
static char terminator = '\n';
static bool output_given, raw_strings;
static bool is_raw_format; /* --output raw, which is -R for one field */
static const char *own_format;
static bool is_own, is_for_people, may_spread;
static struct es_log_time *log_time; /* NULL: `time` is that of the append */

void cmd_output_allow(const char *name) {
    own_format = name;
}

void cmd_output_allow_spread(void) {
    may_spread = true;
}

bool cmd_output_is_spread(void) {
    for (int i = 0; i < fields.count; i++)
        if (fields.at[i].is_spread)
            return true;
    return false;
}

bool cmd_output_is_own(void) {
    return is_own;
}

const struct es_event_columns *cmd_chosen_fields(void) {
    return has_fields ? &fields : NULL;
}

bool cmd_output_is_shaped(void) {
    return has_fields || terminator == '\0' || cmd_transform_wanted();
}

bool cmd_output_given(void) {
    return output_given || cmd_transform_wanted();
}

bool cmd_output_is_raw(void) {
    return raw_strings;
}

bool cmd_output_is_data(void) {
    return format == ES_OUTPUT_DATA;
}

bool cmd_output_is_plain(void) {
    return format == ES_OUTPUT_JSON && !has_fields;
}

void cmd_print_for_people(void) {
    if (cmd_output_given() || !cmd_stdout()->terminal)
        return;

    const char *configured = cmd_config_value("defaults.output");
    int i = FOR_PEOPLE;

    if (configured)
        (void)es_parse_choice(configured, ES_TERMINAL_OUTPUT_NAMES, &i, NULL); /* "auto" is none of them */
    format = i;
    is_for_people = true;
}

bool cmd_output_is_for_people(void) {
    return is_for_people;
}

bool cmd_output_is_json(void) {
    return cmd_output_is_plain() && !cmd_transform_wanted();
}

void cmd_print_log_time(struct es_log_time *t) {
    log_time = t;
}

bool cmd_output_names_time(void) {
    if (has_fields)
        return es_columns_have(&fields, FMT_TEXT("time"));
    if (cmd_was_given("count") || cmd_prints_groups() || cmd_was_given("any"))
        return false;
    return cmd_transform_wanted() || format == ES_OUTPUT_TABLE || format == FOR_PEOPLE || cmd_csv_is_chosen();
}

/* ---- options ---- */

static void check_fields(void) {
    if (has_fields && (format == ES_OUTPUT_DATA || format == ES_OUTPUT_CLOUDEVENTS))
        cmd_usage_error("--fields requires --output json, table, csv or tsv");
    if (fields.count > CMD_TABLE_COLUMNS_MAX && format == ES_OUTPUT_TABLE)
        cmd_usage_error("--output table has at most %d columns; csv and tsv can have more", CMD_TABLE_COLUMNS_MAX);
}

static void take_format(const struct cmd_given *g) {
    char choices[64];

    snprintf(choices, sizeof choices, ES_OUTPUT_NAMES ", raw%s%s", own_format ? ", " : "",
             own_format ? own_format : "");
    if (es_has_word("cat text plain", g->value))
        cmd_usage_error("%s: invalid value '%s'; use -o data for the data alone, or -R --jq .data.KEY for one field "
                        "without quotes; the formats are %s",
                        g->option, g->value, choices);

    int chosen = cmd_choice_of(g, choices);

    cmd_csv_choose(g->value);
    is_raw_format = chosen == ES_OUTPUTS;
    is_own = chosen > ES_OUTPUTS;
    if (is_own)
        return;
    format = is_raw_format ? ES_OUTPUT_JSON : chosen;
    check_fields();
}

/* A further --fields adds the names that are new. */
static void add_fields(const struct cmd_given *g) {
    static struct es_buffer names;       /* of all fields, separated by commas */
    static struct es_event_columns more; /* stays reachable at a usage error */
    struct esdb_error err = {0};

    cmd_check_argument(g, es_columns_parse(&more, g->value, &err), &err);
    for (int i = 0; i < more.count; i++)
        if (!es_columns_have(&fields, more.at[i].name))
            es_buffer_printf(&names, "%s%s", names.len > 0 ? "," : "", more.at[i].name.at);
    es_columns_release(&more);
    es_buffer_add(&names, "", 1);
    cmd_check_argument(g, es_columns_parse(&fields, cmd_buffer_text(&names).at, &err), &err);
    names.len--; /* the NUL */
}

void cmd_output_option(struct cmd_given *g) {
    switch (g->row->id) {
    case ES_OPT_COLOR:
        cmd_color_option(g);
        return;
    case ES_OPT_RAW_OUTPUT:
        raw_strings = true;
        return;
    case ES_OPT_JSON:
        is_own = false;
        is_raw_format = false;
        format = ES_OUTPUT_JSON;
        cmd_csv_choose("json");
        break;
    case ES_OPT_LIST_OUTPUT:
        cmd_choice_of(g, "json, csv, tsv");
        cmd_csv_choose(g->value);
        return;
    case ES_OPT_EXACT:
    case ES_OPT_NO_HEADER:
        break;
    case ES_OPT_OUTPUT:
        take_format(g);
        break;
    case ES_OPT_FIELDS:
        add_fields(g);
        has_fields = true;
        check_fields();
        break;
    case ES_OPT_NULL:
        terminator = '\0';
        break;
    default:
        cmd_transform_option(g);
        return;
    }
    output_given = true;
}

/* Returns those of --fields, or else the usual ones, which most runs never need. */
static const struct es_event_columns *fields_or(const char *usual) {
    if (fields.count == 0 && es_columns_parse(&fields, usual, NULL) != 0)
        exit(cmd_report(-ENOMEM, &(struct esdb_error){0}));
    return &fields;
}

static bool prints_raw_field(void) {
    return (raw_strings || is_raw_format) && format == ES_OUTPUT_JSON && has_fields && fields.count == 1;
}

static void check_raw(void) {
    if (prints_raw_field())
        return;
    if (is_raw_format)
        cmd_usage_error("--output raw needs --fields with exactly one name; otherwise use -o data for the data alone, "
                        "-R with --jq, or -o tsv for several fields");
    if (raw_strings && !cmd_transform_wanted())
        cmd_usage_error(has_fields ? "-R prints exactly one field, and takes no other format; for several fields, use "
                                     "-o tsv instead"
                                   : "-R needs --jq or --jq-file, or --fields with one name");
}

void cmd_print_begin(void) {
    check_raw();
    cmd_csv_check_options();
    if (cmd_csv_is_chosen() && terminator == '\0')
        cmd_usage_error("-0 cannot be used with --output csv or tsv; leave out -0");
    if (cmd_output_is_spread() && !may_spread)
        cmd_usage_error("--fields: only esdb-read takes [], because it can find all columns first; name them here");
    if (cmd_output_is_spread() && !cmd_csv_is_chosen())
        cmd_usage_error("--fields: [] requires --output csv or tsv");
    cmd_transform_begin();
    if (!cmd_output_is_spread() && !cmd_store_is_remote()) /* at an address, the server's tool prints the header */
        cmd_print_prepare_header();
}

void cmd_print_prepare_header(void) {
    if (!cmd_csv_is_chosen())
        return;
    for (int i = 0; i < fields_or(CSV_FIELDS)->count; i++)
        if (fields.at[i].is_spread)
            cmd_spread_add_columns(&fields, i);
        else
            cmd_csv_add_column(fields.at[i].name);
}

void cmd_print_survey(const struct esdb_event *e) {
    for (int i = 0; i < fields.count; i++)
        if (fields.at[i].is_spread)
            cmd_spread_survey(&fields, i, e);
}

/* ---- JSON lines ---- */

/* Prints the usual line: every field, no colour, no terminal. */
static void print_line(struct cmd_out *out, const struct esdb_event *e) {
    static char *large; /* for a line that does not fit into the output buffer; reused */
    static size_t large_room;
    size_t room = esdb_event_json_room(e) + 1, len;

    if (room <= out->room) {
        char *at = cmd_out_reserve(out, room);

        len = esdb_event_json(e, at);
        at[len] = terminator;
        cmd_out_advance(out, len + 1);
        return;
    }
    if (room > large_room)
        large = cmd_grow(large, large_room = room);
    len = esdb_event_json(e, large);
    large[len] = terminator;
    cmd_out_add(out, large, len + 1);
}

/* Returns the text of a field's value; `room` is for those that are generated here. */
static struct esdb_text text_of(const struct es_value *v, char room[ES_NUMBER_ROOM]) {
    return v->kind == ES_NUMBER ? es_value_number_text(v, room) : v->text;
}

static void print_value(struct cmd_out *out, const struct esdb_event *e, enum es_field f, const struct es_value *v) {
    char room[CMD_TIME_ROOM];

    if (f == TIME) {
        cmd_out_json(out, (struct esdb_text){room, cmd_put_time(room, es_log_time_or_epoch(log_time, e))});
    } else if (f == ES_FIELD_DATA_BASE64) {
        cmd_out_add(out, "\"", 1);
        cmd_out_base64(out, e->data);
        cmd_out_add(out, "\"", 1);
    } else if (v->kind == ES_STRING && !v->stored) {
        cmd_out_json(out, v->text);
    } else {
        cmd_out_stored_json(out, text_of(v, room));
    }
}

/* Prints any line: selected fields, colours, a terminal. */
static void print_fields(struct cmd_out *out, const struct esdb_event *e) {
    const struct es_event_columns *list = fields_or(JSON_FIELDS);
    const char *separator = "{";

    for (const struct es_event_column *field = list->at; field < list->at + list->count; field++) {
        enum es_field f = field->path.field;
        struct esdb_text name = field->name;
        struct es_value v;

        /* --fields data also prints binary data, under its own key. */
        if (has_fields && e->binary && es_column_is(field, ES_FIELD_DATA)) {
            f = ES_FIELD_DATA_BASE64;
            name = es_field_name(f);
        }
        if (f != TIME && !(field->path.count > 0 ? es_column_value(field, e, &v) : es_value_of_field(e, f, &v)))
            continue;
        cmd_out_text(out, separator);
        separator = ",";
        cmd_out_color(out, CMD_KEY);
        cmd_out_json(out, name);
        cmd_out_color(out, CMD_PLAIN);
        cmd_out_text(out, ":");
        print_value(out, e, f, &v);
    }
    cmd_out_text(out, *separator == '{' ? "{}" : "}");
    cmd_out_add(out, &terminator, 1);
}

/* ---- only data ---- */

static bool has_text_type(const struct esdb_event *e) {
    return e->data_content_type.len > 5 && fmt_text_begins(e->data_content_type, "text/");
}

/* Returns whether the type is that of a format of text, such as text/csv, application/xml or image/svg+xml. */
static bool is_textual_format(struct esdb_text type) {
    static const char *const endings[] = {"xml", "json", "jsonl", "jsonlines", "json-seq", "yaml",       "toml",  "csv",
                                          "sql", "-sh",  "log",   "text",      "graphql",  "urlencoded", "script"};
    size_t end = 0;

    while (end < type.len && type.at[end] != ';' && type.at[end] != ' ')
        end++;
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        size_t len = strlen(endings[i]);

        /* The dot is that of a vendor's archive, such as application/vnd.oasis.opendocument.text. */
        if (end > len && type.at[end - len - 1] != '.' && strncasecmp(type.at + end - len, endings[i], len) == 0)
            return true;
    }
    return end > 5 && strncasecmp(type.at, "text/", 5) == 0;
}

/* Returns whether the data is a file such as a picture, which a further byte would change. The default type of binary data does
 * not say so, because lines that are not UTF-8 have it too. */
static bool is_binary_file(const struct esdb_event *e) {
    struct esdb_text type = e->data_content_type;

    return e->binary && type.len > 0 && !is_textual_format(type) && !fmt_text_is(type, "application/octet-stream");
}

static void print_data(struct cmd_out *out, const struct esdb_event *e) {
    if (e->binary) {
        cmd_out_plain(out, e->data);
    } else if (e->data.at && has_text_type(e)) {
        cmd_print_raw_value(out, e->data);
    } else if (e->data.at) {
        cmd_out_stored_json(out, e->data);
    }
    if (!is_binary_file(e) || terminator != '\n' || out->terminal)
        cmd_out_add(out, &terminator, 1);
}

/* ---- table ---- */

#define SECONDS 19u    /* a time without its fraction */
#define LOCAL_TIME 26u /* a time without its zone, which is the reader's own, to save columns at a terminal */

static bool is_time(const struct es_event_column *f) {
    return f->path.field == ES_FIELD_EPOCH_US || f->path.field == TIME;
}

static bool is_binary(const struct es_event_column *f, const struct esdb_event *e) {
    return e->binary && (es_column_is(f, ES_FIELD_DATA) || es_column_is(f, ES_FIELD_DATA_BASE64));
}

/* Returns the text of a column; `room` is for those that are generated here. */
static struct esdb_text cell(const struct esdb_event *e, const struct es_event_column *f, char room[CMD_TIME_ROOM]) {
    struct es_value v;

    if (f->path.field == TIME)
        return (struct esdb_text){room, cmd_put_time(room, es_log_time_or_epoch(log_time, e))};
    if (f->path.field == ES_FIELD_EPOCH_US)
        return (struct esdb_text){room, cmd_put_time(room, e->epoch_us)};
    if (f->path.field == ES_FIELD_DATA_BASE64)
        return e->data;
    return es_column_value(f, e, &v) ? text_of(&v, room) : FMT_TEXT("");
}

/* Prints aligned columns at a terminal. */
static void print_aligned(struct cmd_out *out, const struct esdb_event *e, const struct es_event_columns *list) {
    static const unsigned usual[TIME + 1] = {3, 9, 7, 36, 10, LOCAL_TIME, 20, 20, 16, 16, 20, LOCAL_TIME};
    struct cmd_table_column columns[CMD_TABLE_COLUMNS_MAX];
    struct esdb_text texts[CMD_TABLE_COLUMNS_MAX];
    char room[CMD_TABLE_COLUMNS_MAX][CMD_TIME_ROOM];

    for (int i = 0; i < list->count; i++) {
        const struct es_event_column *field = &list->at[i];
        enum es_field f = field->path.field;

        columns[i] = (struct cmd_table_column){.title = is_time(field) ? "time" : field->name.at,
                                               .width = field->path.count > 0 ? 1 : usual[f],
                                               .is_number = f == ES_FIELD_POSITION || f == ES_FIELD_VERSION};
        texts[i] = is_binary(field, e) ? fmt_text("(binary)") : cell(e, field, room[i]);
        if (is_time(field) && texts[i].len > LOCAL_TIME) {
            room[i][10] = ' '; /* easier to read; --since accepts this form, too */
            texts[i].len = LOCAL_TIME;
        }
    }
    cmd_table_row(out, columns, list->count, texts, terminator);
}

static void print_table(struct cmd_out *out, const struct esdb_event *e) {
    const struct es_event_columns *list = fields_or(TABLE_FIELDS);
    char room[CMD_TIME_ROOM];

    if (out->terminal) {
        print_aligned(out, e, list);
        return;
    }
    for (int i = 0; i < list->count; i++) {
        struct esdb_text text = cell(e, &list->at[i], room);

        if (i > 0)
            cmd_out_add(out, "\t", 1);
        if (is_binary(&list->at[i], e))
            cmd_out_base64(out, e->data);
        else
            cmd_out_add(out, text.at, text.len);
    }
    cmd_out_add(out, &terminator, 1);
}

/* Prints the value of the only field. An event that lacks it has an empty line. */
static void print_raw_field(struct cmd_out *out, const struct esdb_event *e) {
    const struct es_event_column *f = fields.at;
    char room[CMD_TIME_ROOM];
    struct es_value v;

    if (f->path.field == TIME) {
        cmd_out_plain(out, cell(e, f, room));
    } else if (is_binary(f, e)) {
        cmd_out_base64(out, e->data);
    } else if (es_column_value(f, e, &v)) {
        if (v.kind == ES_STRING && !v.stored)
            cmd_out_plain(out, v.text);
        else
            cmd_print_raw_value(out, text_of(&v, room));
    }
    cmd_out_add(out, &terminator, 1);
}

/* Adds the cell of a field that is not spread. */
static void add_cell(struct es_buffer *row, const struct esdb_event *e, const struct es_event_column *f) {
    char room[CMD_TIME_ROOM];
    struct es_value v;

    if (f->path.field == TIME)
        cmd_csv_text(row, cell(e, f, room));
    else if (is_binary(f, e) && e->data.at)
        cmd_csv_base64(row, e->data);
    else if (!es_column_value(f, e, &v))
        cmd_csv_json(row, fmt_text(NULL));
    else if (v.kind == ES_STRING && !v.stored)
        cmd_csv_text(row, v.text);
    else
        cmd_csv_json(row, text_of(&v, room));
}

/* Returns false if the header lacks a column that the event needs. */
static bool add_cells(struct es_buffer *row, const struct esdb_event *e, struct cmd_spread_cells *cells) {
    for (int i = 0; i < fields.count; i++)
        if (!fields.at[i].is_spread)
            add_cell(row, e, &fields.at[i]);
        else if (!cmd_spread_add_cells(i, e, cells, row))
            return false;
    return true;
}

/* The survey ends at the same position, but its events can still differ, as after a scavenge or with `now` in --select. */
static void print_csv(const struct esdb_event *e) {
    static struct cmd_spread_cells cells;

    if (!add_cells(cmd_csv_row(), e, &cells)) {
        cmd_buffer_text(cmd_csv_row()); /* exits if the cause is a lack of memory */
        cmd_message("position %" PRIu64 ": the header has no column for a field of this event, because the selection "
                    "changed while it was read; the output is incomplete",
                    e->position);
        exit(cmd_finish(ES_EXIT_INCOMPLETE));
    }
    cmd_csv_end_row();
}

/* Prints an event for people at a terminal: position, time, stream, version, type and data. */
static void print_for_people(struct cmd_out *out, const struct esdb_event *e) {
    unsigned most = out->width > 64 ? out->width / 4 : 16; /* of a name, so that there is room for the data */
    const struct cmd_table_column columns[] = {
        {.title = "pos", .is_number = true},
        {.title = "time", .width = SECONDS, .color = CMD_DIM},
        {.title = "stream", .most = most, .color = CMD_KEY},
        {.title = "version", .is_number = true},
        {.title = "type", .most = most, .color = CMD_GOOD},
        {.title = "data"},
    };
    char position[20], version[20], time[CMD_TIME_ROOM];
    size_t len = cmd_put_time(time, es_log_time_or_epoch(log_time, e));

    if (len > SECONDS) {
        time[10] = ' ';
        len = SECONDS;
    }
    cmd_table_row(out, columns, sizeof columns / sizeof *columns,
                  (const struct esdb_text[]){{position, cmd_put_number(position, e->position)},
                                             {time, len},
                                             e->stream_id,
                                             {version, cmd_put_number(version, e->version)},
                                             e->event_type,
                                             e->binary ? fmt_text("(binary)") : e->data},
                  '\n');
}

static void print_cloudevent(struct cmd_out *out, const struct esdb_event *e) {
    cmd_cloudevents_print(out, e);
    cmd_out_add(out, &terminator, 1);
}

void cmd_print_lines(struct cmd_out *out, struct esdb_text lines) {
    const char *end = lines.at + lines.len;

    if (terminator == '\n' && !out->terminal && !raw_strings) {
        cmd_out_add(out, lines.at, lines.len);
        return;
    }
    for (const char *at = lines.at, *next; at < end; at = next + 1) {
        next = memchr(at, '\n', (size_t)(end - at));

        struct esdb_text line = {at, (size_t)(next - at)};

        if (raw_strings)
            cmd_print_raw_value(out, line);
        else
            cmd_out_stored_json(out, line);
        cmd_out_add(out, &terminator, 1);
    }
}

static void transform_with_log_time(struct cmd_out *out, const struct esdb_event *e) {
    struct esdb_event logged = *e;

    logged.epoch_us = es_log_time_or_epoch(log_time, e);
    cmd_transform_event(out, &logged);
}

void cmd_print_event(struct cmd_out *out, const struct esdb_event *e) {
    if (cmd_transform_wanted())
        transform_with_log_time(out, e);
    else if (format == ES_OUTPUT_DATA)
        print_data(out, e);
    else if (format == ES_OUTPUT_TABLE)
        print_table(out, e);
    else if (format == ES_OUTPUT_CSV || format == ES_OUTPUT_TSV)
        print_csv(e);
    else if (format == FOR_PEOPLE)
        print_for_people(out, e);
    else if (format == ES_OUTPUT_CLOUDEVENTS)
        print_cloudevent(out, e);
    else if (prints_raw_field())
        print_raw_field(out, e);
    else if (has_fields || out->terminal || out->color)
        print_fields(out, e);
    else
        print_line(out, e);
}

/* ---- context ---- */

/* The event's own colours would end the dimming. A program of --jq must finish each part before the next begins. */
static void print_dimmed(struct cmd_out *out, const struct esdb_event *e) {
    cmd_print_flush(out);
    cmd_out_color(out, CMD_DIM);
    out->color = false;
    cmd_print_event(out, e);
    cmd_print_flush(out);
    out->color = true;
    cmd_out_color(out, CMD_PLAIN);
}

void cmd_print_in_context(struct cmd_out *out, const struct esdb_event *e, bool is_context, bool follows_gap) {
    const struct cmd_row_style style = {is_context && out->color, follows_gap && out->terminal};

    if (out->terminal && (format == FOR_PEOPLE || format == ES_OUTPUT_TABLE)) {
        cmd_table_style_next_row(style);
        cmd_print_event(out, e);
        return;
    }
    if (style.follows_gap) {
        cmd_print_flush(out);
        cmd_out_text(out, CMD_GAP);
    }
    if (style.is_dim)
        print_dimmed(out, e);
    else
        cmd_print_event(out, e);
}

/* ---- formatting in the threads that read ahead ---- */

/* Many columns can make the output far larger than the events. A thread fills its buffer up to about this size, and leaves
 * further events to cmd_print_event(). */
#define PREPARED_MAX (4u << 20)

/* Returns a size that is enough for the fields as JSON, or 0 if the thread should leave the event alone. */
static size_t room_to_prepare(const struct esdb_event *e, const struct es_buffer *prepared) {
    uint64_t room = (uint64_t)fields.count * esdb_event_json_room(e);

    for (int i = 0; i < fields.count; i++)
        room += 6 * fields.at[i].name.len; /* each byte may need an escape */
    return prepared->len + room <= PREPARED_MAX ? (size_t)room : 0;
}

static void prepare_csv(const void *context, void *cells, const struct esdb_event *e, struct es_buffer *prepared) {
    size_t begin = prepared->len;

    (void)context;
    if (room_to_prepare(e, prepared) > 0 && !add_cells(prepared, e, cells))
        prepared->len = begin; /* print_csv() reports it */
}

static void prepare_fields(const void *context, void *state, const struct esdb_event *e, struct es_buffer *prepared) {
    size_t room = room_to_prepare(e, prepared);

    (void)context;
    (void)state;
    if (room == 0 || es_buffer_reserve(prepared, room) != 0)
        return;

    struct cmd_out line = {.fd = -1, .at = prepared->chars + prepared->len, .room = room, .full = room};

    print_fields(&line, e);
    assert(!line.failed); /* it never became full, and so was never written */
    prepared->len += line.len;
}

const struct es_preparer *cmd_fields_preparer(void) {
    static const struct es_preparer csv = {.prepare = prepare_csv, .state_size = sizeof(struct cmd_spread_cells)};
    static const struct es_preparer json = {.prepare = prepare_fields};
    const struct cmd_out *out = cmd_stdout();

    if (cmd_csv_is_chosen())
        return &csv;
    return format == ES_OUTPUT_JSON && has_fields && !prints_raw_field() && !out->terminal && !out->color ? &json
                                                                                                          : NULL;
}

void cmd_print_prepared(struct cmd_out *out, struct esdb_text prepared) {
    if (cmd_csv_is_chosen()) {
        es_buffer_add_text(cmd_csv_row(), prepared);
        cmd_csv_end_row();
    } else {
        cmd_out_add(out, prepared.at, prepared.len);
    }
}
