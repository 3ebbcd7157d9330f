/* mistakes.c: see mistakes.h. */
#include "libcore/filter/mistakes.h"

#include <stdio.h>

#include "libcore/base/error.h"
#include "libcore/base/field_names.h"
#include "libcore/base/warning.h"
#include "libcore/filter/native/json_value.h"
#include "libcore/filter/native/search.h"
#include "libcore/filter/syntax/jq_arguments.h"
#include "libcore/filter/syntax/lexer.h"

#define DEPTH_MAX 200u     /* a chain of steps nests without limit, but the stack has one */
#define SHOWN_NAME_MAX 60u /* so that a message has room for it three times */

static bool is_call(const struct es_syntax *s, const char *name) {
    return s->kind == ES_SYNTAX_CALL && s->first && fmt_text_is(s->name, name);
}

/* ---- a field that events do not have ---- */

bool es_is_absent_field(const struct es_syntax *s) {
    return s->kind == ES_SYNTAX_INDEX && s->first->kind == ES_SYNTAX_INPUT && es_syntax_is_plain_string(s->last) &&
           es_field_by_name(s->last->name) == ES_FIELDS;
}

const char *es_describe_absent_field(const struct es_syntax *s, char room[ES_ABSENT_FIELD_ROOM]) {
    const struct esdb_text name = s->last->name;
    const struct esdb_text event = s->first->kind == ES_SYNTAX_VARIABLE ? s->first->text : FMT_TEXT("");
    const char *field = es_field_for_short_name(name);
    const char *quote = name.len > 0 && es_jq_name_length(name) == name.len ? "" : "\"";
    char step[ES_ABSENT_FIELD_ROOM / 4];

    snprintf(step, sizeof step, ".%s%.*s%s", quote, (int)name.len, name.at, quote);
    if (field)
        snprintf(room, ES_ABSENT_FIELD_ROOM,
                 "events have no %s; write %.*s.%s, or %.*s.data%s for a member of the data", step, (int)event.len,
                 event.at, field, (int)event.len, event.at, step);
    else
        snprintf(room, ES_ABSENT_FIELD_ROOM, "events have no %s; for a member of the data, write %.*s.data%s", step,
                 (int)event.len, event.at, step);
    return room;
}

/* Advising only .data.status would select the streams that ever had a status, instead of those that have it now. */
static const char *describe_absent_field_before_fold(const struct es_syntax *s, char room[ES_ABSENT_FIELD_ROOM]) {
    const struct esdb_text name = s->last->name;
    const bool is_plain = name.len > 0 && name.len <= SHOWN_NAME_MAX && es_jq_name_length(name) == name.len;
    const struct esdb_text member = is_plain && !fmt_text_is(name, "state") ? name : FMT_TEXT("NAME");
    const struct esdb_text absent = is_plain ? name : FMT_TEXT("such member");
    const int len = (int)member.len;

    if (es_field_for_short_name(name))
        return es_describe_absent_field(s, room);
    snprintf(
        room, ES_ABSENT_FIELD_ROOM,
        "events have no %s%.*s, and filters choose events before the fold; to choose states, replace the filter and "
        "any --fields with --per-stream | jq 'select(.state.%.*s == ...)'; to fold only some events, write .data.%.*s",
        is_plain ? "." : "", (int)absent.len, absent.at, len, member.at, len, member.at);
    return room;
}

/* Returns an absent field without which the node, whose input is the event, has no useful value. NULL: none is certain. */
static const struct es_syntax *needed_absent_field(const struct es_syntax *s, unsigned depth) {
    const struct es_syntax_traits *traits = &es_syntax_traits[s->kind];
    const bool has_alternatives =
        s->kind == ES_SYNTAX_OR || s->kind == ES_SYNTAX_ALTERNATIVE || s->kind == ES_SYNTAX_COMMA;
    const struct es_syntax *found = NULL;

    if (es_is_absent_field(s))
        return s;
    if (depth == DEPTH_MAX || s->kind == ES_SYNTAX_OBJECT || s->kind == ES_SYNTAX_TEMPLATE)
        return NULL; /* the other members, or the rest of the text, may be what counts */
    if (traits->flow == ES_FLOW_SPECIAL && !traits->is_step && s->kind != ES_SYNTAX_PIPE && !is_call(s, "select"))
        return NULL;
    for (const struct es_syntax *part = s->first; part; part = part->next) {
        const struct es_syntax *field = needed_absent_field(part, depth + 1);

        if (!field && has_alternatives)
            return NULL;
        found = found ? found : field;
        if (s->kind == ES_SYNTAX_PIPE && part->kind != ES_SYNTAX_INPUT && !is_call(part, "select"))
            break; /* the next part does not get the event */
    }
    return found;
}

/* ---- the same in a reducer ---- */

