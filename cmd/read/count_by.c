/* count_by.c: see count_by.h. */
#include "cmd/read/count_by.h"

#include "cmd/common/cmd.h"
#include "cmd/output/text_table.h"
#include "format/text/json_path.h"
#include "libcore/ops/scanning.h"

esdb_tally *cmd_count_by_begin(const char *keys, const char *sum) {
    struct esdb_error err = {0};
    static esdb_tally *t; /* stays reachable at a usage error */

    if (esdb_tally_open(fmt_text(keys), fmt_text(sum), &t, &err) != 0)
        cmd_usage_error("%s: %s",
                        sum && esdb_tally_open(fmt_text(keys), fmt_text(NULL), &t, NULL) == 0 ? "--sum" : "--count-by",
                        err.text);
    return t;
}

/* Prints count and sum first, like uniq -c, because keys may be long. */
static void print_aligned(struct cmd_out *out, const esdb_tally *t, const struct esdb_tally_group *g) {
    struct cmd_table_column columns[CMD_TABLE_COLUMNS_MAX] = {{.title = "count", .is_number = true}};
    struct esdb_text texts[CMD_TABLE_COLUMNS_MAX];
    char count[20];
    int n = 1;

    texts[0] = (struct esdb_text){count, (size_t)(es_number_print(count, g->count) - count)};
    if (g->sum.at) {
        columns[n] = (struct cmd_table_column){.title = "sum", .is_number = true};
        texts[n++] = g->sum;
    }
    for (size_t i = 0; i < g->parts; i++, n++) {
        columns[n] = (struct cmd_table_column){.title = es_tally_column(t, i)};
        texts[n] = g->values[i];
    }
    cmd_table_row(out, columns, n, texts, '\n');
}

static void name_columns(const esdb_tally *t) {
    const char *name;

    cmd_csv_clear_header();
    for (size_t i = 0; (name = es_tally_column(t, i)) != NULL; i++)
        cmd_csv_add_column(fmt_text(name));
    cmd_csv_add_column(FMT_TEXT("count"));
    if (cmd_has("sum"))
        cmd_csv_add_column(FMT_TEXT("sum"));
}

/* Takes the values from the JSON, which knows their types. */
static void print_csv(const struct esdb_tally_group *g) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    fmt_json_walk_init(&w, (struct esdb_text){g->json.at, g->json.len - 1});
    while (fmt_json_next_member(&w, &key, &value))
        cmd_csv_json(value);
    cmd_csv_end_row();
}

int cmd_count_by_print(esdb_tally *t) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    struct esdb_tally_group g;
    int rc;

    if (cmd_csv_is_chosen())
        name_columns(t);
    while ((rc = esdb_tally_next(t, &g, &err)) == 0 && !out->failed)
        if (cmd_csv_is_chosen())
            print_csv(&g);
        else if (cmd_output_is_for_people())
            print_aligned(out, t, &g);
        else
            cmd_print_lines(out, g.json);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}
