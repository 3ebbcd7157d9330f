/* question.c: see question.h. */
#include "cmd/select/question.h"

#include "cmd/options/program_arguments.h"
#include "cmd/output/events.h"
#include "cmd/select/hints.h"
#include "cmd/select/query_options.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/filter/syntax/named_field.h"
#include "libcore/filter/syntax/tree.h"
#include "libcore/options/columns.h"

#define DEPTH_MAX 100 /* of a program; bounds the stack */
#define NO_FIELD SIZE_MAX

static const struct es_path whole_event = {.field = ES_FIELDS};

bool cmd_is_same_path(const struct es_path *a, const struct es_path *b) {
    if (a->field != b->field || a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!fmt_text_equal(a->step[i].name, b->step[i].name) || a->step[i].index != b->step[i].index)
            return false;
    return true;
}

/* Returns false if the path cannot go on with this name. */
static bool add_step(struct es_path *path, struct esdb_text name) {
    if (path->field == ES_FIELDS) {
        path->field = es_field_by_name(name);
        return path->field < ES_FIELDS;
    }
    if (path->count == ES_PATH_STEPS_MAX)
        return false;
    path->step[path->count++] = (struct es_path_step){.name = name};
    return true;
}

/* Returns its index, or NO_FIELD. */
static size_t add_field(struct cmd_question *question, const struct es_path *path, enum cmd_field_use use) {
    for (size_t i = 0; i < question->field_count; i++)
        if (question->fields[i].use == use && cmd_is_same_path(&question->fields[i].path, path))
            return i;
    if (path->field >= ES_FIELDS || question->field_count == CMD_NAMES_MAX)
        return NO_FIELD;
    question->fields[question->field_count] = (struct cmd_named_field){*path, use, {0}};
    return question->field_count++;
}

static void add_type(struct cmd_question *question, struct esdb_text type) {
    if (question->type_count < CMD_NAMES_MAX)
        question->types[question->type_count++] = type;
}

/* `is_whole`: the field must be equal to the word. */
static void add_word(struct cmd_question *question, struct cmd_sought_word word, bool is_whole) {
    if (word.field == NO_FIELD || word.text.len == 0)
        return;

    const bool is_type = question->fields[word.field].path.field == ES_FIELD_EVENT_TYPE;

    if (is_type && is_whole)
        add_type(question, word.text);
    else if (!is_type && question->word_count < CMD_NAMES_MAX)
        question->words[question->word_count++] = word;
}

void cmd_question_add_columns(struct cmd_question *question) {
    const struct es_event_columns *columns = cmd_chosen_fields();

    for (int i = 0; columns && i < columns->count; i++)
        if (columns->at[i].path.count > 0)
            add_field(question, &columns->at[i].path, CMD_IN_FIELDS);
}

/* ---- --select ---- */

struct program_walk {
    struct cmd_question *question;
    size_t last_field; /* a string is taken to be sought in the field that precedes it */
    unsigned depth;
};

/* Extends the path of the node's input to that of its output. Returns false if the node is no path. */
static bool follow_path(const struct es_syntax *s, struct es_path *path, unsigned depth) {
    if (depth == DEPTH_MAX)
        return false;
    if (s->kind == ES_SYNTAX_GROUP)
        return follow_path(s->first, path, depth + 1);
    if (s->kind == ES_SYNTAX_INDEX)
        return es_syntax_is_plain_string(s->last) && follow_path(s->first, path, depth + 1) &&
               add_step(path, s->last->name);
    return s->kind == ES_SYNTAX_INPUT;
}

static void walk_node(struct program_walk *w, const struct es_syntax *s, const struct es_path *input);

static void walk_pipe(struct program_walk *w, const struct es_syntax *pipe, const struct es_path *input) {
    struct es_path passed = input ? *input : whole_event;
    bool is_known = input != NULL;

    for (const struct es_syntax *part = pipe->first; part; part = part->next) {
        const bool only_selects = part->kind == ES_SYNTAX_CALL && fmt_text_is(part->name, "select");

        walk_node(w, part, is_known ? &passed : NULL);
        is_known = is_known && (only_selects || follow_path(part, &passed, 0));
    }
}

/* The string may stand on either side. */
static void walk_comparison(struct program_walk *w, const struct es_syntax *string, const struct es_syntax *other,
                            const struct es_path *input, bool is_equality) {
    struct es_path path = input ? *input : whole_event;
    const bool is_path = input && follow_path(other, &path, 0);

    walk_node(w, other, input);
    add_word(w->question, (struct cmd_sought_word){string->name, w->last_field, false}, is_path && is_equality);
}