static bool is_event_variable(const struct es_syntax *s) {
    return s->kind == ES_SYNTAX_VARIABLE && fmt_text_is(s->name, "event");
}

static bool names_event_variable(const struct es_syntax *s, unsigned depth) {
    bool names = is_event_variable(s) || depth == DEPTH_MAX;

    for (const struct es_syntax *part = s->first; part && !names; part = part->next)
        names = names_event_variable(part, depth + 1);
    return names;
}

static bool gives_event_another_value(const struct es_syntax *s) {
    if (s->kind == ES_SYNTAX_BIND || s->kind == ES_SYNTAX_LOOP)
        return names_event_variable(s->first->next, 0);
    return s->kind == ES_SYNTAX_UNCLEAR || (s->kind == ES_SYNTAX_DEFINE && names_event_variable(s->first, 0));
}

/* Returns the first step from $event that names no field of an event, and has no alternative; or NULL. */
static const struct es_syntax *absent_field_of_event(const struct es_syntax *s, unsigned depth) {
    const struct es_syntax *found = NULL;

    if (s->kind == ES_SYNTAX_INDEX && is_event_variable(s->first) && es_syntax_is_plain_string(s->last))
        return es_field_by_name(s->last->name) == ES_FIELDS ? s : NULL;
    if (depth == DEPTH_MAX || gives_event_another_value(s))
        return NULL;
    for (const struct es_syntax *part = s->first; part; part = part->next) {
        const struct es_syntax *field = absent_field_of_event(part, depth + 1);

        if (!field && (s->kind == ES_SYNTAX_OR || s->kind == ES_SYNTAX_ALTERNATIVE) && names_event_variable(part, 0))
            return NULL;
        found = found ? found : field;
    }
    return found;
}

void es_warn_of_mistakes_in_reducer(struct esdb_text program) {
    struct es_pool memory = {0};
    const struct es_syntax_tree tree = es_syntax_parse(program, &memory);
    const struct es_syntax *field = tree.is_complete ? absent_field_of_event(tree.root, 0) : NULL;
    char room[ES_ABSENT_FIELD_ROOM];

    if (field)
        es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT, "in the reducer: %s", es_describe_absent_field(field, room));
    es_pool_release(&memory);
}

/* ---- = for == ---- */

/* Only the truth of the node's output counts. */
static bool tests_assignment(const struct es_syntax *s) {
    if (s->kind == ES_SYNTAX_ASSIGN)
        return fmt_text_is(s->last->sign, "=");
    if (s->kind == ES_SYNTAX_PIPE || s->kind == ES_SYNTAX_GROUP || is_call(s, "select"))
        return tests_assignment(s->last);
    if (es_syntax_traits[s->kind].flow != ES_FLOW_TESTS)
        return false;
    for (const struct es_syntax *part = s->first; part; part = part->next)
        if (tests_assignment(part))
            return true;
    return false;
}

/* ---- a capture that is compared with a number ---- */

enum value { UNKNOWN, NUMBER, CAPTURES /* the object that capture() makes */, CAPTURED_TEXT };

/* Returns what the node outputs, and sets *compares if it contains such a comparison. */
static enum value follow_captures(const struct es_syntax *s, enum value input, unsigned depth, bool *compares) {
    const bool passes_input = es_syntax_traits[s->kind].flow != ES_FLOW_SPECIAL || s->kind == ES_SYNTAX_PIPE ||
                              s->kind == ES_SYNTAX_INDEX || is_call(s, "select");
    enum value first = UNKNOWN, last = UNKNOWN;

    if (depth == DEPTH_MAX || s->kind == ES_SYNTAX_DEFINE) /* it may define its own capture */
        return UNKNOWN;
    for (const struct es_syntax *part = s->first; part; part = part->next) {
        last = follow_captures(part, passes_input ? input : UNKNOWN, depth + 1, compares);
        first = part == s->first ? last : first;
        input = s->kind == ES_SYNTAX_PIPE ? last : input;
    }
    if (s->kind == ES_SYNTAX_COMPARE)
        *compares |= (first == CAPTURED_TEXT && last == NUMBER) || (first == NUMBER && last == CAPTURED_TEXT);
    if (s->kind == ES_SYNTAX_INPUT || is_call(s, "select"))
        return input;
    if (s->kind == ES_SYNTAX_PIPE || s->kind == ES_SYNTAX_GROUP)
        return last;
    if (s->kind == ES_SYNTAX_NUMBER || s->kind == ES_SYNTAX_NEGATE)
        return NUMBER;
    if (s->kind == ES_SYNTAX_INDEX && first == CAPTURES)
        return CAPTURED_TEXT;
    return is_call(s, "capture") ? CAPTURES : UNKNOWN;
}

/* ---- a path as the key of --where ---- */

