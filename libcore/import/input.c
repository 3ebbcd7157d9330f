/* input.c: see input.h. */
#include "libcore/import/input.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/encoding.h"
#include "libcore/os/memory_budget.h"

#define INPUT_SIZE (512u << 10)
#define INPUT_LEAST (256u << 10) /* a read into less room is not worth a call */
#define INPUT_FIRST (64u << 10)  /* capacity of a pipe; for a single event, a larger buffer only costs time */

void es_input_release(struct es_input *in) {
    free(in->at);
    *in = (struct es_input){0};
}

/* Counts the newlines before at[index]. */
static void count_lines(struct es_input *in, size_t index) {
    const char *p = in->at + (in->counted - in->base), *end = in->at + index;

    if (in->has_sum && p < end)
        XXH64_update(&in->sum, p, (size_t)(end - p));
    while (p < end) {
        const char *newline = memchr(p, '\n', (size_t)(end - p));

        if (!newline)
            break;
        in->newlines++;
        p = newline + 1;
        in->line_start = in->base + (uint64_t)(p - in->at);
    }
    in->counted = in->base + index;
}

uint64_t es_input_advance(struct es_input *in, size_t index) {
    count_lines(in, index);
    return in->newlines + 1;
}

struct es_place es_input_place(const struct es_input *in, size_t index) {
    struct es_input ahead = *in; /* a copy, because the next place may be before this one */

    ahead.has_sum = false;
    count_lines(&ahead, index);
    return (struct es_place){ahead.newlines + 1, in->base + index - ahead.line_start + 1};
}

uint64_t es_input_lines(struct es_input *in) {
    const char *p, *end = in->at + in->end;

    count_lines(in, in->begin);
    if (in->line_start == in->base + in->begin)
        return in->newlines;
    for (p = in->at + in->begin; p < end && *p != '\n'; p++)
        if (*p != ' ' && *p != '\t' && *p != '\r')
            return in->newlines;
    return in->newlines + 1;
}

void es_input_start_sum(struct es_input *in) {
    in->has_sum = true;
    XXH64_reset(&in->sum, 0);
}

uint64_t es_input_sum(struct es_input *in) {
    count_lines(in, in->begin);
    return XXH64_digest(&in->sum);
}

bool es_input_drop_partial_line(struct es_input *in) {
    size_t end = in->end;

    while (in->end > in->begin && in->at[in->end - 1] != '\n')
        in->end--;
    return in->end < end;
}

char *es_input_room(struct es_input *in, size_t *len) {
    size_t wanted = in->size == 0 ? INPUT_FIRST : in->size;

    if (in->begin > 0 && (in->begin == in->end || in->size - in->end < INPUT_LEAST)) {
        count_lines(in, in->begin);
        memmove(in->at, in->at + in->begin, in->end - in->begin);
        in->base += in->begin;
        in->end -= in->begin;
        in->begin = 0;
    }
    if (in->size < INPUT_SIZE ? in->base + in->end >= INPUT_FIRST / 2 : in->size - in->end < INPUT_LEAST)
        wanted = in->size < INPUT_SIZE ? INPUT_SIZE : 2 * in->size;
    if (wanted > in->size) {
        char *at = es_realloc(in->at, wanted);

        if (!at)
            return NULL;
        in->at = at;
        in->size = wanted;
    }
    *len = in->size - in->end;
    return in->at + in->end;
}

int es_input_add(struct es_input *in, const char *bytes, size_t len) {
    size_t room;

    if (!in->at && !es_input_room(in, &room))
        return -ENOMEM;
    in->eof = len == 0;
    while (len > 0) {
        size_t part;
        char *at = in->at + in->end;

        if (bytes != at && !(at = es_input_room(in, &room)))
            return -ENOMEM;
        part = bytes == at || len < room ? len : room;
        if (bytes != at)
            memcpy(at, bytes, part);
        in->end += part;
        bytes += part;
        len -= part;
    }
    return 0;
}

bool es_input_skip_boms(struct es_input *in) {
    size_t begin = in->begin + fmt_space(in->at + in->begin, in->end - in->begin), i = begin;

    while (fmt_bom(in->at + i, in->end - i) > 0) {
        i += FMT_BOM_LEN;
        i += fmt_space(in->at + i, in->end - i);
    }
    if (i > begin)
        in->begin = i;
    return i > begin;
}
