/* count_by.c: see count_by.h. */
#include "cmd/read/count_by.h"

#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/output/text_table.h"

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
static void print_row(struct cmd_out *out, const struct esdb_tally_group *g) {
    static char titles[CMD_TABLE_COLUMNS_MAX][64]; /* the table keeps them */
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
        size_t len = g->names[i].len < sizeof titles[n] ? g->names[i].len : sizeof titles[n] - 1;

        memcpy(titles[n], g->names[i].at, len);
        titles[n][len] = '\0';
        columns[n] = (struct cmd_table_column){.title = titles[n]};
        texts[n] = g->values[i];
    }
    cmd_table_row(out, columns, n, texts, '\n');
}

int cmd_count_by_print(esdb_tally *t) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    struct esdb_tally_group g;
    int rc;

    while ((rc = esdb_tally_next(t, &g, &err)) == 0 && !out->failed)
        if (cmd_output_is_for_people())
            print_row(out, &g);
        else
            cmd_print_lines(out, g.json);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}
