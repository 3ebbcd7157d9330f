/* spread.c: see spread.h. */
#include "cmd/output/spread.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/output/csv.h"
#include "format/text/json_path.h"

#define NAMES_SIZE_MAX (4u << 20) /* of all columns together, because a single name can be as long as an event */

struct spread {
    const struct es_event_columns *fields;
    const struct es_event_column *field;
    struct esdb_text path; /* of the object */
    struct cmd_column_names columns;
    struct esdb_text *keys; /* by column: the member's key as it was first written; owned */
};

static struct spread *spreads; /* by number of the field */
static size_t column_count, names_size;

static struct spread *spread_of(const struct es_event_columns *fields, int i) {
    assert(fields->at[i].is_spread);
    if (!spreads)
        spreads = cmd_alloc((size_t)fields->count * sizeof *spreads);

    struct spread *s = &spreads[i];

    if (!s->fields) {
        *s = (struct spread){.fields = fields, .field = &fields->at[i], .path = es_column_path(&fields->at[i])};
        s->keys = cmd_alloc(CMD_COLUMNS_MAX * sizeof *s->keys);
    }
    return s;
}

/* ---- the values of an event ---- */

static bool is_path_syntax(struct esdb_text name) {
    static const bool is_special[256] = {['.'] = true, [','] = true, ['['] = true, ['"'] = true, ['\0'] = true};

    for (size_t i = 0; i < name.len; i++)
        if (is_special[(unsigned char)name.at[i]])
            return true;
    return name.len == 0;
}

/* Writes the name of a member's column, or without a key that of the value itself. Quotes keep the member "a.b" apart
 * from the member b of a. */
static void name_column(const struct spread *s, struct esdb_text key, struct es_buffer *name) {
    es_buffer_clear(name);
    es_buffer_add_text(name, s->path);
    if (!key.at || es_buffer_add(name, ".", 1) != 0 || es_buffer_reserve(name, key.len) != 0)
        return;

    char *end = name->chars + name->len;
    size_t len = fmt_json_decode(key, end, key.len);

    if (is_path_syntax((struct esdb_text){end, len}) || fmt_json_has_lone_surrogate(key))
        es_buffer_add_text(name, key);
    else
        name->len += len;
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
static bool has_own_column(const struct spread *s, struct esdb_text key) {
    const struct es_path *object = &s->field->path;

    for (int i = 0; i < s->fields->count; i++) {
        const struct es_path *p = &s->fields->at[i].path;

        if (p->count != object->count + (key.at != NULL) || s->fields->at[i].is_spread || !begins_with(p, object))
            continue;
        if (!key.at || (p->step[object->count].name.at && fmt_json_string_equal(key, p->step[object->count].name)))
            return true;
    }
    return false;
}

#define NO_COLUMN UINT32_MAX

/* An iterator over the members of the object, or else over the one value that is in its place, which has no key. */
struct values {
    struct fmt_json_walk members;
    struct esdb_text other; /* that one value, until it is returned */
    struct esdb_text key, value;
    uint32_t column;       /* NO_COLUMN: there is none with this name, or no memory for the name */
    struct es_buffer name; /* only valid with NO_COLUMN; the caller releases it */
};

static struct values values_of(const struct spread *s, const struct esdb_event *e) {
    struct values all = {.column = NO_COLUMN};
    struct esdb_text object = FMT_TEXT("{}");
    struct es_value v;
    bool has_value = es_column_value(s->field, e, &v);

    if (is_binary_data(s, e))
        all.other = e->data;
    else if (has_value && v.kind == ES_OBJECT)
        object = v.text;
    else if (has_value)
        all.other = v.text;
    fmt_json_walk_init(&all.members, object);
    return all;
}

/* Sets the column of the current value. Returns false if --fields names the value. Most events have their members in the
 * order of the columns, so the next column is tried before a name is made and looked up. */
static bool find_column(const struct spread *s, struct values *v) {
    uint32_t next = v->column == NO_COLUMN ? 0 : v->column + 1;

    if (next < s->columns.count && fmt_text_equal(s->keys[next], v->key)) {
        v->column = next;
        return true;
    }
    if (has_own_column(s, v->key))
        return false;
    name_column(s, v->key, &v->name);
    if (v->name.failed || !cmd_column_find(&s->columns, es_buffer_text(&v->name), &v->column))
        v->column = NO_COLUMN;
    return true;
}

/* Advances to the next value that --fields does not name. Returns false at the end. */
static bool next_value(const struct spread *s, struct values *v) {
    if (v->other.at) {
        v->value = v->other;
        v->other.at = NULL;
        return find_column(s, v);
    }
    while (fmt_json_next_member(&v->members, &v->key, &v->value))
        if (find_column(s, v))
            return true;
    return false;
}

/* ---- the first pass ---- */

static void add_column(struct spread *s, const struct esdb_event *e, struct esdb_text name, struct esdb_text key) {
    column_count++;
    names_size += name.len;
    if (column_count > CMD_COLUMNS_MAX || names_size > NAMES_SIZE_MAX) {
        cmd_message("position %" PRIu64 ": the table would have more than %u columns, or %u MiB of names; name the "
                    "columns in --fields, or use --output json",
                    e->position, CMD_COLUMNS_MAX, NAMES_SIZE_MAX >> 20);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    if (key.at)
        key.at = memcpy(cmd_alloc(key.len), key.at, key.len);
    s->keys[cmd_column_add(&s->columns, name)] = key;
}

void cmd_spread_survey(const struct es_event_columns *fields, int i, const struct esdb_event *e) {
    struct spread *s = spread_of(fields, i);
    struct values v = values_of(s, e);

    while (next_value(s, &v))
        if (v.column == NO_COLUMN)
            add_column(s, e, cmd_buffer_text(&v.name), v.key);
    es_buffer_release(&v.name);
}

static bool are_all_spread(const struct es_event_columns *fields) {
    for (int i = 0; i < fields->count; i++)
        if (!fields->at[i].is_spread)
            return false;
    return true;
}

void cmd_spread_add_columns(const struct es_event_columns *fields, int i) {
    struct spread *s = spread_of(fields, i);

    if (column_count == 0 && i == 0 && are_all_spread(fields))
        cmd_column_add(&s->columns, s->path);
    for (uint32_t n = 0; n < s->columns.count; n++)
        cmd_csv_add_column(s->columns.at[n]);
}

/* ---- the second pass ---- */

bool cmd_spread_add_cells(int i, const struct esdb_event *e, struct cmd_spread_cells *cells, struct es_buffer *row) {
    const struct spread *s = &spreads[i];
    struct values v = values_of(s, e);
    bool has_more;

    memset(cells->by_column, 0, s->columns.count * sizeof *cells->by_column);
    while ((has_more = next_value(s, &v)) && v.column != NO_COLUMN)
        cells->by_column[v.column] = v.value;
    row->failed |= v.name.failed;
    es_buffer_release(&v.name);
    if (has_more)
        return false;
    for (uint32_t n = 0; n < s->columns.count; n++)
        if (cells->by_column[n].at && is_binary_data(s, e))
            cmd_csv_base64(row, cells->by_column[n]);
        else
            cmd_csv_json(row, cells->by_column[n]);
    return true;
}
