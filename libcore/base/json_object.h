/* json_object.h: an object or array that is built from options, such as the metadata of events. Its buffer contains nothing
 * else, and is complete JSON after each call; an empty one means that nothing was given. Check it with es_buffer_check(). */
#ifndef ES_BASE_JSON_OBJECT_H
#define ES_BASE_JSON_OBJECT_H

#include "libcore/base/json_writer.h"
#include "libcore/esdb.h"

/* Add a member whose value is JSON, or a string. False, and nothing is added: the object has the key already. */
bool es_object_add_json(struct es_buffer *object, struct esdb_text key, struct esdb_text json);
bool es_object_add_text(struct es_buffer *object, struct esdb_text key, struct esdb_text text);

void es_array_add_text(struct es_buffer *array, struct esdb_text text);

/* As the functions of json_writer.h, for bytes as a string in base 64, and for an array of strings. */
void es_put_base64(struct es_buffer *b, const char *key, struct esdb_text bytes);
void es_put_texts(struct es_buffer *b, const char *key, const struct esdb_text *texts, size_t count);

/* Gives metadata without a correlation_id that of the cause or, if there is none, the id of the cause. */
void es_object_add_correlation(struct es_buffer *metadata, const struct esdb_event *cause);

#endif
