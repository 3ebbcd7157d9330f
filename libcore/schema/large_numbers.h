/* large_numbers.h: jq 1.6 rounds every number to a double, even those that a program only passes through: large integers,
 * long decimals, extreme exponents. These functions note them before an event goes to jq, and put them back into the result. */
#ifndef ES_SCHEMA_LARGE_NUMBERS_H
#define ES_SCHEMA_LARGE_NUMBERS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_LARGE_NUMBERS_MERGED "jq rounds a number of the event so that it cannot be told from another"

/* If jq may round a number of the event's data and metadata, adds all of them to `list`, each followed by a comma.
 * 0 or -ENOMEM. */
int es_large_numbers_note(const struct esdb_event *e, struct es_buffer *list);

/* Replaces each number of *json that one of the list was rounded to; *json may then point into `room`. 0, -ENOMEM, or
 * ESDB_EINVALID: it could be either of two, or it is a small integer, which may as well be a count or a version. */
int es_large_numbers_restore(struct esdb_text list, struct esdb_text *json, struct es_buffer *room);

#endif
