/* erased_states.h: discards a saved state that no erased event takes along (erase_states.h), and records that for restores.
 * FORMAT.md, "Erased states". */
#ifndef ES_RETENTION_ERASED_STATES_H
#define ES_RETENTION_ERASED_STATES_H

#include "libcore/query/kept_states.h"

/* Its copies stay in the log until their segments are compacted. */
int es_state_erase(esdb *db, struct es_saved_state state, struct esdb_error *err);

/* Repeats in `to` the records of `from` that it lacks. If there are any, sets *changed and closes the active segment. */
int es_erased_states_take(esdb *from, esdb *to, bool *changed, struct esdb_error *err);

#endif
