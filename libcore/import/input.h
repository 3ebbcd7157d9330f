/* input.h: buffers the bytes of an import, and finds the line and byte of a place in the input. Text in another encoding is
 * converted on arrival, so offsets and checksums are those of UTF-8. So are the lines of a table that end in CR. */
#ifndef ES_IMPORT_INPUT_H
#define ES_IMPORT_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "format/checksum.h"
#include "format/text/line_ends.h"
#include "libcore/base/to_utf8.h"
#include "libcore/import/line_hash.h"

#define ES_RECORD_SEPARATOR '\x1e' /* RFC 7464 */

/* Zero-initialized. Bytes begin .. end of `at` were received and not consumed yet. */
struct es_input {
    bool eof;
    char *at; /* owned */
    size_t begin, end, size;
    uint64_t base;       /* offset in the input of at[0] */
    uint64_t counted;    /* newlines were counted up to this offset ... */
    uint64_t newlines;   /* ... this many ... */
    uint64_t line_start; /* ... and this is right after the last one */
    bool has_sum;
    XXH64_state_t sum; /* of the counted bytes */
    bool has_hash;
    struct es_line_hash hash; /* of the counted bytes */
    struct es_converter converter;
    struct fmt_line_ends line_ends; /* they are kept if anything is consumed while they are unknown */
};

/* A place in the input; both count from 1. */
struct es_text_place {
    uint64_t line, byte;
};

/* What an input has counted, from which another input of the same text can continue. */
struct es_input_mark {
    uint64_t bytes, newlines, line_start;
    struct es_line_hash hash;
};
struct es_input_mark es_input_mark(const struct es_input *in);

/* Discards the bytes that were received. The next ones are those after the mark. Only if nothing is converted. */
void es_input_jump(struct es_input *in, const struct es_input_mark *to);

void es_input_release(struct es_input *in);

/* Returns the room for the next bytes: *len of them, at least 1. Bytes that were not consumed may move. NULL: out of
 * memory. */
char *es_input_room(struct es_input *in, size_t *len);

/* Adds the next bytes, which may already be in that room; none: the input ends. */
int es_input_add(struct es_input *in, const char *bytes, size_t len, struct esdb_error *err);

/* Returns the first character from `from` to before `to` that stands for bytes which are invalid in the encoding, or NULL. */
const char *es_input_find_rejected(const struct es_input *in, const char *from, const char *to);

/* Consumes the marks that come before JSON, with the white space around them: UTF-8 byte order marks, at the start and where
 * files were concatenated, and the record separators of RFC 7464. Returns false, and consumes nothing, if there is none. */
bool es_input_skip_marks(struct es_input *in);

/* Returns the line of at[index], in constant time per byte of input. No earlier place can be asked for afterwards. */
uint64_t es_input_advance(struct es_input *in, size_t index);

/* Returns the place of at[index]. `index` may be before `begin` only if nothing was added since. */
struct es_text_place es_input_place(const struct es_input *in, size_t index);

/* Returns how many lines were consumed completely: "tail -n +N+1" prints the rest of the input. A line with more than
 * white space after `begin` does not count. */
uint64_t es_input_lines(struct es_input *in);

/* Starts a checksum of the input. Call before the first bytes are added. */
void es_input_start_sum(struct es_input *in);

/* Returns the checksum of the input before `begin`. */
uint64_t es_input_sum(struct es_input *in);

/* Returns whether the bytes at hand have a valid character of several bytes, which text in Windows-1252 hardly ever has. */
bool es_input_has_utf8_character(const struct es_input *in);

/* Discards an unconsumed last line that lacks its line feed. Returns whether there was one. */
bool es_input_drop_partial_line(struct es_input *in);

#endif