static void walk_parts(struct program_walk *w, const struct es_syntax *s, const struct es_path *input) {
    const bool is_comparison = s->kind == ES_SYNTAX_COMPARE && s->count == 2;
    const bool is_equality = is_comparison && fmt_text_is(s->last->sign, "==");

    if (s->kind == ES_SYNTAX_PIPE)
        walk_pipe(w, s, input);
    else if (is_comparison && es_syntax_is_plain_string(s->last))
        walk_comparison(w, s->last, s->first, input, is_equality);
    else if (is_comparison && es_syntax_is_plain_string(s->first))
        walk_comparison(w, s->first, s->last, input, is_equality);
    else if (s->kind == ES_SYNTAX_INDEX) /* its key is no word */
        walk_node(w, s->first, input);
    else
        for (const struct es_syntax *part = s->first; part; part = part->next)
            walk_node(w, part, cmd_jq_shares_input(s, part) ? input : NULL);
}

/* `input` is NULL unless it is known to be the event, or a part of it. */
static void walk_node(struct program_walk *w, const struct es_syntax *s, const struct es_path *input) {
    struct es_path path = input ? *input : whole_event;

    w->depth++;
    if (input && follow_path(s, &path, 0))
        w->last_field = add_field(w->question, &path, CMD_IN_SELECT);
    else if (es_syntax_is_plain_string(s))
        add_word(w->question, (struct cmd_sought_word){s->name, w->last_field, false}, false);
    else if (w->depth < DEPTH_MAX)
        walk_parts(w, s, input);
    w->depth--;
}

static void add_select(struct cmd_question *question, struct esdb_text program) {
    const struct es_syntax_tree tree = es_syntax_parse(es_jq_own_text(program, NULL), &question->memory);
    const size_t earlier_words = question->word_count;

    if (tree.is_complete)
        walk_node(&(struct program_walk){question, NO_FIELD, 0}, tree.root, &whole_event);
    if (es_names_field(program, "event_type")) /* any of its words may be meant as a type */
        question->word_count = earlier_words;
}

/* ---- the other filters ---- */

static bool is_plain_string(struct esdb_text json) {
    return *json.at == '"' && !memchr(json.at, '\\', json.len);
}

/* Adds what a part of the pattern of --match says about the value at a path. Keys with a dollar sign are operators. */
static void add_pattern(struct cmd_question *question, struct esdb_text pattern, const struct es_path *path) {
    struct esdb_text key, value;
    struct fmt_json_walk walk;
    bool has_members = false;

    fmt_json_walk_init(&walk, pattern);
    while (*pattern.at == '{' && fmt_json_next_member(&walk, &key, &value)) {
        struct es_path inner = *path;

        if (is_plain_string(key) && key.at[1] != '$' && add_step(&inner, fmt_json_body(key))) {
            add_pattern(question, value, &inner);
            has_members = true;
        }
    }

    const size_t field = has_members ? NO_FIELD : add_field(question, path, CMD_IN_MATCH);

    if (is_plain_string(pattern))
        add_word(question, (struct cmd_sought_word){fmt_json_body(pattern), field, false}, true);
}

static void add_match(struct cmd_question *question, struct esdb_text match) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    if (fmt_json_scan(match.at, match.len, &v, &err) != FMT_JSON_OK)
        return;

    char *room = es_pool_alloc(&question->memory, match.len);

    if (room)
        add_pattern(question, (struct esdb_text){room, fmt_json_strip(&v, room)}, &whole_event);
}

static void add_where(struct cmd_question *question, struct esdb_where where) {
    const struct es_path path = {.field = ES_FIELD_METADATA, .step = {{.name = where.key}}, .count = 1};
    const size_t field = add_field(question, &path, CMD_IN_WHERE);

    if (field != NO_FIELD)
        question->fields[field].value = where.value;
}

/* Each alternative of a regular expression counts as a word. */
static void add_grep(struct cmd_question *question, const char *text) {
    const char *separators = cmd_has("extended-regexp") ? "|()" : "";
    const size_t field = add_field(question, &(struct es_path){.field = ES_FIELD_DATA}, CMD_IN_GREP);

    while (*text) {
        const struct esdb_text word = {text, strcspn(text, separators)};

        add_word(question, (struct cmd_sought_word){word, field, cmd_has("ignore-case")}, false);
        text += word.len + strspn(text + word.len, separators);
    }
}

void cmd_question_add_filters(struct cmd_question *question) {
    const struct esdb_query *given = cmd_selection();

    for (const struct cmd_given *g = cmd_first("type"); g; g = cmd_next(g))
        add_type(question, fmt_text(g->value));
    for (size_t i = 0; i < given->where_count; i++)
        add_where(question, given->where[i]);
    for (const struct cmd_given *g = cmd_first("grep"); g; g = cmd_next(g))
        add_grep(question, g->value);
    if (given->match.at)
        add_match(question, given->match);
    if (given->select.at)
        add_select(question, given->select);
}
