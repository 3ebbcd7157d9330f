/* events.c: see events.h. */
#include "cmd/output/events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/config.h"
#include "cmd/output/cloudevents.h"
#include "cmd/output/text_table.h"
#include "cmd/output/transform.h"
#include "format/text/json.h"
#include "libcore/base/json_value.h"
#include "libcore/request/common_options.h"

/* Besides the fields of an event, --fields knows its time. */
#define TIME ES_FIELDS
#define FIELDS (ES_FIELDS + 1)

static const char *field_name(enum es_field f) {
    return f == TIME ? "time" : es_field_name(f).at;
}

#define FOR_PEOPLE ES_OUTPUTS /* the default at a terminal, which has no name */
static enum es_output format = ES_OUTPUT_JSON;
static enum es_field fields[FIELDS];
static int field_count; /* 0: no --fields */
static char terminator = '\n';
static bool output_given, raw_strings;
static const char *own_format;
static bool is_own, is_for_people;

void cmd_output_allow(const char *name) {
    own_format = name;
}

bool cmd_output_is_own(void) {
    return is_own;
}

bool cmd_output_is_shaped(void) {
    return field_count > 0 || terminator == '\0' || cmd_transform_wanted();
}

bool cmd_output_given(void) {
    return output_given || cmd_transform_wanted();
}

bool cmd_output_is_raw(void) {
    return raw_strings;
}

bool cmd_output_is_plain(void) {
    return format == ES_OUTPUT_JSON && field_count == 0;
}

void cmd_print_for_people(void) {
    if (cmd_output_given() || !cmd_stdout()->terminal)
        return;

    const char *configured = cmd_config_value("defaults.output");
    int i = FOR_PEOPLE;

    if (configured)
        es_parse_choice(configured, ES_OUTPUT_NAMES, &i, NULL); /* "auto" is none of them */
    format = i;
    is_for_people = true;
}

bool cmd_output_is_for_people(void) {
    return is_for_people;
}

bool cmd_output_is_json(void) {
    return cmd_output_is_plain() && !cmd_transform_wanted();
}

/* ---- options ---- */

/* Rejects an unknown field and suggests a similar one, such as event_type for "type". */
static void unknown_field(const char *option, const char *name, size_t len) {
    for (int i = 0; i < FIELDS; i++)
        if (len > 1 && memmem(field_name(i), strlen(field_name(i)), name, len))
            cmd_usage_error("%s: there is no field '%.*s'; did you mean %s?", option, (int)len, name, field_name(i));
    cmd_usage_error("%s: there is no field '%.*s'", option, (int)len, name);
}

static void take_fields(const struct cmd_given *g) {
    bool used[FIELDS] = {false};

    field_count = 0;
    for (const char *at = g->value;; at++) {
        size_t len = strcspn(at, ",");
        int f = 0;

        while (f < FIELDS && !fmt_text_is((struct esdb_text){at, len}, field_name(f)))
            f++;
        if (f == FIELDS)
            unknown_field(g->option, at, len);
        if (used[f])
            cmd_usage_error("%s: %s appears twice", g->option, field_name(f));
        used[f] = true;
        fields[field_count++] = (enum es_field)f;
        at += len;
        if (*at == '\0')
            return;
    }
}

static void check_fields(void) {
    if (field_count > 0 && (format == ES_OUTPUT_DATA || format == ES_OUTPUT_CLOUDEVENTS))
        cmd_usage_error("--fields requires --output json or table");
}

static void take_format(const struct cmd_given *g) {
    char choices[64];

    snprintf(choices, sizeof choices, ES_OUTPUT_NAMES "%s%s", own_format ? ", " : "", own_format ? own_format : "");

    int chosen = cmd_choice_of(g, choices);

    is_own = chosen == ES_OUTPUTS;
    if (is_own)
        return;
    format = chosen;
    check_fields();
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
        format = ES_OUTPUT_JSON;
        break;
    case ES_OPT_OUTPUT:
        take_format(g);
        break;
    case ES_OPT_FIELDS:
        take_fields(g);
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
        cmd_out_json(out, (struct esdb_text){room, cmd_put_time(room, e->epoch_us)});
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
    int count = field_count > 0 ? field_count : ES_FIELD_DATA_BASE64; /* all that come before it */
    const char *separator = "{";

    for (int i = 0; i < count; i++) {
        enum es_field f = field_count > 0 ? fields[i] : (enum es_field)i;
        struct es_value v;

        /* Binary data takes the place of data, under its own key. */
        if (f == ES_FIELD_DATA && e->binary)
            f = ES_FIELD_DATA_BASE64;
        if (!es_value_of_field(e, f, &v) && f != TIME)
            continue;
        cmd_out_text(out, separator);
        separator = ",";
        cmd_out_color(out, CMD_KEY);
        cmd_out_printf(out, "\"%s\"", field_name(f));
        cmd_out_color(out, CMD_PLAIN);
        cmd_out_text(out, ":");
        print_value(out, e, f, &v);
    }
    cmd_out_text(out, *separator == '{' ? "{}" : "}");
    cmd_out_add(out, &terminator, 1);
}

/* ---- only data ---- */

/* Prints the text of a JSON string. */
static void print_string(struct cmd_out *out, struct esdb_text json) {
    struct fmt_json_value v = {json.at, json.len, '"', false};
    char small[1024], *text = json.len <= sizeof small ? small : cmd_grow(NULL, json.len);
    size_t len;

    if (fmt_json_unescape(&v, text, &len) == 0)
        cmd_out_plain(out, (struct esdb_text){text, len});
    else
        cmd_out_stored_json(out, json); /* a lone surrogate is not valid text */
    if (text != small)
        free(text);
}

