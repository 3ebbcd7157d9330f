/* look_back.h: gives a line of text without a time, such as one of a stack trace, that of the line before it in its stream.
 * It reads the stream itself, so the result does not depend on what a query selects, or in which order.
 * It also warns of a line among dated ones whose first word was taken for a Unix time, as in "1709000000 rows". */
#ifndef ES_QUERY_LOOK_BACK_H
#define ES_QUERY_LOOK_BACK_H

#include "libcore/filter/filter.h"

/* Lets a filter with --log-time look back in the store as it was at `as_of`; any other one is left alone. With db == NULL, it
 * knows only the events that are given to es_look_back_pass(). The filter must not move, and releases the memory. -ENOMEM. */
int es_look_back_attach(struct es_filter *f, esdb *db, uint64_t as_of, struct esdb_error *err);

/* For a reader of archives: takes note of each event of a stream in turn, before the filter judges it. */
void es_look_back_pass(const struct es_filter *f, const struct esdb_event *e);

#endif
