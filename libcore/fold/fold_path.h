/* fold_path.h: what folds and tallies share about missing values. */
#ifndef ES_FOLD_PATH_H
#define ES_FOLD_PATH_H

#include "libcore/filter/native/json_value.h"

/* Returns whether the value is "-", which a line of a log has in place of a missing number. */
bool es_is_lone_dash(const struct es_value *v);

/* Returns whether an expression has a condition or a regular expression of its own. Such a one, like the bytes of failed requests,
 * has no value on a quiet day. */
bool es_selects_events(struct esdb_text expression);

/* Warns that events were counted, but the path or expression of an option such as "sum" gave no value for any. */
void es_warn_of_no_values(const char *option, struct esdb_text program);

#endif
