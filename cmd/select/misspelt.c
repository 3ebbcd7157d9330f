/* misspelt.c: see misspelt.h. */
#include "cmd/select/misspelt.h"

#include <stdio.h>

#include "cmd/options/arguments.h"
#include "cmd/process/process.h"
#include "cmd/process/served.h"
#include "cmd/select/evidence.h"
#include "cmd/select/grep_patterns.h"
#include "cmd/select/query_options.h"
#include "cmd/select/sample.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/ops/joined_types.h"

#define STREAMS_MAX 150000 /* the first names, which take a fraction of a second */

/* They last as long as the process. */
static struct cmd_question question;
static struct cmd_evidence evidence;
static bool is_checked, has_suggested_stream, has_joined_types;

static bool has_wildcard(struct esdb_text text) {
    return memchr(text.at, '*', text.len) || memchr(text.at, '?', text.len) || memchr(text.at, '\\', text.len);
}

/* ---- streams, which are sought in the whole store ---- */

static struct es_nearest_name find_similar_stream(esdb *db, struct esdb_text name) {
    struct es_nearest_name similar = {.given = name};
    struct esdb_stream_info info;
    esdb_stream_list *list;

    if (!cmd_may_read_all() || esdb_stream_list_open(db, fmt_text(NULL), 0, &list, NULL) != 0)
        return similar;
    for (int n = 0; n < STREAMS_MAX && esdb_stream_list_next(list, &info, NULL) == 0; n++)
        cmd_offer_similar_name(&similar, info.stream_id);
    esdb_stream_list_close(list);
    return similar;
}

void cmd_suggest_stream(esdb *db, struct esdb_text name) {
    if (!es_is_watched())
        return;

    const struct es_nearest_name similar = find_similar_stream(db, name);

    if (!similar.name[0])
        return;
    es_hint("did you mean %s?", ES_SHELL_OPERAND(similar.name));
    has_suggested_stream = true;
}

static void hint_at_awaited_stream(esdb *db, struct esdb_text name) {
    struct esdb_stream_info info;

    if (esdb_stream_info(db, name, &info, NULL) != ESDB_ENOTFOUND)
        return;

    const struct es_nearest_name similar = find_similar_stream(db, name);

    if (!similar.name[0])
        return;
    es_hint("there is no stream %s yet; did you mean %s?", ES_SHELL_TEXT(name), ES_SHELL_OPERAND(similar.name));
    has_suggested_stream = true;
}

static bool matches_no_stream(esdb *db, struct esdb_text pattern) {
    struct esdb_stream_info info;
    esdb_stream_list *list;

    if (esdb_stream_list_open(db, pattern, ESDB_WITH_SYSTEM, &list, NULL) != 0)
        return false;

    const int rc = esdb_stream_list_next(list, &info, NULL);

    esdb_stream_list_close(list);
    return rc == ESDB_END;
}

struct prefix_search {
    struct es_nearest_name similar;
    const char *ending; /* of the pattern */
};

/* Only a pattern without the dash can mean a name that has none. */
static bool offer_category(void *context, const struct esdb_event *e) {
    struct prefix_search *search = context;
    const char *dash = memchr(e->stream_id.at, '-', e->stream_id.len);

    if (dash)
        cmd_offer_similar_name(&search->similar, (struct esdb_text){e->stream_id.at, (size_t)(dash - e->stream_id.at)});
    else if (*search->ending != '-')
        cmd_offer_similar_name(&search->similar, e->stream_id);
    return true;
}

/* For patterns like orders-* and ngnix*. */
static void hint_at_pattern(esdb *db, struct esdb_text pattern) {
    const struct esdb_query all = cmd_query_of_all();
    struct prefix_search search = {.ending = fmt_text_ends(pattern, "-*") ? "-*" : "*"};
    char suggested[ES_NEAREST_NAME_MAX + sizeof "-*"];

    if (!fmt_text_ends(pattern, "*"))
        return;
    search.similar.given = (struct esdb_text){pattern.at, pattern.len - strlen(search.ending)};
    if (has_wildcard(search.similar.given) || !matches_no_stream(db, pattern))
        return;
    cmd_sample(db, &all, offer_category, &search);
    if (!search.similar.name[0])
        return;
    snprintf(suggested, sizeof suggested, "%s%s", search.similar.name, search.ending);
    es_hint("did you mean %s?", ES_SHELL_WORD(suggested));
    has_suggested_stream = true;
}

