/* not_a_number.h: shows a value that should have been a number, and says how to make one of it.
 *
 * Only one value is known, so a recipe removes only that value's currency and separators, and fails on any other currency. */
#ifndef ES_FOLD_NOT_A_NUMBER_H
#define ES_FOLD_NOT_A_NUMBER_H

#include "libcore/filter/native/path.h"

#define ES_NOT_A_NUMBER_ROOM 330

/* Writes the end of a message, and returns `room`. `path` is where the value was found; NULL: an expression gave it. */
const char *es_explain_not_a_number(const struct es_value *v, const struct es_path *path,
                                    char room[ES_NOT_A_NUMBER_ROOM]);

#endif
