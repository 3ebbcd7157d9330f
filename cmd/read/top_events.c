/* top_events.c: see top_events.h. */
#include "cmd/read/top_events.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cmd/options/program_arguments.h"
#include "cmd/read/expressions.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/jq_transform.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/native/path.h"
#include "libcore/fold/fold_path.h"
#include "libcore/fold/not_a_number.h"

#define WAITING_MAX 2048u            /* events; so many that waiting for libjq costs little */
#define WAITING_BYTES_MAX (4u << 20) /* bounds the memory if they are large */

struct candidate {
    struct es_buffer copy;  /* of the event, followed by the text of the number */
    struct es_value number; /* points into the copy, once the candidate is in the heap */
    uint64_t ordinal, position, logged_us;
};

static struct esdb_text given; /* the value of --top-by, without those of --arg */
static struct es_path path;
static struct candidate *heap; /* once it is full, no candidate ranks above its children, so the lowest is first */
static size_t count, room, wanted;
static uint64_t events_read;
static struct es_event_count not_numbers;
static bool has_number_in_text; /* such as "1200" or "95ms", which might have ranked first */
static char first_not_number[ES_NOT_A_NUMBER_ROOM];

/* Its program outputs one array for an event: the position, and then the values. */
static struct {
    struct es_buffer program;
    esdb_jq *jq;                           /* NULL: --top-by is a path */
    struct candidate waiting[WAITING_MAX]; /* for libjq */
    size_t waiting_count, waiting_bytes;
} expression;

/* ---- the option ---- */

/* The expression is first compiled alone, so that an error quotes only the user's text, and its brackets must match. */
static void open_expression(struct cmd_given *g) {
    const char *bound = cmd_bind_program(g, g->value);

    esdb_jq_close(cmd_expressions_open(fmt_text(bound), &given, 1));
    es_buffer_printf(&expression.program, "[.position,(\n%s\n)]", bound);
    expression.jq = cmd_expressions_open(cmd_buffer_text(&expression.program), &given, 1);
}

void cmd_top_events_begin(void) {
    struct esdb_error err = {0};

    wanted = (size_t)cmd_number_in("top", 1, UINT32_MAX, 0);
    given = fmt_text(cmd_text("top-by"));

    const bool is_constant = es_digits_parse(given, &(uint64_t){0});

    if (es_is_expression(given) && !is_constant)
        open_expression(cmd_first("top-by"));
    else if (es_path_parse_option(given, &path, &err) != 0)
        cmd_usage_error("--top-by needs --count-by, or the path of a number: %s", err.text);
}

void cmd_top_events_end(void) {
    esdb_jq_close(expression.jq);
    es_buffer_release(&expression.program);
}

/* ---- the largest events so far ---- */

static int lowest_first(const void *first, const void *second) {
    const struct candidate *a = first, *b = second;
    enum es_order order = es_value_exact_order(&a->number, &b->number);

    if (order == ES_EQUAL)
        return (a->ordinal < b->ordinal) - (a->ordinal > b->ordinal);
    return order == ES_LESS ? -1 : 1;
}

