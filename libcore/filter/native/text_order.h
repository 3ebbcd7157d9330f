/* text_order.h: texts that stand for numbers or dates, but do not sort like them. */
#ifndef ES_FILTER_NATIVE_TEXT_ORDER_H
#define ES_FILTER_NATIVE_TEXT_ORDER_H

#include "libcore/esdb.h"

#define ES_CONVERSION_ROOM 80

/* Returns a jq filter that makes numbers of a field in which this text was seen, or NULL if none is safe, as for "1,250.00".
 * Only one value is known, so the filter fails on a text of another form, which `tonumber?` would leave out in silence. */
const char *es_number_conversion(struct esdb_text text, char room[ES_CONVERSION_ROOM]);

/* Sets *order like strcmp(), if both texts are decimal numbers. */
bool es_order_as_numbers(struct esdb_text a, struct esdb_text b, int *order);

bool es_begins_with_iso_date(struct esdb_text text);

/* For a text that begins with an ISO date. Returns whether it ends with Z or an offset. */
bool es_iso_time_has_zone(struct esdb_text time);

/* For two such texts, which sort as text unless their offsets differ by more than their clocks do. If that is possible, sets *order
 * like strcmp(). */
bool es_order_across_offsets(struct esdb_text a, struct esdb_text b, int *order);

/* Returns whether both texts begin with dates like "15/08/2024", "05/Mar/2024" or "2024-03-05" that may have the opposite order. */
bool es_dates_may_sort_wrongly(struct esdb_text a, struct esdb_text b);

#endif
