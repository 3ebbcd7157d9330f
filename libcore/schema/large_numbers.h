/* large_numbers.h: jq 1.6 rounds integers from 2^53 on, even those that a program only passes through. These functions
 * note them before an event goes to jq, and put them back into the result. */
#ifndef ES_SCHEMA_LARGE_NUMBERS_H
#define ES_SCHEMA_LARGE_NUMBERS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_LARGE_NUMBERS_MERGED "jq rounds different integers of the event to the same number"

/* Finds the next number of a JSON text, and removes everything up to its end. */
bool es_json_next_number(struct esdb_text *json, struct esdb_text *out);

/* Adds such integers of the event's data and metadata to `list`, each followed by a comma. 0 or -ENOMEM. */
int es_large_numbers_note(const struct esdb_event *e, struct es_buffer *list);

/* Replaces each number of *json that one of the list was rounded to; *json may then point into `room`. 0, -ENOMEM, or
 * ESDB_EINVALID: it could be either of two. */
int es_large_numbers_restore(struct esdb_text list, struct esdb_text *json, struct es_buffer *room);

#endif