static int warn_of_path_as_key(struct esdb_text key) {
    struct esdb_text path = key;

    fmt_text_skip(&path, ".");
    if (fmt_text_begins(path, "data."))
        return es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT,
                               "--where looks only at the metadata; for the data, use --select '.%.*s == ...'",
                               (int)path.len, path.at);
    if (fmt_text_skip(&path, "metadata."))
        return es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT,
                               "--where takes a key of the metadata, not a path; write %.*s instead of %.*s",
                               (int)path.len, path.at, (int)key.len, key.at);
    return 0;
}

/* ---- forms of grep in a pattern of -E, which are plain text in jq ---- */

bool es_warn_of_mistakes_in_pattern(struct esdb_text pattern) {
    bool has_word_edge = false, lacks_minimum = false, has_failed = false;

    for (size_t i = 0; i + 1 < pattern.len; i += pattern.at[i] == '\\' ? 2 : 1) {
        const char *at = pattern.at + i;

        has_word_edge |= at[0] == '\\' && (at[1] == '<' || at[1] == '>');
        lacks_minimum |= at[0] == '{' && at[1] == ',' && i + 2 < pattern.len && fmt_is_digit(at[2]);
    }
    if (has_word_edge)
        has_failed |= es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT,
                                      "-E: unlike in grep, \\< and \\> are not the edges of a word; write \\b for an "
                                      "edge, and < or > for the sign itself") != 0;
    if (lacks_minimum)
        has_failed |=
            es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT,
                            "-E: unlike in grep, {,N} is plain text; for at most N repetitions, write {0,N}") != 0;
    return has_failed;
}

static bool warn_of_searches(struct esdb_text condition) {
    struct es_pool memory = {0};
    struct es_search *search;
    struct esdb_text rest;
    bool has_failed = false;

    if (es_search_split(condition, &memory, &search, &rest) == 0)
        for (; search; search = search->next)
            for (const struct es_search_pattern *p = search->patterns; p; p = p->next)
                has_failed |= es_warn_of_mistakes_in_pattern(p->text);
    es_pool_release(&memory);
    return has_failed;
}

/* ---- all of them ---- */

struct es_mistakes es_find_mistakes(const struct es_syntax *condition) {
    struct es_mistakes found = {.absent_field = needed_absent_field(condition, 0),
                                .tests_assignment = tests_assignment(condition)};

    follow_captures(condition, UNKNOWN, 0, &found.compares_capture);
    return found;
}

typedef const char *describer(const struct es_syntax *absent_field, char room[ES_ABSENT_FIELD_ROOM]);

/* Returns whether there is a mistake that the audience has not accepted. */
static bool warn_of_condition(struct esdb_text condition, describer *describe) {
    struct es_pool memory = {0};
    const struct es_syntax_tree tree = es_syntax_parse(es_jq_own_text(condition, NULL), &memory);
    const struct es_mistakes found = tree.is_complete ? es_find_mistakes(tree.root) : (struct es_mistakes){0};
    char room[ES_ABSENT_FIELD_ROOM];
    bool has_failed = false;

    if (found.tests_assignment)
        has_failed |= es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT, ES_ASSIGNMENT_ADVICE) != 0;
    if (found.absent_field)
        has_failed |=
            es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT, "in the condition: %s", describe(found.absent_field, room)) != 0;
    if (found.compares_capture)
        has_failed |= es_failure_once(ES_WARN_TEXT_ORDER,
                                      "a capture is text, which in jq is greater than every number; convert it, "
                                      "as in (capture(\"(?<ms>[0-9]+)\").ms | tonumber) > 100") != 0;
    es_pool_release(&memory);
    return has_failed;
}

static int warn_of_mistakes(const struct esdb_query *q, describer *describe) {
    bool has_failed = q->select.at && warn_of_condition(q->select, describe);

    has_failed |= warn_of_searches(q->select);
    for (size_t i = 0; i < q->where_count; i++)
        has_failed |= warn_of_path_as_key(q->where[i].key) != 0;
    return has_failed ? ESDB_EINCOMPLETE : 0;
}

int es_warn_of_mistakes(const struct esdb_query *q) {
    return warn_of_mistakes(q, es_describe_absent_field);
}

int es_warn_of_mistakes_before_fold(const struct esdb_query *q) {
    return warn_of_mistakes(q, describe_absent_field_before_fold);
}

int es_refuse_mistakes(const struct esdb_query *q, struct esdb_error *err) {
    const bool has_mistake = es_warn_of_mistakes(q) != 0;
    const int rc = es_audience_check(es_audience(), err);

    /* The audience of a program that has set none remembers no failure. */
    return rc == 0 && has_mistake ? es_fail(err, ESDB_EINCOMPLETE, "the selector has a mistake, which a warning names")
                                  : rc;
}
