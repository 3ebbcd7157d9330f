/* misspelt.c: see misspelt.h. */
#include "cmd/select/misspelt.h"

#include <stdio.h>

#include "cmd/options/arguments.h"
#include "cmd/process/served.h"
#include "cmd/select/query_options.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/nearest_name.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/filter/syntax/lexer.h"

/* These bound the search to a fraction of a second in a store of any size. */
#define STREAMS_MAX 150000 /* the first names */
#define EVENTS_MAX 20000   /* the newest events */

static bool has_wildcard(struct esdb_text text) {
    return memchr(text.at, '*', text.len) || memchr(text.at, '?', text.len) || memchr(text.at, '\\', text.len);
}

static bool may_read_all(void) {
    return !cmd_client_variable("TOKEN") || cmd_client_variable("reads_all");
}

/* ---- samples, which are no part of the result and therefore give no warnings ---- */

/* Returns NULL after an error. */
static esdb_cursor *open_newest(esdb *db, struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    esdb_cursor *cursor = NULL;

    q->flags |= ESDB_REVERSE;
    (void)esdb_cursor_resume(db, q, NULL, 0, &cursor, NULL);
    es_audience_swap(user);
    return cursor;
}

static int next_silently(esdb_cursor *cursor, struct esdb_event *e) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    const int rc = esdb_cursor_next(cursor, e, NULL);

    es_audience_swap(user);
    return rc;
}

/* ---- streams ---- */

static struct esdb_text without_number(struct esdb_text name) {
    while (name.len > 0 && fmt_is_digit(name.at[name.len - 1]))
        name.len--;
    return name;
}

void cmd_suggest_stream(esdb *db, struct esdb_text name) {
    struct es_nearest_name nearest = {.given = name};
    struct esdb_stream_info info;
    esdb_stream_list *list;

    if (!es_is_watched() || !may_read_all() || esdb_stream_list_open(db, fmt_text(NULL), 0, &list, NULL) != 0)
        return;
    /* order-17 is another order, and no misspelling of order-1. */
    for (int n = 0; n < STREAMS_MAX && esdb_stream_list_next(list, &info, NULL) == 0; n++)
        if (!fmt_text_equal(without_number(info.stream_id), without_number(name)))
            es_nearest_name_offer(&nearest, info.stream_id);
    esdb_stream_list_close(list);
    if (nearest.name[0])
        es_hint("did you mean %s%s?", nearest.name[0] == '-' ? "-- " : "", ES_SHELL_WORD(nearest.name));
}

/* ---- categories and types ---- */

static struct esdb_text category_of(const struct esdb_event *e) {
    const char *dash = memchr(e->stream_id.at, '-', e->stream_id.len);

    return (struct esdb_text){e->stream_id.at, dash ? (size_t)(dash - e->stream_id.at) : 0};
}

static struct esdb_text type_of(const struct esdb_event *e) {
    return e->event_type;
}

/* Offers a name of each of the newest events of a query, which has no filters. Returns whether one is near, and none is the
 * given name itself. */
static bool find_nearest(esdb *db, struct esdb_query *q, struct esdb_text (*name_of)(const struct esdb_event *),
                         struct es_nearest_name *nearest) {
    struct esdb_event e;
    esdb_cursor *cursor = open_newest(db, q);
    bool exists = false;

    for (int n = 0; cursor && !exists && n < EVENTS_MAX && next_silently(cursor, &e) == 0; n++) {
        exists = fmt_text_equal(name_of(&e), nearest->given);
        es_nearest_name_offer(nearest, name_of(&e));
    }
    esdb_cursor_close(cursor);
    return !exists && nearest->name[0];
}

static struct esdb_query query_of_all(void) {
    struct esdb_query q;

    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.step_max = EVENTS_MAX;
    return q;
}

/* Returns 0 if an event has the type, and ESDB_END if none has. Anything else leaves it open. A step_max of 0 is no limit. */
static int find_type(esdb *db, struct esdb_text type, uint64_t step_max) {
    struct esdb_query q = query_of_all();
    struct esdb_event e;

    q.types = &type;
    q.type_count = 1;
    q.step_max = step_max;

    esdb_cursor *cursor = open_newest(db, &q);
    const int rc = cursor ? next_silently(cursor, &e) : ESDB_EUNAVAILABLE;

    esdb_cursor_close(cursor);
    return rc;
}

static void suggest_type(esdb *db, struct esdb_text type) {
    struct es_nearest_name nearest = {.given = type};
    struct esdb_query all = query_of_all();

    if (!has_wildcard(type) && find_type(db, type, EVENTS_MAX) == ESDB_END && find_nearest(db, &all, type_of, &nearest))
        es_hint("no event has the type %s; did you mean %s?", ES_SHELL_TEXT(type), ES_SHELL_WORD(nearest.name));
}

void cmd_suggest_types(esdb *db, const struct esdb_query *q) {
    if (!es_is_watched() || !may_read_all() || q->flags & (ESDB_INVERT | ESDB_UPCAST))
        return;
    for (const struct cmd_given *g = cmd_first("type"); g; g = cmd_next(g))
        suggest_type(db, fmt_text(g->value));
}