static void hint_at_streams(esdb *db, bool awaits_streams) {
    const struct esdb_query *given = cmd_selection();

    if (!cmd_may_read_all() || given->flags & ESDB_REGEX)
        return;
    for (size_t i = 0; i < given->stream_count; i++)
        if (!(given->flags & ESDB_LITERAL) && has_wildcard(given->streams[i]))
            hint_at_pattern(db, given->streams[i]);
        else if (awaits_streams)
            hint_at_awaited_stream(db, given->streams[i]);
}

/* ---- types ---- */

/* Results as for cmd_find_any_event(). A step_max of 0 is no limit. */
static int find_type(esdb *db, struct esdb_query streams, struct esdb_text type, uint64_t step_max) {
    streams.types = &type;
    streams.type_count = 1;
    streams.step_max = step_max;
    return cmd_find_any_event(db, &streams);
}

/* An index of types may know more than the sample. */
static void hint_at_type(esdb *db, const struct esdb_query *sampled, struct esdb_text type,
                         const struct cmd_type_evidence *seen) {
    if (seen->exists || !seen->similar.name[0] || has_wildcard(type))
        return;

    const int rc = find_type(db, cmd_query_of_streams(sampled), type, CMD_SAMPLE_EVENTS);
    const char *none = sampled->flags & ESDB_ALL ? "no event" : "in the selected streams, no event";

    if (rc != 0)
        es_hint("%s has the type %s; did you mean %s?", rc == ESDB_END ? none : "none of the sampled events",
                ES_SHELL_TEXT(type), ES_SHELL_WORD(seen->similar.name));
}

/* ---- mistakes that are certain ---- */

static bool prints_states(void) {
    return strcmp(cmd_tool_name(), "esdb-fold") == 0 && !cmd_has("sum") && !cmd_has("count") && !cmd_has("stats");
}

int cmd_refuse_mistakes(esdb *db) {
    if (!has_joined_types && cmd_may_read_all())
        has_joined_types = es_check_joined_types(db, cmd_selection()) != 0;
    cmd_check_spaces_of_patterns(db, cmd_selection());
    if (prints_states())
        es_warn_of_mistakes_before_fold(cmd_selection());
    else
        es_warn_of_mistakes(cmd_selection());
    return cmd_stop_after_failure();
}

int cmd_stop_after_failure(void) {
    struct esdb_error err = {0};

    return es_audience()->failed ? cmd_report(es_audience_check(es_audience(), &err), &err) : 0;
}

/* ---- fields, and the words that are sought in them ---- */

static void add_name(struct es_buffer *b, struct esdb_text name) {
    struct es_buffer quoted = {0};

    es_put_text(&quoted, NULL, name);
    es_buffer_add_text(b, name.len > 0 && es_jq_name_length(name) == name.len ? name : cmd_buffer_text(&quoted));
    es_buffer_release(&quoted);
}

/* Returns the path as jq writes it. The text is valid until the buffer changes. */
static const char *spell_path(struct es_buffer *b, const struct es_path *path) {
    const struct esdb_text field = es_field_name(path->field);

    es_buffer_printf(b, ".%.*s", (int)field.len, field.at);
    for (const struct es_path_step *step = path->step; step < path->step + path->count; step++)
        if (step->name.at) {
            es_buffer_add_string(b, ".");
            add_name(b, step->name);
        } else {
            es_buffer_printf(b, "[%llu]", (unsigned long long)step->index);
        }
    es_buffer_add(b, "", 1);
    return cmd_buffer_text(b).at;
}

