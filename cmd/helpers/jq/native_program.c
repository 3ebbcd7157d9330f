/* native_program.c: see native_program.h. The evaluator works on events, but an input can be any JSON text. So it becomes the
 * data of an event, and the program is applied to that. */
#include "cmd/helpers/jq/native_program.h"

#include <jv.h>
#include <stdlib.h>

#include "cmd/helpers/jq/oniguruma.h"
#include "libcore/filter/native/number.h"

#define ROOM (1u << 20) /* for the values and outputs of one input; what needs more is left to libjq */

struct native_program {
    struct oniguruma oniguruma;
    struct es_predicate *predicate;
    enum es_numbers numbers;
    char *room;
};

static enum es_numbers installed_numbers(void) {
    jv printed = jv_dump_string(jv_parse(ES_NUMBERS_SAMPLE), 0);
    enum es_numbers numbers = es_numbers_of_sample(fmt_text(jv_string_value(printed)));

    jv_free(printed);
    return numbers;
}

struct native_program *native_program_open(struct esdb_text program, bool follows_searches) {
    struct native_program *p = calloc(1, sizeof *p);
    struct es_buffer on_data = {0};

    if (!p)
        return NULL;
    oniguruma_init(&p->oniguruma);
    es_buffer_add_string(&on_data, ".data | ");
    es_buffer_add_text(&on_data, program);
    if (!on_data.failed &&
        es_predicate_compile_with(es_buffer_text(&on_data), &p->oniguruma.engine, &p->predicate) == 0 &&
        (p->oniguruma.patterns || follows_searches))
        p->room = malloc(ROOM);
    es_buffer_release(&on_data);
    if (!p->room) {
        native_program_close(p);
        return NULL;
    }
    p->numbers = installed_numbers();
    return p;
}

void native_program_close(struct native_program *p) {
    if (!p)
        return;
    es_predicate_close(p->predicate);
    oniguruma_release(&p->oniguruma);
    free(p->room);
    free(p);
}

static struct esdb_text print(struct native_program *p, struct esdb_text json, struct es_mixed_types *noted) {
    return es_predicate_print(p->predicate, &(struct esdb_event){.data = json}, &p->numbers, p->room, ROOM, noted);
}

struct esdb_text native_program_print(struct native_program *p, struct esdb_text json) {
    return print(p, json, NULL);
}

/* Printing finds the members while it checks the input, which es_predicate_eval() would have to do afterwards. */
int native_program_select(struct native_program *p, struct esdb_text json, struct es_mixed_types *noted) {
    struct esdb_text lines = print(p, json, noted);

    if (!lines.at)
        return ES_PREDICATE_ASK;
    while (fmt_text_skip(&lines, "false\n") || fmt_text_skip(&lines, "null\n"))
        continue;
    if (lines.len == 0)
        es_mixed_types_forget_word(noted);
    return lines.len > 0 ? ES_PREDICATE_YES : ES_PREDICATE_NO;
}
