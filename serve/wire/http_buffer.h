/* http_buffer.h: a growing array of bytes. As with cmd_alloc(), running out of memory ends the process; what clients can
 * make the server hold is limited elsewhere. */
#ifndef SV_WIRE_HTTP_BUFFER_H
#define SV_WIRE_HTTP_BUFFER_H

#include "libcore/esdb.h"

/* All zero: empty. */
struct http_buffer {
    char *at; /* owned */
    size_t len, room;
};

void sv_release_buffer(struct http_buffer *b); /* empty afterwards */

/* Returns room for n more bytes; add what was written to b->len. */
char *sv_reserve(struct http_buffer *b, size_t n);

void sv_add(struct http_buffer *b, const char *bytes, size_t len);
void sv_text(struct http_buffer *b, const char *text);
void sv_printf(struct http_buffer *b, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Adds a JSON string with its quotes. Bytes that are not UTF-8 become U+FFFD. */
void sv_string(struct http_buffer *b, struct esdb_text text);

/* Adds an event as esdb-read prints it, without a newline. */
void sv_event(struct http_buffer *b, const struct esdb_event *e);

#endif