static void suggest_category(esdb *db, struct esdb_text pattern) {
    char suggested[ES_NEAREST_NAME_MAX + sizeof "-*"];
    struct esdb_query all = query_of_all();

    if (!fmt_text_ends(pattern, "-*"))
        return;

    struct es_nearest_name nearest = {.given = {pattern.at, pattern.len - FMT_LEN("-*")}};

    if (has_wildcard(nearest.given) || !find_nearest(db, &all, category_of, &nearest))
        return;
    snprintf(suggested, sizeof suggested, "%s-*", nearest.name);
    es_hint("did you mean %s?", ES_SHELL_WORD(suggested));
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

static bool has_joined_types;

/* Adds " --type A --type B" for the list "A,B". Returns false unless all of these types exist. */
static bool split_types(esdb *db, const char *list, struct es_buffer *options) {
    while (*list) {
        const struct esdb_text type = {list, strcspn(list, ",")};

        if (type.len == 0 || find_type(db, type, 0) != 0)
            return false;
        es_buffer_printf(options, " --type %s", ES_SHELL_TEXT(type));
        list += type.len + strspn(list + type.len, ", ");
    }
    return true;
}

/* This is no sample, because a script must get the same warning in a store of any size. */
void cmd_warn_of_joined_types(esdb *db) {
    if (has_joined_types || cmd_selection()->flags & ESDB_UPCAST || !may_read_all())
        return;
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        struct es_buffer options = {0};

        if (g->row->id != ES_OPT_TYPE || !strchr(g->value, ',') || find_type(db, fmt_text(g->value), 0) != ESDB_END)
            continue;
        if (split_types(db, g->value, &options)) {
            es_warn(ES_WARN_DOUBTFUL_ARGUMENT, "no event has the type %s; for several types, repeat the option:%.*s",
                    ES_SHELL_WORD(g->value), (int)options.len, cmd_buffer_text(&options).at);
            has_joined_types = true;
        }
        es_buffer_release(&options);
    }
}

static void hint_at_list(const char *option) {
    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g))
        if (strchr(g->value, ',')) {
            es_hint("a comma is part of the name in --%s %s; for several, repeat the option: --%s A --%s B", option,
                    ES_SHELL_WORD(g->value), option, option);
            return;
        }
}

static bool has_member(struct esdb_text json, struct esdb_text key) {
    struct esdb_text value;

    return json.len > 0 && *json.at == '{' && fmt_json_member(json, key, &value);
}

static esdb_cursor *open_newest_of_streams(esdb *db, const struct esdb_query *q) {
    struct esdb_query sample = query_of_all();

    sample.flags = q->flags & (ESDB_ALL | ESDB_LITERAL | ESDB_REGEX);
    sample.streams = q->streams;
    sample.stream_count = q->stream_count;
    return open_newest(db, &sample);
}

/* Returns whether the newest events of the query's streams have this key in their data, and none in its metadata. */
static bool is_only_in_data(esdb *db, const struct esdb_query *q, struct esdb_text key) {
    esdb_cursor *cursor = open_newest_of_streams(db, q);
    bool is_in_data = false, is_in_metadata = false;
    struct esdb_event e;

    for (int n = 0; cursor && !is_in_metadata && n < EVENTS_MAX && next_silently(cursor, &e) == 0; n++) {
        is_in_data |= !e.binary && has_member(e.data, key);
        is_in_metadata = has_member(e.metadata, key);
    }
    esdb_cursor_close(cursor);
    return is_in_data && !is_in_metadata;
}

bool cmd_has_raised_times(esdb *db, const struct esdb_query *q, uint64_t least_us) {
    esdb_cursor *cursor = open_newest_of_streams(db, q);
    bool is_raised = false;
    struct esdb_event e;
    uint64_t original_us;

    for (int n = 0; cursor && !is_raised && n < EVENTS_MAX && next_silently(cursor, &e) == 0; n++)
        is_raised = fmt_text_begins(e.metadata, "{") && es_json_number(e.metadata, "original_epoch_us", &original_us) &&
                    original_us <= e.epoch_us && e.epoch_us - original_us >= least_us;
    esdb_cursor_close(cursor);
    return is_raised;
}

static bool prints_states(void) {
    return strcmp(cmd_tool_name(), "esdb-fold") == 0 && !cmd_has("sum") && !cmd_has("count") && !cmd_has("stats");
}

/* Like --where, the advised condition finds both 7 and "7". */
static void hint_at_data(struct esdb_where where) {
    struct es_buffer key = {0}, value = {0}, condition = {0}, choice = {0};

    if (es_jq_name_length(where.key) == where.key.len)
        es_buffer_add_text(&key, where.key);
    else
        es_put_text(&key, NULL, where.key);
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

void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q) {
    if (!es_is_watched() || q->flags & ESDB_INVERT)
        return;
    if (greps_for_pattern() && !cmd_has("extended-regexp"))
        es_hint("--grep finds plain text; for a regular expression, add -E");
    if (greps_for_line_break())
        es_hint("a line break is part of the text of --grep; for several texts, repeat the option: --grep A --grep B");
    if (!has_joined_types)
        hint_at_list("type");
    hint_at_list("tag");
    for (size_t i = 0; i < q->where_count; i++)
        if (is_only_in_data(db, q, q->where[i].key))
            hint_at_data(q->where[i]);
    if (!may_read_all())
        return;
    for (size_t i = 0; i < q->stream_count && !(q->flags & (ESDB_LITERAL | ESDB_REGEX)); i++)
        suggest_category(db, q->streams[i]);
    cmd_suggest_types(db, q);
}
