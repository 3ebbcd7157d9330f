/* query_options.c: see query_options.h. */
#include "cmd/select/query_options.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cmd/options/parser.h"
#include "cmd/output/events.h"
#include "cmd/select/grep_patterns.h"
#include "cmd/select/hints.h"
#include "cmd/select/link_option.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/syntax/named_field.h"

#define NAMING \
    (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX) /* the flags that say which streams are meant */

static struct es_selection chosen = ES_SELECTION_INIT; /* for as long as the process runs */
static struct es_log_time *log_time;                   /* likewise; NULL: none */
static bool orders_by_time, counts_by_period;

void cmd_selection_option(struct cmd_given *g) {
    struct esdb_error err = {0};
    int id = g->row->id;

    if (id == ES_OPT_SELECT || id == ES_OPT_SELECT_FILE)
        cmd_refuse_both("select", "select-file");
    if (id == ES_OPT_SELECT_FILE) {
        id = ES_OPT_SELECT;
        cmd_read_program(g);
    }

    int rc = es_selection_take(&chosen, id, g->value, &err);

    if (rc != ESDB_END)
        cmd_check_argument(g, rc, &err);
    if (id == ES_OPT_SINCE && chosen.q.since_us == 0) /* 0 means that it was not given; no event is older than 1 */
        chosen.q.since_us = 1;
}

static void take_bound(const char *option, uint64_t unbounded, uint64_t *position, uint64_t *epoch_us) {
    struct esdb_error err = {0};

    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g)) {
        *position = *epoch_us = unbounded; /* only the last one counts */
        cmd_check_argument(g, es_parse_bound(g->value, position, epoch_us, &err), &err);
    }
}

void cmd_take_ranges(struct esdb_query *q) {
    struct esdb_error err = {0};

    take_bound("from", 0, &q->from_position, &q->since_us);
    take_bound("to", UINT64_MAX, &q->to_position, &q->until_us);
    q->limit = cmd_number("limit", q->limit);
    q->flags |= cmd_flag("reverse", ESDB_REVERSE);
    for (const struct cmd_given *g = cmd_first("versions"); g; g = cmd_next(g))
        cmd_check_argument(g, es_parse_versions(g->value, q, &err), &err);
    if (q->from_position > q->to_position || q->since_us > q->until_us)
        cmd_usage_error("--from is after --to; swap them");
}

/* Exits 2 on what only a command line refuses: a request to the server selects all streams by default. */
static void check_options(void) {
    const struct esdb_query *q = &chosen.q;

    if (chosen.link && (q->stream_count > 0 || q->flags & NAMING))
        cmd_usage_error("--link cannot be used with a STREAM, --all, --system, --literal or --regex; leave them out, "
                        "because the link selects the streams");
    if (q->stream_count == 0 && !(q->flags & ESDB_ALL) && !chosen.link && (q->id_count == 0 || q->flags & ESDB_INVERT))
        cmd_usage_error("no streams given; name them or use --all%s",
                        cmd_was_given("name") ? ", or leave out the filters and --upcast to use the recorded ones"
                                              : "");
}

/* Warns of \d, which means the letter d in a POSIX expression. */
static void check_expression(const char *text) {
    const char *found = strstr(text, "\\d");

    if (found && (found == text || found[-1] != '\\'))
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT, "--regex: \\d is the letter d in a POSIX expression; a digit is [0-9]");
}

/* A valid time of this length with these dashes is a date alone. */
static bool is_date(const char *text) {
    return strlen(text) == strlen("2025-01-31") && text[4] == '-' && text[7] == '-';
}

static bool names_day(const char *option) {
    return cmd_was_given(option) &&
           (is_date(cmd_text(option)) || es_has_word("yesterday today tomorrow", cmd_text(option)));
}

/* With --log-time, --since and --until are about another time than --from and --to. Otherwise they form one range. */
static bool ends_where_it_begins(uint64_t end_us, uint64_t own_begin_us, uint64_t other_begin_us) {
    return end_us == own_begin_us || (chosen.time_paths.len == 0 && end_us == other_begin_us);
}

const char *cmd_option_selecting_only_midnight(uint64_t *midnight_us) {
    if (names_day("until") && ends_where_it_begins(chosen.q.until_us, chosen.q.since_us, chosen.from_us)) {
        *midnight_us = chosen.q.until_us;
        return "until";
    }
    if (names_day("to") && ends_where_it_begins(chosen.to_us, chosen.from_us, chosen.q.since_us)) {
        *midnight_us = chosen.to_us;
        return "to";
    }
    return NULL;
}

/* People read "until 2025-01-31" as including that day. */
static void check_end(const char *option) {
    const char *text = cmd_was_given(option) ? cmd_text(option) : "";
    const char *instant = cmd_option_selecting_only_midnight(&(uint64_t){0});
    const bool is_checked_later =
        instant && strcmp(instant, option) == 0 && cmd_find_option("with-archive"); /* excluded_day.h */

    if (is_date(text) && !is_checked_later)
        es_hint("--%s %s ends at 00:00, so that day is not included; %sT23:59:59.999999 includes it", option, text,
                text);
}

