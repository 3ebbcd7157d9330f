/* needed_archives.h: an archive stays if a saved state, a subscription or a link needs its events, and no other archive has them. */
#ifndef ES_RETENTION_NEEDED_ARCHIVES_H
#define ES_RETENTION_NEEDED_ARCHIVES_H

#include "libcore/archive/archive_expiry.h"

/* After es_expiry_plan(): takes those out of x->old, names who needs them, and sets *has_kept if there are any. Those
 * that the consent covers stay in x->old, and their states are named in warnings. */
int es_expiry_keep_needed(struct es_expiry *x, const struct esdb_consent *consent, bool is_dry_run, bool *has_kept,
                          struct esdb_error *err);

/* Like esdb_archive_delete(), but asks first in the same way. ESDB_ENEEDED: the archive stays. */
int es_archive_delete_by_hand(esdb_archive *a, const char *key, const struct esdb_consent *consent,
                              struct esdb_error *err);

#endif
