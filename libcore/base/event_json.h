/* event_json.h: an event as a line of JSON, and the JSON inside an event. */
#ifndef ES_BASE_EVENT_JSON_H
#define ES_BASE_EVENT_JSON_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Adds the line, newline included, as esdb-read prints it. 0 or -ENOMEM (unchanged). */
int es_event_json(const struct esdb_event *e, struct es_buffer *out);

/* Checks a text, if there is one, and removes its white space; *json may then point into `room`, which must be empty.
 * ESDB_EINVALID: the message begins with `field`. -ENOMEM. */
int es_json_take(struct esdb_text *json, const char *field, struct es_buffer *room, struct esdb_error *err);

/* Holds texts of an event that had to be changed. Zero-initialized. */
struct es_event_room {
    struct es_buffer data, metadata;
};
void es_event_room_release(struct es_event_room *room);

/* Makes a stored event valid, since older versions took any text from programs: removes white space, marks data that
 * is not JSON as binary, and turns such metadata into a string (base64 unless it is UTF-8). *e may then point into
 * `room`, until that is used again. 0 or -ENOMEM. */
int es_event_mend(struct esdb_event *e, struct es_event_room *room);

#endif
