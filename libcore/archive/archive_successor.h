/* archive_successor.h: keeps the deletion of an old copy from being recorded as that of the last one, which would excuse a later loss.
 *
 * Nothing is deleted from a recorded place while a *successor* is away: another recorded directory that the stream's policy names,
 * or to which the place's archives were relocated. The directory of the stream's policy has no successor. Other directories do not
 * matter, since they may have gone to tape for good.
 *
 * The store's own folder stays in use after a relocation, so only the archives that it had by then have a successor. */
#ifndef ES_ARCHIVE_SUCCESSOR_H
#define ES_ARCHIVE_SUCCESSOR_H

#include "libcore/archive/archive.h"

/* Fails if a successor of the archive `e` in `a` is away. ESDB_EUNAVAILABLE: its disk is not mounted. ESDB_EINCOMPLETE: any other reason. */
int es_archive_check_successors(const esdb_archive *a, const struct es_archive_notes *notes,
                                const struct es_archive_entry *e, struct esdb_error *err);

#endif
