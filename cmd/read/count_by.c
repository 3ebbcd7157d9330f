/* count_by.c: see count_by.h. */
#include "cmd/read/count_by.h"

#include <stdlib.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/options/program_arguments.h"
#include "cmd/output/text_table.h"
#include "cmd/read/expressions.h"
#include "format/text/json_path.h"
#include "libcore/fold/tally.h"
#include "libcore/ops/scanning.h"
#include "libcore/options/read_options.h"

static esdb_jq *jq; /* NULL: no key or statistic is an expression */

static void open_jq(const esdb_tally *t) {
    struct esdb_text texts[ES_TALLY_PARTS_MAX + ES_TALLY_STATISTICS_MAX];
    size_t count = es_tally_programs(t, texts);

    jq = cmd_expressions_open(fmt_text(es_tally_jq_program(t)), texts, count);
}

static bool is_statistic(const struct cmd_given *g) {
    return es_option_makes_groups(g->row) && strcmp(g->row->name, "count-by") != 0;
}

/* The value of --percentile is N=PATH. */
static struct es_tally_wanted statistic_of(const struct cmd_given *g) {
    const char *equals = strchr(g->value, '=');

    if (strcmp(g->row->name, "percentile") != 0)
        return (struct es_tally_wanted){.aggregate = g->row->name, .text = fmt_text(g->value)};
    if (!equals)
        cmd_usage_error("--percentile needs two arguments: --percentile N PATH");
    return (struct es_tally_wanted){g->row->name, {g->value, (size_t)(equals - g->value)}, fmt_text(equals + 1)};
}

/* Exits with a message that names the option if its part of the request is invalid. */
static void check_request(const char *option, const struct es_tally_request *r) {
    struct esdb_error err = {0};
    esdb_tally *t = NULL;
    int rc = es_tally_open_with_jq(r, &t, &err);

    esdb_tally_close(t);
    if (rc == ESDB_EUSAGE)
        cmd_usage_error("--%s: %s", option, err.text);
}

static esdb_tally *open_tally(void) {
    struct es_tally_request r = {.keys = fmt_text(cmd_text("count-by"))};
    struct esdb_error err = {0};
    static esdb_tally *t; /* stays reachable at a usage error */

    check_request("count-by", &r);
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        if (!is_statistic(g))
            continue;
        if (r.statistics == ES_TALLY_STATISTICS_MAX)
            cmd_usage_error("there are more than %u statistics", ES_TALLY_STATISTICS_MAX);
        r.statistic[r.statistics++] = statistic_of(g);
        check_request(g->row->name, &(struct es_tally_request){.statistic = {statistic_of(g)}, .statistics = 1});
    }

    int rc = es_tally_open_with_jq(&r, &t, &err);

    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &err)));
    return t;
}

static void bind_keys(struct cmd_given *g, const esdb_tally *t) {
    struct es_buffer keys = {0}, key = {0};

    for (size_t i = 0; es_tally_key_text(t, i).at; i++) {
        es_buffer_clear(&key);
        es_buffer_add_text(&key, es_tally_key_text(t, i));
        es_buffer_add(&key, "", 1);

        char *bound = cmd_bind_program(g, cmd_buffer_text(&key).at);

        es_buffer_printf(&keys, "%s%s", i > 0 ? "," : "", bound);
        free(bound);
    }
    es_buffer_release(&key);
    es_buffer_add(&keys, "", 1);
    g->value = cmd_buffer_text(&keys).at; /* which now owns it */
}

static void bind_statistic(struct cmd_given *g) {
    const char *given = g->value, *program = statistic_of(g).text.at;
    char *bound = cmd_bind_program(g, program);
    struct es_buffer value = {0};

    es_buffer_printf(&value, "%.*s%s%c", (int)(program - given), given, bound, '\0');
    free(bound);
    g->value = cmd_buffer_text(&value).at; /* which now owns it */
}

