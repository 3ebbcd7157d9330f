/* spread.c: see spread.h. */
#include "cmd/output/spread.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/output/column_names.h"
#include "cmd/output/csv.h"
#include "format/text/json_path.h"

#define NAMES_SIZE_MAX (4u << 20) /* of all columns together, because a single name can be as long as an event */

struct spread {
    const struct es_event_columns *fields;
    const struct es_event_column *field;
    struct esdb_text path; /* of the object */
    struct cmd_column_names columns;
    struct esdb_text *cells; /* of the current row, by column; owned */
};

static struct spread *spreads; /* by number of the field */
static size_t column_count, names_size;

bool cmd_field_is_spread(const struct es_event_column *field) {
    return es_column_path(field).len < field->name.len;
}

static struct spread *spread_of(const struct es_event_columns *fields, int i) {
    assert(cmd_field_is_spread(&fields->at[i]));
    if (!spreads)
        spreads = cmd_alloc((size_t)fields->count * sizeof *spreads);

    struct spread *s = &spreads[i];

    if (!s->fields)
        *s = (struct spread){.fields = fields, .field = &fields->at[i], .path = es_column_path(&fields->at[i])};
    return s;
}

/* ---- the values of an event ---- */

static bool is_path_syntax(struct esdb_text name) {
    for (size_t i = 0; i < name.len; i++)
        if (strchr(".,[\"", name.at[i])) /* or NUL */
            return true;
    return name.len == 0;
}

/* Returns the name of a member's column, which is valid until the next call. Quotes keep the member "a.b" apart from
 * the member b of a. */
static struct esdb_text name_column(const struct spread *s, struct esdb_text key) {
    static struct es_buffer name;

    es_buffer_clear(&name);
    es_buffer_add_text(&name, s->path);
    es_buffer_add(&name, ".", 1);
    if (es_buffer_reserve(&name, key.len) != 0)
        return cmd_buffer_text(&name); /* exits */

    char *end = name.chars + name.len;
    size_t len = fmt_json_decode(key, end, key.len);

    if (is_path_syntax((struct esdb_text){end, len}) || fmt_json_has_lone_surrogate(key))
        es_buffer_add_text(&name, key);
    else
        name.len += len;
    return cmd_buffer_text(&name);
}

static bool is_binary_data(const struct spread *s, const struct esdb_event *e) {
    return e->binary && es_column_is(s->field, ES_FIELD_DATA);
}

static bool begins_with(const struct es_path *path, const struct es_path *start) {
    if (path->field != start->field || path->count < start->count)
        return false;
    for (size_t i = 0; i < start->count; i++) {
        const struct es_path_step *a = &path->step[i], *b = &start->step[i];

        if (!a->name.at != !b->name.at || a->index != b->index || !fmt_text_equal(a->name, b->name))
            return false;
    }
    return true;
}

/* Returns whether --fields names the member with this key, or without a key the value itself. Paths are compared,
 * because a name can be written with or without quotes. */
static bool has_own_column(const struct spread *s, const struct esdb_text *key) {
    const struct es_path *object = &s->field->path;

    for (int i = 0; i < s->fields->count; i++) {
        const struct es_path *p = &s->fields->at[i].path;

        if (p->count != object->count + (key != NULL) || cmd_field_is_spread(&s->fields->at[i]) ||
            !begins_with(p, object))
            continue;
        if (!key || (p->step[object->count].name.at && fmt_json_string_equal(*key, p->step[object->count].name)))
            return true;
    }
    return false;
}

typedef void visit_value(struct spread *s, const struct esdb_event *e, struct esdb_text column, struct esdb_text value);

/* Visits each member of the object, or else the value that is in its place, unless --fields names it. */
static void visit_values(struct spread *s, const struct esdb_event *e, visit_value *visit) {
    struct esdb_text key, value;
    struct fmt_json_walk w;
    struct es_value v;

    if (is_binary_data(s, e)) {
        if (!has_own_column(s, NULL))
            visit(s, e, s->path, e->data);
        return;
    }
    if (!es_column_value(s->field, e, &v))
        return;
    if (v.kind != ES_OBJECT) {
        if (!has_own_column(s, NULL))
            visit(s, e, s->path, v.text);
        return;
    }
    for (fmt_json_walk_init(&w, v.text); fmt_json_next_member(&w, &key, &value);)
        if (!has_own_column(s, &key))
            visit(s, e, name_column(s, key), value);
}

/* ---- the first pass ---- */

static void note_column(struct spread *s, const struct esdb_event *e, struct esdb_text column, struct esdb_text value) {
    uint32_t n;

    (void)value;
    if (cmd_column_find(&s->columns, column, &n))
        return;
    column_count++;
    names_size += column.len;
    if (column_count > CMD_COLUMNS_MAX || names_size > NAMES_SIZE_MAX) {
        cmd_message("position %" PRIu64 ": the table would have more than %u columns, or %u MiB of names; name the "
                    "columns in --fields, or use --output json",
                    e->position, CMD_COLUMNS_MAX, NAMES_SIZE_MAX >> 20);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    cmd_column_add(&s->columns, column);
}

void cmd_spread_survey(const struct es_event_columns *fields, int i, const struct esdb_event *e) {
    visit_values(spread_of(fields, i), e, note_column);
}

static bool are_all_spread(const struct es_event_columns *fields) {
    for (int i = 0; i < fields->count; i++)
        if (!cmd_field_is_spread(&fields->at[i]))
            return false;
    return true;
}

void cmd_spread_add_columns(const struct es_event_columns *fields, int i) {
    struct spread *s = spread_of(fields, i);

    assert(!s->cells);
    if (column_count == 0 && i == 0 && are_all_spread(fields))
        cmd_column_add(&s->columns, s->path);
    for (uint32_t n = 0; n < s->columns.count; n++)
        cmd_csv_add_column(s->columns.at[n]);
    s->cells = cmd_alloc((s->columns.count + 1) * sizeof *s->cells);
}

/* ---- the second pass ---- */

/* Both passes end at the same position, but they can still differ, as after a scavenge or with `now` in --select. */
static void fill_cell(struct spread *s, const struct esdb_event *e, struct esdb_text column, struct esdb_text value) {
    uint32_t n;

    if (!cmd_column_find(&s->columns, column, &n)) {
        cmd_message("position %" PRIu64 ": the header has no column for a field of this event, because the selection "
                    "changed while it was read; the output is incomplete",
                    e->position);
        exit(cmd_finish(ES_EXIT_INCOMPLETE));
    }
    s->cells[n] = value;
}

void cmd_spread_add_cells(const struct es_event_columns *fields, int i, const struct esdb_event *e) {
    struct spread *s = spread_of(fields, i);

    memset(s->cells, 0, s->columns.count * sizeof *s->cells);
    visit_values(s, e, fill_cell);
    for (uint32_t n = 0; n < s->columns.count; n++)
        if (s->cells[n].at && is_binary_data(s, e))
            cmd_csv_base64(s->cells[n]);
        else
            cmd_csv_json(s->cells[n]);
}
