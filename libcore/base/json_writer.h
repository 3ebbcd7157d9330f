/* json_writer.h: writes JSON, without white space, at the end of a buffer.
 *
 *   es_put_object(b, NULL);                       {
 *   es_put_text(b, "stream_id", e->stream_id);      "stream_id":"order-1",
 *   es_put_array(b, "positions");                   "positions":[
 *   es_put_number(b, NULL, 7);                        7
 *   es_put_array_end(b);                            ]
 *   es_put_end(b);                                }
 *   return es_buffer_check(b);
 *
 * `key` names the member, and is escaped. It is NULL for an element of an array, and for the outermost value. The writer
 * has no state: it adds a comma if the buffer ends with a value, so members can be added to text from elsewhere. */
#ifndef ES_BASE_JSON_WRITER_H
#define ES_BASE_JSON_WRITER_H

#include <stdint.h>

#include "libcore/base/buffer.h"

void es_put_object(struct es_buffer *b, const char *key);
void es_put_end(struct es_buffer *b);
void es_put_array(struct es_buffer *b, const char *key);
void es_put_array_end(struct es_buffer *b);

/* Strings. Bytes that are not UTF-8 become U+FFFD. An absent text is "", a NULL string is null. */
void es_put_text(struct es_buffer *b, const char *key, struct esdb_text text);
void es_put_string(struct es_buffer *b, const char *key, const char *string);
__attribute__((format(printf, 3, 4))) void es_put_formatted(struct es_buffer *b, const char *key, const char *format,
                                                            ...);
void es_put_hex(struct es_buffer *b, const char *key, const void *bytes, size_t len);
void es_put_uuid(struct es_buffer *b, const char *key, const unsigned char id[16]);

void es_put_number(struct es_buffer *b, const char *key, uint64_t n);
void es_put_signed(struct es_buffer *b, const char *key, int64_t n);
void es_put_fraction(struct es_buffer *b, const char *key, double x, int decimals);
void es_put_bool(struct es_buffer *b, const char *key, bool value);
void es_put_null(struct es_buffer *b, const char *key);
void es_put_number_or_null(struct es_buffer *b, const char *key, bool is_known, uint64_t n);

/* A value that is JSON already. An absent one is null. */
void es_put_json(struct es_buffer *b, const char *key, struct esdb_text json);

/* Begins a member whose name is data. Its value follows, with a NULL key. */
void es_put_key(struct es_buffer *b, struct esdb_text key);

#endif
