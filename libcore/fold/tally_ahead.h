/* tally_ahead.h: what threads do for a tally. They evaluate events, and summarize them.
 *
 * A summary has the values (tally_values.h) of its events in their order, but an event that only repeats the keys of an earlier one
 * is counted with that. Statistics thus get each input in its turn, and come out as they do without threads. */
#ifndef ES_FOLD_TALLY_AHEAD_H
#define ES_FOLD_TALLY_AHEAD_H

#include "libcore/fold/tally_plan.h"
#include "libcore/query/preparer.h"

struct es_preparer es_tally_ahead(const struct es_tally_plan *plan); /* borrows the plan */

#endif