/* Like --where, the advised condition finds both 7 and "7". */
static void hint_at_data(struct esdb_where where) {
    struct es_buffer key = {0}, value = {0}, condition = {0}, choice = {0};

    add_name(&key, where.key);
    es_put_text(&value, NULL, where.value);
    es_buffer_printf(&condition, ".data.%.*s? | tostring == %.*s", (int)key.len, cmd_buffer_text(&key).at,
                     (int)value.len, cmd_buffer_text(&value).at);
    es_buffer_printf(&choice, "select(.state.%.*s? | tostring == %.*s)", (int)key.len, cmd_buffer_text(&key).at,
                     (int)value.len, cmd_buffer_text(&value).at);
    if (prints_states())
        es_hint(
            "--where looks only at the metadata, and filters choose events before the fold; to choose states, "
            "replace the filter and any --fields with --per-stream | jq %s; to fold only some events, use --select %s",
            ES_SHELL_TEXT(cmd_buffer_text(&choice)), ES_SHELL_TEXT(cmd_buffer_text(&condition)));
    else
        es_hint("--where looks only at the metadata; for the data, use --select %s",
                ES_SHELL_TEXT(cmd_buffer_text(&condition)));
    es_buffer_release(&choice);
    es_buffer_release(&key);
    es_buffer_release(&value);
    es_buffer_release(&condition);
}

/* A condition like .data.userId // .data.user_id allows for both spellings. */
static bool is_alternative(const struct cmd_named_field *field, const struct es_path *other) {
    for (size_t i = 0; field->use == CMD_IN_SELECT && i < question.field_count; i++)
        if (question.fields[i].use == CMD_IN_SELECT && cmd_is_same_path(&question.fields[i].path, other))
            return true;
    return false;
}

/* Returns whether the field is in doubt, and then sets the path that was probably meant. */
static bool find_meant_path(size_t i, struct es_path *meant) {
    const struct cmd_named_field *field = &question.fields[i];
    const struct cmd_field_evidence *seen = &evidence.fields[i];

    if (seen->exists || !(seen->is_in_other_part || seen->similar.name[0]))
        return false;
    *meant = seen->is_in_other_part ? cmd_path_in_other_part(&field->path) : field->path;
    if (!seen->is_in_other_part)
        meant->step[seen->steps_found].name = fmt_text(seen->similar.name);
    return !is_alternative(field, meant);
}

/* Two options may name the same field. */
static bool was_doubted_before(size_t i) {
    struct es_path meant;

    for (size_t earlier = 0; earlier < i; earlier++)
        if (cmd_is_same_path(&question.fields[earlier].path, &question.fields[i].path) &&
            find_meant_path(earlier, &meant))
            return true;
    return false;
}

static void hint_at_field(size_t i) {
    const struct cmd_named_field *field = &question.fields[i];
    struct es_buffer given = {0}, advised = {0};
    struct es_path meant;

    if (!find_meant_path(i, &meant) || was_doubted_before(i))
        return;
    if (field->use != CMD_IN_WHERE)
        es_hint("none of the sampled events has %s; did you mean %s?", spell_path(&given, &field->path),
                spell_path(&advised, &meant));
    else if (meant.field == ES_FIELD_DATA)
        hint_at_data((struct esdb_where){field->path.step[0].name, field->value});
    else
        es_hint("none of the sampled events has the key %s in its metadata; did you mean %s?",
                ES_SHELL_TEXT(field->path.step[0].name), ES_SHELL_TEXT(meant.step[0].name));
    es_buffer_release(&given);
    es_buffer_release(&advised);
}

/* An import with --map type=.level leaves the level only in the type. serve/page/warnings.js knows the end of this text. */
static void hint_at_word(const struct cmd_sought_word *word, const struct cmd_word_evidence *seen) {
    struct es_buffer place = {0};
    struct es_path meant;

    if (seen->is_in_field || !seen->type[0] || find_meant_path(word->field, &meant))
        return;
    es_hint("%s is a type, and none of the sampled events has it in %s; to select by type, use %s%s",
            ES_SHELL_WORD(seen->type), spell_path(&place, &question.fields[word->field].path),
            cmd_client_variable("ROUTE") ? "type=" : "--type ", ES_SHELL_WORD(seen->type));
    es_buffer_release(&place);
}

