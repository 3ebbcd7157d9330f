/* input.c: see input.h. */
#include "libcore/import/input.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/encoding.h"
#include "format/text/utf8.h"
#include "libcore/os/memory_budget.h"

#define INPUT_SIZE (512u << 10)
#define INPUT_LEAST (256u << 10) /* a read into less room is not worth a call */
#define INPUT_FIRST (64u << 10)  /* capacity of a pipe; for a single event, a larger buffer only costs time */

void es_input_release(struct es_input *in) {
    free(in->at);
    es_converter_release(&in->converter);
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
        if (in->has_hash)
            es_line_hash_end_line(&in->hash, p, (size_t)(newline - p));
        in->newlines++;
        p = newline + 1;
        in->line_start = in->base + (uint64_t)(p - in->at);
    }
    if (in->has_hash && p < end)
        es_line_hash_add(&in->hash, p, (size_t)(end - p));
    in->counted = in->base + index;
}

struct es_input_mark es_input_mark(const struct es_input *in) {
    return (struct es_input_mark){in->counted, in->newlines, in->line_start, in->hash};
}

void es_input_jump(struct es_input *in, const struct es_input_mark *to) {
    in->begin = in->end = 0;
    in->base = in->counted = to->bytes;
    in->newlines = to->newlines;
    in->line_start = to->line_start;
    in->hash = to->hash;
}

uint64_t es_input_advance(struct es_input *in, size_t index) {
    count_lines(in, index);
    return in->newlines + 1;
}

struct es_text_place es_input_place(const struct es_input *in, size_t index) {
    struct es_input ahead = *in; /* a copy, because the next place may be before this one */

    ahead.has_sum = ahead.has_hash = false;
    count_lines(&ahead, index);
    return (struct es_text_place){ahead.newlines + 1, in->base + index - ahead.line_start + 1};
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

bool es_input_has_utf8_character(const struct es_input *in) {
    const char *end = in->at + in->end;

    for (const char *at = in->at; at < end; at++)
        if ((unsigned char)*at >= 0x80 && fmt_utf8_sequence(at, end) > 1)
            return true;
    return false;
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

static int add_bytes(struct es_input *in, const char *bytes, size_t len) {
    size_t room;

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

/* Returns how many of the rejected places are before an offset. */
static size_t count_rejected_before(const struct es_input *in, uint64_t offset) {
    const uint64_t *places = (const void *)in->converter.rejected.at;
    size_t low = 0, high = in->converter.rejected.len / sizeof *places;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (places[middle] < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const char *es_input_find_rejected(const struct es_input *in, const char *from, const char *to) {
    const uint64_t *places = (const void *)in->converter.rejected.at;
    size_t first = count_rejected_before(in, in->base + (uint64_t)(from - in->at));

    return first < count_rejected_before(in, in->base + (uint64_t)(to - in->at)) ? in->at + (places[first] - in->base)
                                                                                 : NULL;
}

static void forget_passed_rejected(struct es_input *in) {
    struct es_buffer *places = &in->converter.rejected;
    size_t passed = count_rejected_before(in, in->base) * sizeof(uint64_t);

    places->len -= passed;
    if (passed > 0)
        memmove(places->at, places->at + passed, places->len);
}

static int add_as_utf8(struct es_input *in, struct esdb_text next, struct esdb_error *err) {
    struct es_buffer converted = {0};
    size_t room;
    int rc = 0;

    if (!in->at && !es_input_room(in, &room))
        return es_fail(err, -ENOMEM, "the input");
    in->eof = next.len == 0;
    if (!es_converter_passes(&in->converter, next)) {
        forget_passed_rejected(in);
        rc = es_convert(&in->converter, next, &converted, err);
        next = es_buffer_text(&converted);
    }
    if (rc == 0 && add_bytes(in, next.at, next.len) != 0)
        rc = es_fail(err, -ENOMEM, "the input");
    es_buffer_release(&converted);
    return rc;
}

int es_input_add(struct es_input *in, const char *bytes, size_t len, struct esdb_error *err) {
    uint64_t before = in->base + in->end;
    int rc = add_as_utf8(in, (struct esdb_text){bytes, len}, err);

    if (in->line_ends.kind == FMT_ENDS_ARE_UNKNOWN && in->base + in->begin > 0)
        in->line_ends.kind = FMT_ENDS_ARE_KEPT;
    if (rc == 0)
        fmt_line_ends_convert(&in->line_ends, in->at, in->end, (size_t)(in->base + in->end - before), in->eof);
    return rc;
}

static size_t mark_at(const struct es_input *in, size_t i) {
    return i < in->end && in->at[i] == ES_RECORD_SEPARATOR ? 1 : fmt_bom(in->at + i, in->end - i);
}

bool es_input_skip_marks(struct es_input *in) {
    size_t begin = in->begin + fmt_space(in->at + in->begin, in->end - in->begin), i = begin;

    while (mark_at(in, i) > 0) {
        i += mark_at(in, i);
        i += fmt_space(in->at + i, in->end - i);
    }
    if (i > begin)
        in->begin = i;
    return i > begin;
}
