/* fetch.h: makes files of the objects at a target again. TARGET.md section 5. */
#ifndef ES_BACKUP_CONTINUOUS_FETCH_H
#define ES_BACKUP_CONTINUOUS_FETCH_H

#include "libcore/backup/target_manifest.h"

/* Makes a backup of a state in the empty directory `dir`, and sets the faults of m's objects. A damaged run ends *state
 * before it; a damaged file is left out, unless it is a segment. Files of the newest state are linked from the
 * directory `newest`, unless that is -1. With dir -1, reads the objects of all states that are not
 * verified yet, and writes nothing. The caller gives `dir` its owner and mode. */
int es_fetch(const struct es_target *t, struct es_target_manifest *m, struct es_state *state, int dir, int newest,
             struct esdb_error *err);

#endif