static void sift_down(void) {
    const struct candidate moved = heap[0];
    size_t at = 0;

    for (size_t child = 1; child < count; child = 2 * at + 1) {
        if (child + 1 < count && lowest_first(&heap[child + 1], &heap[child]) < 0)
            child++;
        if (lowest_first(&moved, &heap[child]) < 0)
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = moved;
}

static void restore(const struct candidate *c, struct esdb_event *out) {
    es_event_restore(c->copy.chars, out);
    es_logged_us_note(out, c->logged_us);
}

static void insert(struct candidate c) {
    if (count == wanted) {
        es_buffer_release(&heap[0].copy);
        heap[0] = c;
        sift_down();
        return;
    }
    if (count == room) {
        room = 2 * room + 1;
        heap = cmd_grow(heap, room * sizeof *heap);
    }
    heap[count++] = c;
    if (count == wanted) /* a sorted array is a heap */
        qsort(heap, count, sizeof *heap, lowest_first);
}

static bool is_number_in_text(const struct es_value *v) {
    if (v->kind != ES_STRING || !v->text.at)
        return false;

    struct esdb_text text = v->stored ? fmt_json_body(v->text) : v->text;

    fmt_text_skip(&text, "-");
    return text.len > 0 && fmt_is_digit(*text.at);
}

static void note_not_number(const struct candidate *c) {
    has_number_in_text |= is_number_in_text(&c->number);
    if (not_numbers.count == 0 || c->position < not_numbers.first_position)
        es_explain_not_a_number(&c->number, expression.jq ? NULL : &path, first_not_number);
    es_event_count_add(&not_numbers, (struct es_event_count){1, c->position});
}

/* Keeps a copy of the event if the candidate's value is a number, and large enough. */
static int rank(struct candidate c, const struct esdb_event *e, struct esdb_error *err) {
    char digits[ES_NUMBER_ROOM];

    if (c.number.kind != ES_NUMBER && c.number.kind != ES_NULL)
        note_not_number(&c);
    if (c.number.kind != ES_NUMBER || (count == wanted && lowest_first(&c, &heap[0]) < 0))
        return 0;

    const struct esdb_text number = es_value_number_text(&c.number, digits);

    c.copy = (struct es_buffer){0};
    es_event_save(e, &c.copy);
    es_buffer_add_text(&c.copy, number);
    if (c.copy.failed) {
        es_buffer_release(&c.copy);
        return es_fail(err, -ENOMEM, "--top");
    }
    es_value_of_json((struct esdb_text){c.copy.chars + c.copy.len - number.len, number.len}, &c.number);
    insert(c);
    return 0;
}

/* ---- the values of an expression ---- */

/* Returns the largest of the remaining elements, or the first that is neither a number nor null. */
static struct es_value largest_element(struct fmt_json_walk *w) {
    struct es_value largest = {.kind = ES_NULL}, v;
    struct esdb_text json;

    while (fmt_json_element(w, &json)) {
        es_value_of_json(json, &v);
        if (v.kind == ES_NULL)
            continue;
        if (v.kind != ES_NUMBER)
            return v;
        if (largest.kind == ES_NULL || es_value_exact_order(&largest, &v) == ES_LESS)
            largest = v;
    }
    return largest;
}

/* Takes the next line of the program's output if it is the candidate's. An event on which jq has failed has none. */
static bool take_result(struct esdb_text *lines, struct candidate *c) {
    const char *end = lines->len > 0 ? memchr(lines->at, '\n', lines->len) : NULL;
    struct fmt_json_walk w;
    struct esdb_text json;
    uint64_t position;

    if (!end)
        return false;

    const struct esdb_text line = {lines->at, (size_t)(end - lines->at)};

    fmt_json_walk_init(&w, line);
    if (!fmt_json_element(&w, &json) || !es_digits_parse(json, &position) || position != c->position)
        return false;
    c->number = largest_element(&w);
    *lines = (struct esdb_text){end + 1, lines->len - line.len - 1};
    return true;
}

static int rank_waiting(struct esdb_error *err) {
    struct esdb_text lines;
    int rc = esdb_jq_take(expression.jq, true, &lines, err);

    for (struct candidate *c = expression.waiting; c < expression.waiting + expression.waiting_count; c++) {
        struct esdb_event e;

        es_event_restore(c->copy.chars, &e);
        if (rc == 0 && take_result(&lines, c))
            rc = rank(*c, &e, err);
        es_buffer_release(&c->copy);
    }
    expression.waiting_count = expression.waiting_bytes = 0;
    return rc;
}

static int ask_libjq(struct candidate c, const struct esdb_event *e, struct esdb_error *err) {
    es_event_save(e, &c.copy);

    int rc = c.copy.failed ? es_fail(err, -ENOMEM, "--top") : esdb_jq_put(expression.jq, e, err);

    if (rc != 0) {
        es_buffer_release(&c.copy);
        return rc;
    }
    expression.waiting[expression.waiting_count++] = c;
    expression.waiting_bytes += c.copy.len;
    return expression.waiting_count == WAITING_MAX || expression.waiting_bytes >= WAITING_BYTES_MAX ? rank_waiting(err)
                                                                                                    : 0;
}

/* An event may overtake those that wait, because its ordinal decides between equal numbers. */
static int rank_by_expression(struct candidate c, const struct esdb_event *e, struct esdb_error *err) {
    static char output[ES_JQ_ROOM];
    struct esdb_text lines = {0};

    if (es_jq_is_native(expression.jq))
        lines = es_jq_at_once(expression.jq, e, output, sizeof output);
    return lines.at && take_result(&lines, &c) ? rank(c, e, err) : ask_libjq(c, e, err);
}

int cmd_top_events_add(const struct esdb_event *e, struct esdb_error *err) {
    struct candidate c = {.ordinal = events_read++, .position = e->position, .logged_us = es_logged_us(e)};

    if (expression.jq)
        return rank_by_expression(c, e, err);
    return es_path_find(&path, e, &c.number) ? rank(c, e, err) : 0;
}

/* ---- the result ---- */

static void warn_of_values(bool has_failed) {
    const bool may_be_empty = has_failed || events_read == 0 || (expression.jq && es_selects_events(given));
    char text[ES_WARNING_ROOM];

    snprintf(text, sizeof text,
             "--top-by: left out %" PRIu64 " event%s in which %s is not a number (first at position %" PRIu64 "): %s",
             not_numbers.count, not_numbers.count == 1 ? "" : "s", given.at, not_numbers.first_position,
             first_not_number);
    if (has_number_in_text)
        es_failure(ES_WARN_NO_VALUES, "%s", text);
    else if (not_numbers.count > 0)
        es_warn(ES_WARN_NO_VALUES, "%s", text);
    else if (count == 0 && !may_be_empty)
        es_warn(ES_WARN_NO_VALUES, "--top-by: no event has a value at %s", given.at);
}

int cmd_top_events_print(void) {
    struct esdb_error err = {0};
    int rc = expression.jq ? rank_waiting(&err) : 0;

    if (rc != 0)
        return cmd_report(rc, &err);

    int status = expression.jq ? cmd_expressions_report(expression.jq, "--top-by: ", &given, 1) : 0;

    warn_of_values(status != 0);
    if (count > 0)
        qsort(heap, count, sizeof *heap, lowest_first);
    while (count > 0) {
        struct candidate *c = &heap[--count];
        struct esdb_event e;

        restore(c, &e);
        cmd_print_event(cmd_stdout(), &e);
        es_buffer_release(&c->copy);
    }
    free(heap);
    heap = NULL;
    return status;
}
