/* misspelt.c: see misspelt.h. */
#include "cmd/select/misspelt.h"

#include <stdio.h>
#include <unistd.h>

#include "cmd/options/arguments.h"
#include "libcore/base/nearest_name.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"

/* These bound the search to a fraction of a second in a store of any size. */
#define STREAMS_MAX 150000 /* the first names */
#define EVENTS_MAX 20000   /* the newest events */

static bool has_wildcard(struct esdb_text text) {
    return memchr(text.at, '*', text.len) || memchr(text.at, '?', text.len) || memchr(text.at, '\\', text.len);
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

    if (!isatty(STDERR_FILENO) || esdb_stream_list_open(db, fmt_text(NULL), 0, &list, NULL) != 0)
        return;
    /* order-17 is another order, and no misspelling of order-1. */
    for (int n = 0; n < STREAMS_MAX && esdb_stream_list_next(list, &info, NULL) == 0; n++)
        if (!fmt_text_equal(without_number(info.stream_id), without_number(name)))
            es_nearest_name_offer(&nearest, info.stream_id);
    esdb_stream_list_close(list);
    if (nearest.name[0])
        cmd_message("did you mean %s%s?", nearest.name[0] == '-' ? "-- " : "", ES_SHELL_WORD(nearest.name));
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
    esdb_cursor *cursor;
    bool exists = false;

    q->flags |= ESDB_REVERSE;
    q->step_max = EVENTS_MAX;
    if (esdb_cursor_resume(db, q, NULL, 0, &cursor, NULL) != 0)
        return false;
    for (int n = 0; !exists && n < EVENTS_MAX && esdb_cursor_next(cursor, &e, NULL) == 0; n++) {
        exists = fmt_text_equal(name_of(&e), nearest->given);
        es_nearest_name_offer(nearest, name_of(&e));
    }
    esdb_cursor_close(cursor);
    return !exists && nearest->name[0];
}

/* Returns false if that would take long to find out. */
static bool selects_nothing(esdb *db, struct esdb_query *q) {
    struct esdb_event e;
    esdb_cursor *cursor;

    q->step_max = EVENTS_MAX;
    if (esdb_cursor_resume(db, q, NULL, 0, &cursor, NULL) != 0)
        return false;

    bool is_empty = esdb_cursor_next(cursor, &e, NULL) == ESDB_END;

    esdb_cursor_close(cursor);
    return is_empty;
}

static struct esdb_query query_of_all(void) {
    struct esdb_query q;

    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    return q;
}

static void suggest_type(esdb *db, struct esdb_text type) {
    struct es_nearest_name nearest = {.given = type};
    struct esdb_query typed = query_of_all(), all = query_of_all();

    typed.types = &type;
    typed.type_count = 1;
    if (!has_wildcard(type) && selects_nothing(db, &typed) && find_nearest(db, &all, type_of, &nearest))
        cmd_message("no event has the type %s; did you mean %s?", ES_SHELL_TEXT(type), ES_SHELL_WORD(nearest.name));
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
    cmd_message("did you mean %s?", ES_SHELL_WORD(suggested));
}

void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q) {
    if (!isatty(STDERR_FILENO) || q->flags & ESDB_INVERT)
        return;

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);

    for (size_t i = 0; i < q->stream_count && !(q->flags & (ESDB_LITERAL | ESDB_REGEX)); i++)
        suggest_category(db, q->streams[i]);
    for (const struct cmd_given *g = cmd_first("type"); g && !(q->flags & ESDB_UPCAST); g = cmd_next(g))
        suggest_type(db, fmt_text(g->value));
    es_audience_swap(user);
}
