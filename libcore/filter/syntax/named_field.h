/* named_field.h: whether a jq program asks for a field of the event by its name. */
#ifndef ES_FILTER_SYNTAX_NAMED_FIELD_H
#define ES_FILTER_SYNTAX_NAMED_FIELD_H

#include "libcore/esdb.h"

/* Returns whether a path or jq program has this name, other than for a member of something else, as in .data.name or
 * .data | .name. Where it cannot tell what the name is applied to, the answer is yes. */
bool es_names_field(struct esdb_text program, const char *name);

#endif
