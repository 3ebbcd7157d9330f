/* field_names.h: the short names of an event's fields, such as type for event_type.
 *
 * An option that takes a field accepts both names. Events, jq programs and placeholders have only the full name, and their
 * messages look it up here. */
#ifndef ES_BASE_FIELD_NAMES_H
#define ES_BASE_FIELD_NAMES_H

#include "format/text/compare.h"

/* Returns the field that a short name stands for, or NULL: type is event_type, stream is stream_id, id is event_id, and time is
 * epoch_us. The first three have the same value as their field, but time is printed as text. */
const char *es_field_for_short_name(struct esdb_text name);

#endif