void cmd_change_times(struct esdb_query *q, const char *option, uint64_t since_us, uint64_t until_us) {
    struct esdb_error err = {0};

    if (strcmp(option, "until") == 0) {
        cmd_check_argument(NULL, es_selection_change_times(&chosen, q, since_us, until_us, &err), &err);
        return;
    }
    q->since_us = MAX(since_us, q->since_us);
    q->until_us = chosen.time_paths.len > 0 ? until_us : MIN(until_us, chosen.q.until_us);
}

void cmd_select_orders_by_time(void) {
    orders_by_time = true;
}

void cmd_select_counts_by_period(void) {
    counts_by_period = true;
}

bool cmd_counts_by_period(void) {
    return counts_by_period;
}

/* Returns the first of these options that has a value which names the field, or NULL. A tool need not have all of them. */
static const char *option_naming(const char *field, const char *const *options) {
    for (; *options; options++)
        for (const struct cmd_given *g = cmd_find_option(*options) ? cmd_first(*options) : NULL; g; g = cmd_next(g))
            if (g->value && (strcmp(g->value, field) == 0 || es_names_field(fmt_text(g->value), field)))
                return *options;
    return NULL;
}

#define KEYS_AND_STATISTICS "count-by", "sum", "min", "max", "mean", "distinct", "last", "percentile", "top-by"

static bool uses_logged_us(void) {
    static const char *const options[] = {KEYS_AND_STATISTICS, "count", "jq", "jq-file", "reduce", "reduce-file", NULL};

    return es_names_field(chosen.q.select, "logged_us") || option_naming("logged_us", options);
}

static void warn_of_epoch_us(void) {
    const char *option = option_naming("epoch_us", (const char *const[]){KEYS_AND_STATISTICS, NULL});

    if (option)
        es_warn(ES_WARN_DOUBTFUL_ARGUMENT,
                "in --%s, .epoch_us is the time of the append; the time of --log-time is .logged_us", option);
}

static bool answer_needs_log_time(void) {
    return cmd_was_given("since") || cmd_was_given("until") || orders_by_time || counts_by_period || uses_logged_us() ||
           (cmd_output_names_time() && !cmd_output_is_for_people());
}

/* Only an answer that needs the time leaves out the events without one. A terminal shows the time unasked, and must get the same
 * events as a pipe. */
static void begin_log_time(struct esdb_query *q) {
    struct esdb_error err = {0};
    const int rc = es_log_time_open(es_buffer_text(&chosen.log_time_json), &log_time, &err);

    if (rc != 0)
        exit(cmd_report(rc, &err));
    warn_of_epoch_us();
    cmd_print_log_time(log_time);
    if (answer_needs_log_time())
        return;
    if (cmd_output_names_time())
        q->flags |= ES_KEEPS_UNTIMED;
    else
        cmd_check_argument(NULL, es_selection_drop_log_time(&chosen, q, &err), &err);
}

struct es_log_time *cmd_log_time(void) {
    return log_time;
}

void cmd_select(struct esdb_query *q, char *const *names, int count) {
    struct esdb_error err = {0};

    for (int i = 0; i < count; i++) {
        if (names[i][0] == '\0')
            cmd_usage_error("a stream's name is empty");
        cmd_check_argument(NULL, es_selection_take(&chosen, ES_OPT_STREAM, names[i], &err), &err);
    }
    check_options();
    cmd_check_argument(NULL, es_selection_finish(&chosen, q, &err), &err);
    cmd_check_grep_patterns();
    for (int i = 0; i < count && q->flags & ESDB_REGEX; i++)
        check_expression(names[i]);
    check_end("until");
    check_end("to");
    if (q->select.at)
        cmd_hints_use_query(q);
    if (chosen.time_paths.len > 0)
        begin_log_time(q);
    else if (uses_logged_us() && !es_names_field(q->match, "log_time") && !chosen.link) /* a link may have it */
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT, ".logged_us is null without --log-time");
    if (chosen.link)
        cmd_select_link(q, chosen.link);
}

bool cmd_selection_given(int count) {
    const struct esdb_query *q = &chosen.q;

    return count > 0 || chosen.link || chosen.sets.len > 0 || esdb_query_has_filter(q) || q->flags != 0 ||
           q->select_timeout_ms > 0 || chosen.greps.len > 0 || chosen.excludes.len > 0 || chosen.ignores_case ||
           chosen.greps_for_patterns || chosen.parse_json.len > 0;
}

bool cmd_range_given(void) {
    const struct esdb_query *q = &chosen.q;

    return q->since_us > 0 || q->until_us < UINT64_MAX || q->as_of < UINT64_MAX || chosen.has_as_of_time ||
           q->partitions > 0 || chosen.time_paths.len > 0 || chosen.time_format.at || chosen.is_time_format_only;
}

const struct esdb_query *cmd_selection(void) {
    return &chosen.q;
}

bool cmd_as_of_time(uint64_t *epoch_us) {
    *epoch_us = chosen.as_of_us;
    return chosen.has_as_of_time;
}
