/* buffer.h: a growable array of bytes.
 *
 * A function that finds no memory leaves the contents unchanged and returns -ENOMEM. The buffer also remembers the
 * failure, so whoever composes something from many pieces checks only once, before using the result:
 *
 *   es_buffer_add_string(b, "id: ");
 *   es_buffer_add_text(b, id);
 *   return es_buffer_check(b); */
#ifndef ES_BASE_BUFFER_H
#define ES_BASE_BUFFER_H

#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#include "libcore/esdb/text.h"

/* All zero: empty. */
struct es_buffer {
    union { /* owned */
        unsigned char *at;
        char *chars;
    };
    size_t len;
    size_t room;
    bool failed; /* something is missing from the contents */
};

int es_buffer_grow(struct es_buffer *b, size_t more); /* es_buffer_reserve, when there is not enough room */

/* Makes room for `more` bytes after len. */
static inline int es_buffer_reserve(struct es_buffer *b, size_t more) {
    return b->room - b->len >= more ? 0 : es_buffer_grow(b, more);
}

static inline int es_buffer_add(struct es_buffer *b, const void *bytes, size_t len) {
    int rc = es_buffer_reserve(b, len);
    if (rc == 0 && len) {
        memcpy(b->at + b->len, bytes, len);
        b->len += len;
    }
    return rc;
}

static inline int es_buffer_add_text(struct es_buffer *b, struct esdb_text text) {
    return es_buffer_add(b, text.at, text.len);
}

/* These add no NUL. */
int es_buffer_add_string(struct es_buffer *b, const char *string);
__attribute__((format(printf, 2, 3))) int es_buffer_printf(struct es_buffer *b, const char *format, ...);
__attribute__((format(printf, 2, 0))) int es_buffer_vprintf(struct es_buffer *b, const char *format, va_list args);

/* These fill an empty buffer with all of a file or a pipe, and leave room for a NUL. They return 0 or -errno;
 * -EFBIG as soon as it has more than max bytes. */
int es_read_all(int fd, size_t max, struct es_buffer *out);
int es_read_input(const char *path, size_t max, struct es_buffer *out); /* "-" is standard input */

/* Returns -ENOMEM if anything could not be added since the buffer was cleared, otherwise 0. */
static inline int es_buffer_check(const struct es_buffer *b) {
    return b->failed ? -ENOMEM : 0;
}

/* Returns the contents, which are valid until the buffer changes. */
static inline struct esdb_text es_buffer_text(const struct es_buffer *b) {
    return (struct esdb_text){b->chars, b->len};
}

/* Returns the contents as a C string, which the caller frees, and leaves the buffer empty. NULL: no memory. */
char *es_buffer_take(struct es_buffer *b);

/* Empties the buffer and keeps its memory. */
static inline void es_buffer_clear(struct es_buffer *b) {
    b->len = 0;
    b->failed = false;
}

void es_buffer_release(struct es_buffer *b); /* empty afterwards, reusable */

#endif
