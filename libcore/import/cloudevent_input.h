/* cloudevent_input.h: converts CloudEvents 1.0 in JSON (structured mode) to events. The mapping is in
 * esdb-append(1). */
#ifndef ES_IMPORT_CLOUDEVENT_INPUT_H
#define ES_IMPORT_CLOUDEVENT_INPUT_H

#include "format/event.h"
#include "format/text/json.h"

struct es_cloudevent {
    struct fmt_json_value key[FMT_ENVELOPE_KEYS]; /* the keys of an esdb event */
    uint64_t epoch_us;                            /* 0: no time */
    bool no_memory;                               /* out of memory: the event may be valid */
    char wrong[160];                              /* what is wrong, the attribute's name first */
};

/* Returns whether this object, valid JSON without white space, is marked as a CloudEvent. */
bool es_cloudevent_is(struct esdb_text object);

/* Size of the room that es_cloudevent_take() needs. */
#define ES_CLOUDEVENT_ROOM(len) (3 * (len) + 320)

/* Converts such an object. The values of out->key point into it or into `room`. `has_stream`: the subject of a foreign
 * event is not its stream, but goes to the metadata. `ignore_unknown`: skips attributes that CloudEvents does not
 * allow. False: see out->wrong. */
bool es_cloudevent_take(struct esdb_text object, bool has_stream, bool ignore_unknown, char *room,
                        struct es_cloudevent *out);

#endif
