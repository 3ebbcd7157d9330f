/* hints.c: see hints.h. */
#include "cmd/select/hints.h"

#include <unistd.h>

#include "cmd/options/program_arguments.h"
#include "cmd/process/served.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/filter/syntax/tree.h"

#define SAMPLE_EVENTS 1000 /* selected events that are examined */
#define SAMPLE_STEPS 10000 /* events after which the search for them ends */
#define SAMPLES_MAX 4      /* comparisons of a program that are examined */
#define DEPTH_MAX 1000     /* of the syntax tree; bounds the stack */
#define MANY_PERCENT 10
#define DAY_US UINT64_C(86400000000)

static const struct esdb_query *query;

void cmd_hints_use_query(const struct esdb_query *q) {
    query = q;
}

static bool begins_with_field(struct esdb_text path) {
    struct esdb_text name = {path.at + 1, path.len - 1};

    name.len = es_jq_name_length(name);
    for (enum es_field f = 0; f < ES_FIELDS; f++)
        if (fmt_text_equal(name, es_field_name(f)))
            return true;
    return false;
}

/* Returns whether a node is written like .data.total. */
static bool is_plain_path(const struct es_syntax *s) {
    struct es_jq_words w = {.rest = s->text};

    return es_jq_words_next(&w) && w.word.kind == ES_JQ_WORD_PATH && w.rest.len == 0;
}

/* Returns whether a part of a node certainly gets the same input as the node. */
static bool shares_input(const struct es_syntax *s, const struct es_syntax *part) {
    const struct es_syntax_traits *traits = &es_syntax_traits[s->kind];

    if (s->kind == ES_SYNTAX_CALL)
        return fmt_text_is(s->name, "select");
    if (s->kind == ES_SYNTAX_ASSIGN)
        return !fmt_text_is(part->sign, "|=");
    return traits->flow != ES_FLOW_SPECIAL || traits->is_step || s->kind == ES_SYNTAX_IF || part == s->first;
}

static bool is_compared_as_less(const struct es_syntax *s, const struct es_syntax *part) {
    return s->kind == ES_SYNTAX_COMPARE && part->question_marks == 0 &&
           *s->last->sign.at == (part == s->first ? '<' : '>');
}

/* Looks at the newest events that are selected, so a condition that excludes those without the member gets no hint. Errors end
 * the sample in silence, because the tool reports them when it reads the events itself. */
static void hint_at_missing_member(esdb *db, struct esdb_text text) {
    struct esdb_query sample = *query;
    unsigned count = 0, missing = 0;
    struct esdb_explain done = {0};
    struct es_value value;
    struct es_path path;
    struct esdb_event e;
    esdb_cursor *cursor;
    int len = (int)text.len;

    sample.flags |= ESDB_REVERSE;
    sample.limit = SAMPLE_EVENTS;
    sample.step_max = SAMPLE_STEPS;
    if (es_path_parse(text, &path, NULL) != 0 ||
        esdb_cursor_resume(db, &sample, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL) != 0)
        return;
    for (; done.events_read < SAMPLE_STEPS && esdb_cursor_next(cursor, &e, NULL) == 0; count++) {
        missing += !es_path_find(&path, &e, &value);
        esdb_cursor_explain(cursor, &done);
    }
    esdb_cursor_close(cursor);
    if (missing > 0 && 100 * missing >= MANY_PERCENT * count)
        cmd_message(
            "hint: %.*s is missing in %u of the newest %u matches, and jq takes a missing value as less than any "
            "other; to leave them out, add: and %.*s != null",
            len, text.at, missing, count, len, text.at);
}

struct examination {
    esdb *db;
    bool is_condition, can_sample, assigns;
    unsigned samples, depth;
    struct esdb_text unknown; /* the first path that begins with no field of the event */
};

/* The path begins at the event, and is a part of `s`. */
static void examine_path(struct examination *x, const struct es_syntax *s, const struct es_syntax *path) {
    struct es_jq_word next = {.kind = ES_JQ_WORD_SIGN, .text = path->next ? path->next->sign : FMT_TEXT("")};

    if (!x->is_condition && es_jq_word_is_among(next, "= |= +=")) /* it may add a member */
        return;
    if (!begins_with_field(path->text))
        x->unknown = x->unknown.at ? x->unknown : path->text;
    else if (x->can_sample && is_compared_as_less(s, path) && x->samples++ < SAMPLES_MAX)
        hint_at_missing_member(x->db, path->text);
}

static void examine_parts(struct examination *x, const struct es_syntax *s, bool has_event) {
    x->depth++;
    for (const struct es_syntax *part = s->first; part && x->depth < DEPTH_MAX; part = part->next) {
        bool gets_event = has_event && shares_input(s, part);

        x->assigns |= fmt_text_is(part->sign, "=");
        if (gets_event && is_plain_path(part))
            examine_path(x, s, part);
        else
            examine_parts(x, part, gets_event);
    }
    x->depth--;
}

