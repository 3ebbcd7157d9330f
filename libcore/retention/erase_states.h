/* erase_states.h: the saved states that would outlast an erasure by selection, although they contain a text of its filters.
 *
 * A state goes with the events that it covers, but the event from which it took the text may have expired. Such a state may be the
 * only copy, so the user decides (only_copies.h). Only the states of the selected streams are searched. */
#ifndef ES_RETENTION_ERASE_STATES_H
#define ES_RETENTION_ERASE_STATES_H

#include "libcore/retention/erase_selected.h"

/* Fills x->states and x->has_old_states. x->events and x->versions must be complete. */
int es_erasing_find_states(struct es_erasing *x, esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Names those that the guard does not keep, and counts them in x->given_up. Unless it is a dry run, it discards them, and closes the
 * active segment, so that the next compaction removes their copies. */
struct es_state_guard;
int es_erasing_give_up_states(struct es_erasing *x, esdb *db, const struct es_state_guard *guard, bool is_dry_run,
                              struct esdb_error *err);

#endif
