/* needed_archives.h: an archive stays if a saved state needs its events, and no other archive has them. */
#ifndef ES_RETENTION_NEEDED_ARCHIVES_H
#define ES_RETENTION_NEEDED_ARCHIVES_H

#include "libcore/archive/archive_expiry.h"

/* After es_expiry_plan(): takes those out of x->old, names the states, and sets *has_kept if there are any. With gives_up, they stay
 * in x->old, and the states are named in warnings. */
int es_expiry_keep_needed(struct es_expiry *x, bool gives_up, bool is_dry_run, bool *has_kept, struct esdb_error *err);

/* Like esdb_archive_delete(), but asks first in the same way. ESDB_ENEEDED: the archive stays. */
int es_archive_delete_by_hand(esdb_archive *a, const char *key, bool gives_up, struct esdb_error *err);

#endif