static void print_data(struct cmd_out *out, const struct esdb_event *e) {
    bool is_text = e->data_content_type.len > 5 && memcmp(e->data_content_type.at, "text/", 5) == 0;

    if (e->binary) {
        cmd_out_plain(out, e->data);
    } else if (e->data.at && is_text && e->data.at[0] == '"') {
        print_string(out, e->data);
    } else if (e->data.at) {
        cmd_out_stored_json(out, e->data);
    }
    cmd_out_add(out, &terminator, 1);
}

/* ---- table ---- */

#define SECONDS 19u    /* a time without its fraction */
#define LOCAL_TIME 26u /* a time without its zone, which is the reader's own, to save columns at a terminal */

static const enum es_field table_fields[] = {ES_FIELD_POSITION, ES_FIELD_EPOCH_US,   ES_FIELD_STREAM_ID,
                                             ES_FIELD_VERSION,  ES_FIELD_EVENT_TYPE, ES_FIELD_DATA};

/* Returns the text of a column; `room` is for those that are generated here. */
static struct esdb_text cell(const struct esdb_event *e, enum es_field f, char room[CMD_TIME_ROOM]) {
    struct es_value v = {0};

    if (f == ES_FIELD_EPOCH_US || f == TIME)
        return (struct esdb_text){room, cmd_put_time(room, e->epoch_us)};
    es_value_of_field(e, f == ES_FIELD_DATA_BASE64 ? ES_FIELD_DATA : f, &v);
    return text_of(&v, room);
}

/* Prints aligned columns at a terminal. */
static void print_aligned(struct cmd_out *out, const struct esdb_event *e, const enum es_field *list, int count,
                          struct esdb_text *texts) {
    static const unsigned usual[FIELDS] = {3, 9, 7, 36, 10, LOCAL_TIME, 20, 20, 16, 16, 20, LOCAL_TIME};
    struct cmd_table_column columns[FIELDS];

    for (int i = 0; i < count; i++) {
        enum es_field f = list[i];

        columns[i] = (struct cmd_table_column){.title = f == ES_FIELD_EPOCH_US ? "time" : field_name(f),
                                               .width = usual[f],
                                               .is_number = f == ES_FIELD_POSITION || f == ES_FIELD_VERSION};
        if ((f == ES_FIELD_DATA || f == ES_FIELD_DATA_BASE64) && e->binary)
            texts[i] = fmt_text("(binary)");
        if ((f == ES_FIELD_EPOCH_US || f == TIME) && texts[i].len > LOCAL_TIME)
            texts[i].len = LOCAL_TIME;
    }
    cmd_table_row(out, columns, count, texts, terminator);
}

static void print_table(struct cmd_out *out, const struct esdb_event *e) {
    const enum es_field *list = field_count > 0 ? fields : table_fields;
    int count = field_count > 0 ? field_count : (int)(sizeof table_fields / sizeof *table_fields);
    char room[FIELDS][CMD_TIME_ROOM];
    struct esdb_text texts[FIELDS];

    for (int i = 0; i < count; i++)
        texts[i] = cell(e, list[i], room[i]);
    if (out->terminal) {
        for (int i = 0; i < count; i++)
            if ((list[i] == ES_FIELD_EPOCH_US || list[i] == TIME) && texts[i].len > LOCAL_TIME)
                room[i][10] = ' '; /* easier to read; --since accepts this form, too */
        print_aligned(out, e, list, count, texts);
        return;
    }
    for (int i = 0; i < count; i++) {
        if (i > 0)
            cmd_out_add(out, "\t", 1);
        if ((list[i] == ES_FIELD_DATA || list[i] == ES_FIELD_DATA_BASE64) && e->binary)
            cmd_out_base64(out, e->data);
        else
            cmd_out_add(out, texts[i].at ? texts[i].at : "", texts[i].len);
    }
    cmd_out_add(out, &terminator, 1);
}

/* Prints an event for people at a terminal: time, stream, type and data. */
static void print_for_people(struct cmd_out *out, const struct esdb_event *e) {
    unsigned most = out->width > 64 ? out->width / 4 : 16; /* maximum for a name, so that there is room for the data */
    const struct cmd_table_column columns[] = {
        {.width = SECONDS, .color = CMD_DIM},
        {.width = 1, .most = most, .color = CMD_KEY},
        {.width = 1, .most = most, .color = CMD_GOOD},
        {.width = 1},
    };
    char time[CMD_TIME_ROOM];
    size_t len = cmd_put_time(time, e->epoch_us);

    if (len > SECONDS) {
        time[10] = ' ';
        len = SECONDS;
    }
    cmd_table_row(out, columns, 4,
                  (const struct esdb_text[]){
                      {time, len}, e->stream_id, e->event_type, e->binary ? fmt_text("(binary)") : e->data},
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

        if (raw_strings && *at == '"')
            print_string(out, line);
        else
            cmd_out_stored_json(out, line);
        cmd_out_add(out, &terminator, 1);
    }
}

void cmd_print_event(struct cmd_out *out, const struct esdb_event *e) {
    if (cmd_transform_wanted())
        cmd_transform_event(out, e);
    else if (format == ES_OUTPUT_DATA)
        print_data(out, e);
    else if (format == ES_OUTPUT_TABLE)
        print_table(out, e);
    else if (format == FOR_PEOPLE)
        print_for_people(out, e);
    else if (format == ES_OUTPUT_CLOUDEVENTS)
        print_cloudevent(out, e);
    else if (field_count > 0 || out->terminal || out->color)
        print_fields(out, e);
    else
        print_line(out, e);
}
