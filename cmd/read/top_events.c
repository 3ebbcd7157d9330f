/* top_events.c: see top_events.h. */
#include "cmd/read/top_events.h"

#include <inttypes.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/native/path.h"

struct candidate {
    struct es_buffer copy;  /* of the event */
    struct es_value number; /* points into the copy */
    uint64_t ordinal, logged_us;
};

static struct es_path path;
static struct candidate *heap; /* once it is full, no candidate ranks above its children, so the lowest is first */
static size_t count, room, wanted;
static uint64_t events_read;
static struct es_event_count not_numbers;

void cmd_top_events_begin(void) {
    struct esdb_error err = {0};

    wanted = (size_t)cmd_number_in("top", 1, UINT32_MAX, 0);
    if (es_path_parse_option(fmt_text(cmd_text("top-by")), &path, &err) != 0)
        cmd_usage_error("--top-by needs --count-by, or the path of a number: %s", err.text);
}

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

int cmd_top_events_add(const struct esdb_event *e, struct esdb_error *err) {
    struct candidate c = {.ordinal = events_read++, .logged_us = es_logged_us(e)};
    struct esdb_event kept;

    if (!es_path_find(&path, e, &c.number) || c.number.kind == ES_NULL)
        return 0;
    if (c.number.kind != ES_NUMBER) {
        es_event_count_add(&not_numbers, (struct es_event_count){1, e->position});
        return 0;
    }
    if (count == wanted && lowest_first(&c, &heap[0]) < 0)
        return 0;
    es_event_save(e, &c.copy);
    if (c.copy.failed) {
        es_buffer_release(&c.copy);
        return es_fail(err, -ENOMEM, "--top");
    }
    restore(&c, &kept);
    es_path_find(&path, &kept, &c.number);
    insert(c);
    return 0;
}

void cmd_top_events_print(void) {
    if (not_numbers.count > 0)
        es_warn(ES_WARN_NO_VALUES,
                "--top-by: left out %" PRIu64 " event%s in which %s is not a number (first at position %" PRIu64 ")",
                not_numbers.count, not_numbers.count == 1 ? "" : "s", cmd_text("top-by"), not_numbers.first_position);
    else if (count == 0 && events_read > 0)
        es_warn(ES_WARN_NO_VALUES, "--top-by: no event has a value at %s", cmd_text("top-by"));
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
}
