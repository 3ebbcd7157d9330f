/* hints.c: see hints.h. */
#include "cmd/select/hints.h"

#include "cmd/options/program_arguments.h"
#include "libcore/base/field_names.h"
#include "libcore/base/warning.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/filter/syntax/tree.h"

#define SAMPLE_EVENTS 1000 /* selected events that are examined */
#define SAMPLE_STEPS 10000 /* events after which the search for them ends */
#define SAMPLES_MAX 4      /* comparisons of a program that are examined */
#define DEPTH_MAX 1000     /* of the syntax tree; bounds the stack */
#define MANY_PERCENT 10

static const struct esdb_query *query;

void cmd_hints_use_query(const struct esdb_query *q) {
    query = q;
}

/* Returns whether a node is written like .data.total. */
static bool is_plain_path(const struct es_syntax *s) {
    struct es_jq_words w = {.rest = s->text};

    return es_jq_words_next(&w) && w.word.kind == ES_JQ_WORD_PATH && w.rest.len == 0;
}

bool cmd_jq_shares_input(const struct es_syntax *s, const struct es_syntax *part) {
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
    esdb_cursor *cursor = NULL;
    int len = (int)text.len;

    sample.flags |= ESDB_REVERSE;
    sample.limit = SAMPLE_EVENTS;
    sample.step_max = SAMPLE_STEPS;
    if (es_path_parse(text, &path, NULL) != 0)
        return;

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* a sample is no part of the result */
    const int rc = esdb_cursor_resume(db, &sample, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL);

    for (; rc == 0 && done.events_read < SAMPLE_STEPS && esdb_cursor_next(cursor, &e, NULL) == 0; count++) {
        missing += !es_path_find(&path, &e, &value);
        esdb_cursor_explain(cursor, &done);
    }
    esdb_cursor_close(cursor);
    es_audience_swap(user);
    if (missing > 0 && 100 * missing >= MANY_PERCENT * count)
        es_hint("%.*s is missing in %u of the newest %u matches, and jq takes a missing value as less than any "
                "other; to leave them out, add: and %.*s != null",
                len, text.at, missing, count, len, text.at);
}

struct examination {
    esdb *db;
    bool is_condition, can_sample, assigns;
    unsigned samples, depth;
    const struct es_syntax *absent_field; /* the first */
};

/* The path begins at the event, and is a part of `s`. */
static void examine_path(struct examination *x, const struct es_syntax *s, const struct es_syntax *path) {
    struct es_jq_word next = {.kind = ES_JQ_WORD_SIGN, .text = path->next ? path->next->sign : FMT_TEXT("")};
    const struct es_syntax *first_step = path;

    if (!x->is_condition && es_jq_word_is_among(next, "= |= +=")) /* it may add a member */
        return;
    while (first_step->first && first_step->first->kind != ES_SYNTAX_INPUT)
        first_step = first_step->first;
    if (es_is_absent_field(first_step))
        x->absent_field = x->absent_field ? x->absent_field : first_step;
    else if (x->can_sample && is_compared_as_less(s, path) && x->samples++ < SAMPLES_MAX)
        hint_at_missing_member(x->db, path->text);
}

static void examine_parts(struct examination *x, const struct es_syntax *s, bool has_event) {
    x->depth++;
    for (const struct es_syntax *part = s->first; part && x->depth < DEPTH_MAX; part = part->next) {
        bool gets_event = has_event && cmd_jq_shares_input(s, part);

        x->assigns |= fmt_text_is(part->sign, "=");
        if (gets_event && is_plain_path(part))
            examine_path(x, s, part);
        else
            examine_parts(x, part, gets_event);
    }
    x->depth--;
}

/* The library warns of those that are certain. */
static void hint_at_mistakes(const struct examination *x, const struct es_syntax *program) {
    const struct es_mistakes certain = x->is_condition ? es_find_mistakes(program) : (struct es_mistakes){0};
    char room[ES_ABSENT_FIELD_ROOM];

    if (x->is_condition && x->assigns && !certain.tests_assignment)
        es_hint(ES_ASSIGNMENT_ADVICE);
    if (x->absent_field && !certain.absent_field)
        es_hint("%s", es_describe_absent_field(x->absent_field, room));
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

    if (tree.is_complete) {
        examine_parts(&x, &program, true);
        hint_at_mistakes(&x, tree.root);
    }
    es_pool_release(&memory);
}

void cmd_give_hints(esdb *db) {
    static bool is_done;

    if (is_done || !es_is_watched())
        return;
    is_done = true;
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        if (es_option_takes_program(g->row) && !fmt_begins(g->row->name, "reduce"))
            examine(db, g);
    }
}
