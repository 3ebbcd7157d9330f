/* cloudevent_input.h: converts CloudEvents 1.0 in JSON (structured mode) to events. The mapping is in
 * esdb-append(1). */
#ifndef ES_IMPORT_CLOUDEVENT_INPUT_H
#define ES_IMPORT_CLOUDEVENT_INPUT_H

#include "libcore/import/converted.h"

/* Returns the attribute that a key comes from. */
const char *es_cloudevent_name_of(enum fmt_envelope_key key);

/* Size of the room that es_cloudevent_take() needs. */
#define ES_CLOUDEVENT_ROOM(len) (3 * (len) + 320)

/* Converts an object with a specversion, which is valid JSON without white space. The values of out->key point into it or into
 * `room`. If the options name a stream, the subject of a foreign event goes to the metadata; `ignore_unknown` skips attributes
 * that CloudEvents does not allow; only `preserve` keeps the time. False: see out->wrong. */
bool es_cloudevent_take(struct esdb_text object, const struct esdb_import_options *o, char *room,
                        struct es_converted *out);

#endif
