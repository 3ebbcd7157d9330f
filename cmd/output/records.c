/* records.c: see records.h. */
#include "cmd/output/records.h"

#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/base/hash_index.h"

#define COLUMNS_MAX 10000u /* as many as esdb-append reads; if each row brought its own, the size would be quadratic */

static struct {
    struct es_buffer rows;   /* JSON lines */
    struct es_buffer name;   /* the one that is looked up */
    struct esdb_text *names; /* of the columns; owned */
    uint32_t count;
    struct es_hash_index by_name;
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
    uint32_t hash = (uint32_t)fmt_checksum(name.at, name.len), n;

    for (uint32_t at = hash; es_hash_index_next(&table.by_name, hash, &at, &n);)
        if (fmt_text_equal(table.names[n], name))
            return n;
    if (table.count == COLUMNS_MAX) {
        es_buffer_clear(&table.rows);
        cmd_message("the table would have more than %u columns; use --output json", COLUMNS_MAX);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    check_memory(es_hash_index_reserve(&table.by_name));
    if (!table.names)
        table.names = cmd_alloc(COLUMNS_MAX * sizeof *table.names);
    table.names[table.count] = (struct esdb_text){memcpy(cmd_alloc(name.len + 1), name.at, name.len), name.len};
    es_hash_index_add(&table.by_name, hash, table.count);
    cmd_csv_add_column(name);
    return table.count++;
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

    memset(cells, 0, table.count * sizeof *cells);
    for (fmt_json_walk_init(&w, object); fmt_json_next_member(&w, &key, &value);)
        cells[column_of_key(key)] = value;
    for (uint32_t i = 0; i < table.count; i++)
        cmd_csv_json(cells[i]);
    cmd_csv_end_row();
}

void cmd_records_end(void) {
    struct esdb_text rows = es_buffer_text(&table.rows);

    if (rows.len == 0 || table.count == 0)
        return;

    struct esdb_text *cells = cmd_alloc(table.count * sizeof *cells);

    es_buffer_clear(&table.rows); /* an error on the way ends in cmd_finish(), and so here again */
    for (const char *at = rows.at, *end = at + rows.len, *next; at < end; at = next + 1) {
        next = memchr(at, '\n', (size_t)(end - at));
        print_row((struct esdb_text){at, (size_t)(next - at)}, cells);
    }
    free(cells);
}