/* Writes the values of --arg into the expressions of the command line, because that is what a server receives. */
static void bind_expressions(const esdb_tally *t) {
    for (struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (g == cmd_last("count-by"))
            bind_keys(g, t);
        else if (is_statistic(g))
            bind_statistic(g);
}

esdb_tally *cmd_count_by_begin(void) {
    esdb_tally *t = open_tally();

    if (!es_tally_jq_program(t))
        return t;
    bind_expressions(t);
    esdb_tally_close(t);
    t = open_tally();
    open_jq(t);
    return t;
}

void cmd_count_by_rank(esdb_tally *t) {
    struct esdb_error err = {0};
    const char *other = es_tally_other_statistic(t);

    es_tally_keep_top(t, cmd_number_in("top", 1, UINT32_MAX, 0));
    if (cmd_has("top-by") && es_tally_rank_by(t, cmd_text("top-by"), &err) != 0)
        cmd_usage_error("--top-by: %s", err.text);
    if (cmd_has("top") && !cmd_has("top-by") && other)
        es_hint("--top ranks by %s; to rank by %s, add: --top-by %s", es_tally_ranking_column(t), other, other);
}

void cmd_count_by_end(esdb_tally *t) {
    if (jq)
        esdb_jq_close(jq);
    jq = NULL;
    esdb_tally_close(t);
}

static int take_results(esdb_tally *t, struct esdb_error *err) {
    struct esdb_text lines;
    int rc = esdb_jq_take(jq, true, &lines, err);

    return rc == 0 ? es_tally_add_deferred(t, lines, err) : rc;
}

int cmd_count_by_add(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, struct esdb_error *err) {
    bool needs_jq = false;

    int rc = es_tally_add_or_defer(t, e, prepared, &needs_jq, err);

    if (rc == 0 && needs_jq)
        rc = esdb_jq_put(jq, e, err);
    return rc == 0 && jq && es_tally_has_deferred_enough(t) ? take_results(t, err) : rc;
}

static int report_failures(const esdb_tally *t) {
    struct esdb_text texts[ES_TALLY_PARTS_MAX + ES_TALLY_STATISTICS_MAX];
    size_t count = es_tally_programs(t, texts);

    return jq ? cmd_expressions_report(jq, cmd_has("count-by") ? "--count-by: " : "", texts, count) : 0;
}

/* Adds the columns of the statistics that may be long, or of the others. Returns the new number of columns. */
static int add_statistics(const esdb_tally *t, size_t parts, bool are_long, struct cmd_table_column *columns,
                          struct esdb_text *texts, int n) {
    for (size_t i = 0; es_tally_result(t, i).at; i++)
        if (es_tally_result_may_be_long(t, i) == are_long) {
            columns[n] = (struct cmd_table_column){.title = es_tally_column(t, parts + 1 + i), .is_number = !are_long};
            texts[n++] = es_tally_result(t, i);
        }
    return n;
}

/* Prints the count and the short statistics first, like uniq -c, because keys may be long. */
static void print_aligned(struct cmd_out *out, const esdb_tally *t, const struct esdb_tally_group *g) {
    struct cmd_table_column columns[CMD_TABLE_COLUMNS_MAX] = {{.title = "count", .is_number = true}};
    struct esdb_text texts[CMD_TABLE_COLUMNS_MAX];
    char count[20];
    int n = 1;

    texts[0] = (struct esdb_text){count, (size_t)(es_number_print(count, g->count) - count)};
    n = add_statistics(t, g->parts, false, columns, texts, n);
    for (size_t i = 0; i < g->parts; i++, n++) {
        columns[n] = (struct cmd_table_column){.title = es_tally_column(t, i)};
        texts[n] = g->values[i];
    }
    n = add_statistics(t, g->parts, true, columns, texts, n);
    cmd_table_row(out, columns, n, texts, '\n');
}

static void name_columns(const esdb_tally *t) {
    const char *name;

    cmd_csv_clear_header();
    for (size_t i = 0; (name = es_tally_column(t, i)) != NULL; i++)
        cmd_csv_add_column(fmt_text(name));
}

/* Takes the values from the JSON, which knows their types. */
static void print_csv(const struct esdb_tally_group *g) {
    struct esdb_text key, value;
    struct fmt_json_walk w;

    fmt_json_walk_init(&w, (struct esdb_text){g->json.at, g->json.len - 1});
    while (fmt_json_next_member(&w, &key, &value))
        cmd_csv_json(cmd_csv_row(), value);
    cmd_csv_end_row();
}

int cmd_count_by_print(esdb_tally *t) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    struct esdb_tally_group g;
    int rc = jq ? take_results(t, &err) : 0;

    if (rc != 0)
        return cmd_report(rc, &err);
    if (cmd_csv_is_chosen())
        name_columns(t);
    while ((rc = esdb_tally_next(t, &g, &err)) == 0 && !out->failed)
        if (cmd_csv_is_chosen())
            print_csv(&g);
        else if (cmd_output_is_for_people() && !es_tally_column(t, CMD_TABLE_COLUMNS_MAX))
            print_aligned(out, t, &g);
        else
            cmd_print_lines(out, g.json);
    return rc < 0 ? cmd_report(rc, &err) : report_failures(t);
}
