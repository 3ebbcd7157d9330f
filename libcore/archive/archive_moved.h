/* archive_moved.h: records that the user has moved archives to another place. ARCHIVE.md section 8.
 *
 * Nothing here changes an archive, and only verified archives count as moved (archive_evidence.h). */
#ifndef ES_ARCHIVE_MOVED_H
#define ES_ARCHIVE_MOVED_H

#include "libcore/archive/archive_evidence.h"

#define ES_PLACE_MOVED "$archives-moved"

/* Records that the versions in `arrived` have come to `to` from a recorded place, or from the store's own folder (NULL). */
int es_archive_record_move(const struct es_archive_rules *rules, const struct es_archive_place *from,
                           const esdb_archive *to, const struct es_coverage *arrived, struct esdb_error *err);

/* Before the recorded place `from` is given up: records the place `to` (NULL: the store's own folder), if that has some of its
 * archives. Otherwise they would count as missing, and erasures would not ask for them. `from` may be the store's own folder.
 * ESDB_ECORRUPT: one of them has arrived damaged. */
int es_archive_note_move(esdb *db, const char *from, const char *to, struct esdb_error *err);

/* ---- archive_give_up.c ---- */

/* Finds the record of a place. One whose path now leads there through a symbolic link comes first. NULL: there is none. */
const struct es_archive_place *es_archive_place_leading_to(const struct es_archive_notes *notes, const char *place);

/* Gives up a recorded place whose archives were moved, but none of their versions. ESDB_ECONFLICT: it still has archives,
 * and is not just a symbolic link to their new place. A warning says if that cannot be told. */
int es_archive_leave_place(esdb *db, const char *place, bool leads_to_successor, struct esdb_error *err);

/* ---- archive_relocate.c ---- */

/* Verifies that no archive of `from` is lost without it, records `to`, gives it to the policies of `from`, and forgets `from` unless
 * that still has archives. It can be repeated. ESDB_ECORRUPT: an archive is damaged or missing, and nothing was changed.
 * ESDB_ENOTFOUND: the store does not know `from`, or `to` does not exist. */
int es_archive_relocate(esdb *db, const char *from, const char *to, struct esdb_error *err);

#endif
