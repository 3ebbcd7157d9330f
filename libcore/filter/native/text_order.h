/* text_order.h: texts that stand for numbers or dates, but do not sort like them. */
#ifndef ES_FILTER_NATIVE_TEXT_ORDER_H
#define ES_FILTER_NATIVE_TEXT_ORDER_H

#include "libcore/esdb.h"

#define ES_CONVERSION_ROOM 80

/* Returns a jq filter that makes numbers of a field in which this text was seen, or NULL if none is safe, as for "1,250.00".
 * Only one value is known, so the filter fails on a text of another form, which `tonumber?` would leave out in silence. */
const char *es_number_conversion(struct esdb_text text, char room[ES_CONVERSION_ROOM]);

/* Returns whether both texts begin with dates like "15/08/2024" or "05/Mar/2024" that may have the opposite order. */
bool es_dates_may_sort_wrongly(struct esdb_text a, struct esdb_text b);

#endif
