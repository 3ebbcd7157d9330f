/* records.c: see records.h. */
#include "cmd/output/records.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/output/column_names.h"
#include "format/text/json_path.h"

static struct {
    struct es_buffer rows; /* JSON lines */
    struct es_buffer name; /* the one that is looked up */
    struct cmd_column_names columns;
} table;

bool cmd_records_wanted(void) {
    cmd_csv_check_options();
    cmd_refuse_both("json", "output");
    return cmd_has("json") || cmd_has("output");
}

static void check_memory(int rc) {
    if (rc != 0)
        exit(cmd_report(rc, &(struct esdb_error){0}));
}

/* Returns the number of a column, which is added if it is new. */
static uint32_t find_column(struct esdb_text name) {
    uint32_t n;

    if (cmd_column_find(&table.columns, name, &n))
        return n;
    if (table.columns.count == CMD_COLUMNS_MAX) {
        es_buffer_clear(&table.rows);
        cmd_message("the table would have more than %u columns; use --output json", CMD_COLUMNS_MAX);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    cmd_csv_add_column(name);
    return cmd_column_add(&table.columns, name);
}

static uint32_t column_of_key(struct esdb_text key) {
    check_memory(es_buffer_reserve(&table.name, key.len));
    return find_column((struct esdb_text){table.name.chars, fmt_json_decode(key, table.name.chars, key.len)});
}

void cmd_records_begin(const char *columns) {
    for (const char *at = columns; cmd_csv_is_chosen() && *at; at += *at == ',') {
        size_t len = strcspn(at, ",");

        find_column((struct esdb_text){at, len});
        at += len;
    }
}

void cmd_records_add(struct esdb_text object) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    for (fmt_json_walk_init(&w, object); fmt_json_next_member(&w, &key, &value);)
        column_of_key(key);
    check_memory(es_buffer_reserve(&table.rows, object.len + 1));
    es_buffer_add_text(&table.rows, object);
    es_buffer_add(&table.rows, "\n", 1);
}

static void print_row(struct esdb_text object, struct esdb_text *cells) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    memset(cells, 0, table.columns.count * sizeof *cells);
    for (fmt_json_walk_init(&w, object); fmt_json_next_member(&w, &key, &value);)
        cells[column_of_key(key)] = value;
    for (uint32_t i = 0; i < table.columns.count; i++)
        cmd_csv_json(cmd_csv_row(), cells[i]);
    cmd_csv_end_row();
}

void cmd_records_end(void) {
    struct esdb_text rows = es_buffer_text(&table.rows);

    if (rows.len == 0 || table.columns.count == 0)
        return;

    struct esdb_text *cells = cmd_alloc(table.columns.count * sizeof *cells);

    es_buffer_clear(&table.rows); /* an error on the way ends in cmd_finish(), and so here again */
    for (const char *at = rows.at, *end = at + rows.len, *next; at < end; at = next + 1) {
        next = memchr(at, '\n', (size_t)(end - at));
        print_row((struct esdb_text){at, (size_t)(next - at)}, cells);
    }
    free(cells);
}