/* ---- filters that work differently in other programs ---- */

static bool greps_for_pattern(void) {
    for (const struct cmd_given *g = cmd_first("grep"); g; g = cmd_next(g))
        if (strpbrk(g->value, "|*^$\\") || strstr(g->value, ".+") || strstr(g->value, "0-9") || strstr(g->value, "a-z"))
            return true;
    return false;
}

static bool greps_for_line_break(void) {
    for (const struct cmd_given *g = cmd_first("grep"); g; g = cmd_next(g))
        if (strchr(g->value, '\n'))
            return true;
    return false;
}

static void hint_at_list(const char *option) {
    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g))
        if (strchr(g->value, ',')) {
            es_hint("a comma is part of the name in --%s %s; for several, repeat the option: --%s A --%s B", option,
                    ES_SHELL_WORD(g->value), option, option);
            return;
        }
}

static void hint_at_syntax(const struct esdb_query *q) {
    const bool is_search_of_page = q->limit == 0 && cmd_client_variable("ROUTE"); /* it has no such options */

    if (!is_search_of_page && greps_for_pattern() && !cmd_has("extended-regexp"))
        es_hint("--grep finds plain text; for a regular expression, add -E");
    if (!is_search_of_page && greps_for_line_break())
        es_hint("a line break is part of the text of --grep; for several texts, repeat the option: --grep A --grep B");
    if (!has_joined_types)
        hint_at_list("type");
    hint_at_list("tag");
}

/* ---- the check ---- */

enum answer { HAS_EVENTS, IS_EMPTY, IS_OPEN };

static bool examine(void *context, const struct esdb_event *e) {
    (void)context;
    return cmd_gather_evidence(&evidence, &question, e);
}

/* Returns the query whose streams were sampled. If its own are misspelt, the others may show which type was meant. */
static struct esdb_query take_sample(esdb *db, const struct esdb_query *q) {
    const struct esdb_query all = cmd_query_of_all(), own = cmd_query_of_streams(q);

    if (question.type_count == 0 && question.field_count == 0)
        return own;
    cmd_sample(db, q, examine, NULL);
    if (evidence.events > 0 || !has_suggested_stream || q->flags & ESDB_UPCAST)
        return own;
    question.field_count = question.word_count = 0; /* only types are common to a store */
    cmd_sample(db, &all, examine, NULL);
    return all;
}

static void check_names(esdb *db, const struct esdb_query *q, enum answer answer) {
    const bool checks_filters = answer != HAS_EVENTS && !(q->flags & ESDB_INVERT);

    if (!es_is_watched() || is_checked)
        return;
    is_checked = true;
    cmd_question_add_columns(&question);
    if (checks_filters)
        cmd_question_add_filters(&question);
    if (checks_filters && answer == IS_EMPTY)
        hint_at_syntax(q);
    if (answer != HAS_EVENTS)
        hint_at_streams(db, answer == IS_OPEN && !has_suggested_stream);

    const struct esdb_query sampled = take_sample(db, q);

    for (size_t i = 0; i < question.type_count; i++)
        hint_at_type(db, &sampled, question.types[i], &evidence.types[i]);
    for (size_t i = 0; i < question.field_count; i++)
        hint_at_field(i);
    for (size_t i = 0; i < question.word_count; i++)
        hint_at_word(&question.words[i], &evidence.words[i]);
}

void cmd_note_found_event(const struct esdb_event *e) {
    if (!es_is_watched())
        return;
    cmd_question_add_columns(&question);
    examine(NULL, e);
}

void cmd_suggest_for_found(esdb *db, const struct esdb_query *q) {
    check_names(db, q, HAS_EVENTS);
}

void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q) {
    check_names(db, q, IS_EMPTY);
}

void cmd_suggest_for_follower(esdb *db, const struct esdb_query *q) {
    check_names(db, q, IS_OPEN);
}