static void examine(esdb *db, const struct cmd_given *g) {
    struct es_pool memory = {0};
    struct es_syntax_tree tree = es_syntax_parse(es_jq_own_text(fmt_text(g->value), NULL), &memory);
    struct es_syntax root = *tree.root, program = {.kind = ES_SYNTAX_GROUP, .first = &root};
    struct examination x = {
        .db = db,
        .is_condition = !fmt_begins(g->row->name, "jq"),
        .can_sample = fmt_begins(g->row->name, "select") && query && !(query->flags & ESDB_INVERT),
    };

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* a sample is no part of the result */

    examine_parts(&x, &program, true);
    es_audience_swap(user);
    es_pool_release(&memory);
    if (x.is_condition && x.assigns)
        cmd_message("hint: = assigns a value, which counts as true for every event; to compare, write ==");
    if (x.unknown.at)
        cmd_message("hint: events have no %.*s; for a member of the data, write .data%.*s", (int)x.unknown.len,
                    x.unknown.at, (int)x.unknown.len, x.unknown.at);
}

static bool are_hints_wanted(void) {
    if (cmd_was_given("explain"))
        return cmd_choice("explain", "text, json") == 0;
    return isatty(STDERR_FILENO) || cmd_client_variable("WATCHED");
}

void cmd_give_hints(esdb *db) {
    static bool is_done;

    if (is_done)
        return;
    is_done = true;
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        bool has_event_as_input = es_option_takes_program(g->row) && !fmt_begins(g->row->name, "reduce");

        if (has_event_as_input && are_hints_wanted())
            examine(db, g);
    }
}

/* ---- slips that show when events are read ---- */

void cmd_hint_at_text_data(const struct esdb_event *e) {
    struct es_value data;
    struct es_path path;

    if (!cmd_has("count-by") || !strstr(cmd_text("count-by"), ".data.") || !are_hints_wanted())
        return;
    if (es_path_parse(FMT_TEXT(".data"), &path, NULL) == 0 && es_path_find(&path, e, &data) && data.kind == ES_STRING)
        cmd_message("hint: the data of the first event is text, which has no members; to split it into fields, "
                    "add an option like --parse '<first> <rest>'");
}

static bool greps_for_pattern(void) {
    for (const struct cmd_given *g = cmd_first("grep"); g; g = cmd_next(g))
        if (strpbrk(g->value, "|*^$\\") || strstr(g->value, ".+") || strstr(g->value, "0-9") || strstr(g->value, "a-z"))
            return true;
    return false;
}

/* The day of the first event does not count, because a date alone means its midnight. */
static bool is_before_first_event(esdb *db, uint64_t epoch_us) {
    struct esdb_query all;
    struct esdb_event e;
    esdb_cursor *cursor;

    esdb_query_init(&all);
    all.flags |= ESDB_ALL;
    all.limit = 1;
    if (esdb_cursor_resume(db, &all, NULL, 0, &cursor, NULL) != 0)
        return false;

    bool is_before = esdb_cursor_next(cursor, &e, NULL) == 0 && epoch_us + DAY_US < e.epoch_us;

    esdb_cursor_close(cursor);
    return is_before;
}

void cmd_hint_at_result(esdb *db, const struct esdb_query *q, uint64_t count) {
    bool knows_of_removals = (es_audience()->heard | es_audience()->silenced) & ES_WARNING_BIT(ES_WARN_REMOVED_EVENTS);
    bool has_until = cmd_has("until");
    bool has_date = cmd_has("since") && fmt_is_digit(*cmd_text("since")); /* -7d is no slip in a young store */
    bool checks_time = (has_until || has_date) && !cmd_has("log-time") && !cmd_has("with-archive");

    if (count == 0 && greps_for_pattern() && are_hints_wanted())
        cmd_message("hint: --grep finds plain text; for a regular expression, write --select '.data | test(\"a|b\")', "
                    "or name a field such as .data.message");
    if (count == 0 && !cmd_has("with-archive") && !cmd_has("from") && isatty(STDERR_FILENO) && !knows_of_removals &&
        esdb_range_lacks(db, q, ESDB_LACK_UNREAD, NULL) == 1)
        cmd_message("hint: retention has removed events in the selected range; --with-archive includes archived ones");
    if (checks_time && are_hints_wanted() && is_before_first_event(db, has_until ? q->until_us : q->since_us))
        cmd_message("hint: %s is before the first event was appended; for the time in the log itself, add "
                    "--log-time .data, or a path such as .data.time",
                    has_until ? "--until" : "--since");
}
