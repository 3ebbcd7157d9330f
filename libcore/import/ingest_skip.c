/* ingest_skip.c: decides how much of invalid JSON is skipped.
 *
 * A broken value is skipped to the end of the line with the error or, with --json, as far as its indentation shows, because there
 * each of its strings and numbers would pass for an event. Its quotes and brackets cannot show its end, as one of them may be the
 * fault. --json consumes nothing before that end has arrived, so that a resumed import never begins inside the value. */
#include <stdio.h>
#include <string.h>

#include "format/text/encoding.h"
#include "libcore/import/ingest_inside.h"

/* The layout of a broken value. */
struct layout {
    char closer;     /* the bracket that ends it; 0: it is not spread over lines */
    bool is_bare;    /* its first line is only a bracket, so even lines without indentation belong to it */
    uint64_t column; /* bytes before it on its line */
    uint64_t margin; /* lines that are indented further are inside it */
};

/* Returns NULL if the line has not ended. */
static const char *next_line(const struct es_input *in, const char *at) {
    const char *newline = memchr(at, '\n', (size_t)(in->at + in->end - at));

    return newline ? newline + 1 : NULL;
}

/* Returns the last byte of a value before `end` that is not white space. */
static const char *last_byte(const char *value, const char *end) {
    const char *last = end - 1;

    while (last > value && fmt_space(last, 1) == 1)
        last--;
    return last;
}

static size_t indentation_of(const struct es_input *in, const char *line) {
    const char *first = line;

    while (first < in->at + in->end && (*first == ' ' || *first == '\t'))
        first++;
    return (size_t)(first - line);
}

/* Returns whether a line looks like the beginning of another event, after one that had `column` bytes before it on its line.
 * An object that is indented further belongs to that event. Only the first byte after the indentation is examined, since
 * no more may have arrived. */
static bool begins_event(const struct es_ingest *g, const char *line, uint64_t column) {
    size_t indentation = indentation_of(&g->in, line);
    const char *first = line + indentation;

    if (first == g->in.at + g->in.end || indentation > column)
        return false;
    if (*first == ',')
        return g->array != ES_ARRAY_NONE && indentation < column;
    return *first == '{' || *first == ES_RECORD_SEPARATOR || *first == FMT_BOM[0];
}

/* The scanner takes the lines after a truncated event for its continuation, and so fails in an event that may be whole.
 * The error is then moved back to the end of the truncated one, and true is returned. */
static bool find_truncation(struct es_ingest *g, size_t begin, struct es_text_place start) {
    const struct es_input *in = &g->in;
    bool spans_lines = false, is_truncated = false;

    for (size_t i = begin; i < g->bad.at; i++) {
        if (in->at[i] != '\n')
            continue;
        is_truncated = begins_event(g, in->at + i + 1, start.byte - 1);
        if (is_truncated) {
            es_ingest_bad_syntax(g, in->at + i, "invalid JSON: the event is incomplete");
            break;
        }
        spans_lines = true;
    }
    if (spans_lines) {
        size_t len = strlen(g->bad.text);

        snprintf(g->bad.text + len, sizeof g->bad.text - len, "; the event begins on line %llu",
                 (unsigned long long)start.line);
    }
    return is_truncated;
}

/* Returns whether a line opens more brackets than it closes. One that ends within a string, without a comma, was rather cut off. */
static bool leaves_bracket_open(const char *first, const char *last) {
    bool is_in_string = false;
    ptrdiff_t depth = 0;

    for (const char *at = first; at <= last; at++) {
        if (is_in_string && *at == '\\' && at < last)
            at++;
        else if (*at == '"')
            is_in_string = !is_in_string;
        else if (!is_in_string)
            depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
    }
    return depth > 0 && (!is_in_string || *last == ',');
}

/* Returns the bracket that a line leaves to be closed; 0: none. */
static char awaited_closer(const char *first, const char *last) {
    bool opens = *last == '{' || *last == '[';
    bool goes_on = *last == ',' && last > first && last[-1] != '}' && last[-1] != ']';

    if (opens)
        return *first == '{' || *last == '{' ? '}' : ']';
    goes_on |= (*first == '{' || *last == ',') && leaves_bracket_open(first, last);
    if (goes_on && *first == '{')
        return '}';
    return goes_on && *first == '[' ? ']' : '\0';
}

static struct layout layout_of(const struct es_ingest *g, const char *value, uint64_t column) {
    const char *second_line = next_line(&g->in, value);
    struct layout l = {.column = column, .margin = column};

    if (!second_line)
        return l;
    const char *last = last_byte(value, second_line);
    size_t inner = indentation_of(&g->in, second_line);

    l.closer = awaited_closer(value, last);
    l.is_bare = last == value;
    if (l.is_bare && inner > 0 && inner <= column) /* as after "}, {" */
        l.margin = inner - 1;
    return l;
}

/* Returns where the input goes on after a value that is spread over lines. NULL: that has not arrived. */
static const char *end_of_spread(const struct es_ingest *g, const char *value, const struct layout *l) {
    const struct es_input *in = &g->in;
    const char *error = in->at + g->bad.at;
    const char *previous = value;
    bool has_array = false, has_unindented_member = false;

    for (const char *line = next_line(in, value); line; line = next_line(in, line)) {
        size_t indentation = indentation_of(in, line);
        const char *first = line + indentation;

        if (first == in->at + in->end)
            return NULL;
        has_array |= memchr(previous, '[', (size_t)(line - previous)) != NULL;
        has_unindented_member |= *previous == '"' && memmem(previous, (size_t)(line - previous), "\":", 2);
        previous = line;
        if (first >= error && *first == '{' && !has_array && *last_byte(value, line) != ':')
            return line; /* it is neither an element nor a member, however far it is indented */
        if (first < error || indentation > l->margin || fmt_space(first, 1) == 1)
            continue;
        if (*first == l->closer)
            return first + 1;
        bool ends_array = *first == ']' && indentation < l->column;
        bool is_continued = l->is_bare || (has_unindented_member && memchr(",:[{", *last_byte(value, line), 4));

        if (ends_array || begins_event(g, line, l->column) || (!is_continued && line > error))
            return line;
    }
    return NULL;
}

enum es_ingest_result es_ingest_limit_skipping(struct es_ingest *g) {
    struct es_input *in = &g->in;
    size_t begin = in->begin + fmt_space(in->at + in->begin, in->end - in->begin);
    struct es_text_place start = es_input_place(in, begin);

    if (find_truncation(g, begin, start) || g->bad.final || g->o->form != ESDB_IMPORT_VALUES)
        return ES_INGEST_BAD;
    struct layout l = layout_of(g, in->at + begin, start.byte - 1);
    const char *end = l.closer ? end_of_spread(g, in->at + begin, &l) : next_line(in, in->at + g->bad.at);

    if (end || in->eof) {
        g->bad.end = end ? (size_t)(end - in->at) : in->end;
        return ES_INGEST_BAD;
    }
    if (in->end - begin > EVENT_TEXT_MAX) {
        g->bad.final = l.closer != '\0'; /* any of its parts would pass for an event */
        return ES_INGEST_BAD;
    }
    in->begin = begin;
    g->scanned = in->end - begin;
    g->needs_brace = false;
    return ES_INGEST_MORE;
}

void es_ingest_skip(struct es_ingest *g) {
    if (!g->bad.syntax)
        return;
    g->discarding = g->bad.end == 0;
    g->in.begin = g->discarding ? g->bad.at : g->bad.end;
    g->scanned = 0;
    if (g->array != ES_ARRAY_NONE)
        g->array = ES_ARRAY_SKIPPED;
}
