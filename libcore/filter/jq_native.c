/* jq_native.c: see jq_native.h. */
#include "libcore/filter/jq_native.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "libcore/filter/libjq/jq_numbers.h"
#include "libcore/filter/libjq/jq_queue.h"
#include "libcore/filter/native/node.h"
#include "libcore/filter/native/number.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/filter/syntax/named_field.h"

#define ROOM_PER_BYTE 16     /* of an event: enough for outputs that are four times as large */
#define ROOM_MAX (64u << 20) /* larger outputs are left to libjq, which has its own limit */

/* ---- long integers ---- */

static bool program_has_long_integer(struct esdb_text program) {
    for (struct es_jq_words w = {.rest = program}; es_jq_words_next(&w);)
        if (w.word.kind == ES_JQ_WORD_NUMBER && es_number_is_long_integer(w.word.text))
            return true;
    return false;
}

static bool json_has_long_integer(struct esdb_text json) {
    for (struct esdb_text n; es_json_next_number(&json, &n);)
        if (es_number_is_long_integer(n))
            return true;
    return false;
}

static bool event_has_long_integer(const struct esdb_event *e) {
    return (!e->binary && json_has_long_integer(e->data)) || json_has_long_integer(e->metadata);
}

/* ---- the program ---- */

void es_jq_native_init(struct es_jq_native *n, struct esdb_text program, enum es_long_integers integers) {
    const bool defers = integers == ES_DEFERS_LONG_INTEGERS;
    *n = (struct es_jq_native){.integers = integers};
    /* Only in libjq is logged_us part of the whole event. */
    if (es_names_field(program, "logged_us") || (defers && program_has_long_integer(program)))
        return;
    if (es_predicate_compile(program, &n->program, NULL) == 0 && defers)
        es_predicate_defer_parsed_integers(n->program);
}

void es_jq_native_release(struct es_jq_native *n) {
    es_predicate_close(n->program);
    n->program = NULL;
    es_buffer_release(&n->room);
}

bool es_jq_is_native_and_single(struct esdb_text program) {
    struct es_predicate *p = NULL;
    const bool is_single = es_predicate_compile(program, &p, NULL) == 0 && !p->root->many;
    es_predicate_close(p);
    return is_single;
}

/* ---- events ---- */

struct esdb_text es_jq_print_natively(const struct es_predicate *p, const struct esdb_event *e, char *room, size_t size,
                                      struct es_mixed_types *noted) {
    static _Atomic enum es_numbers known; /* for all programs, or a server would start a helper for each */
    enum es_numbers numbers = atomic_load_explicit(&known, memory_order_relaxed);
    struct esdb_text lines = es_predicate_print(p, e, &numbers, room, size, noted);
    if (numbers != ES_NUMBERS_WANTED)
        return lines;
    numbers = es_jq_ask_about_numbers();
    known = numbers;
    return es_predicate_print(p, e, &numbers, room, size, noted);
}

struct esdb_text es_jq_native_lines(struct es_jq_native *n, const struct esdb_event *e) {
    const size_t size = MIN(ES_JQ_ROOM + ROOM_PER_BYTE * (e->data.len + e->metadata.len), ROOM_MAX);
    if (!n->program || es_buffer_reserve(&n->room, size) < 0)
        return fmt_text(NULL);
    if (n->integers == ES_DEFERS_LONG_INTEGERS && event_has_long_integer(e))
        return fmt_text(NULL);
    return es_jq_print_natively(n->program, e, n->room.chars, size, NULL);
}

struct esdb_text es_jq_native_value(struct es_jq_native *n, const struct esdb_event *e) {
    const struct esdb_text lines = es_jq_native_lines(n, e);
    if (lines.len == 0 || memchr(lines.at, '\n', lines.len - 1))
        return fmt_text(NULL);
    return (struct esdb_text){lines.at, lines.len - 1};
}
