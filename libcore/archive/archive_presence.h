/* archive_presence.h: tells an erasure whether archives are missing, since their events are then out of its reach.
 *
 * es_archive_audit() decides that, and reads all truncations of the log for it. To spare most erasures this cost, the
 * derived file tables/archived remembers which versions were there when none was missing. ARCHIVE.md section 10. */
#ifndef ES_ARCHIVE_PRESENCE_H
#define ES_ARCHIVE_PRESENCE_H

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"

/* Checks the store's own folder and the places in db->archives. ESDB_EINCOMPLETE: an archive is missing. One that may be in
 * another place does not count. */
int es_archives_check_present(esdb *db, struct esdb_error *err);

/* The same for a caller that has listed those places after the log had reached the position `end`. Changes *listed. */
int es_archives_check_listed(esdb *db, struct es_coverage *listed, uint64_t end, struct esdb_error *err);

/* Audits the keys of the same places. *out begins as all zeros, and the caller releases it in any case. */
int es_archives_audit_open(esdb *db, struct es_archive_audit *out, struct esdb_error *err);

/* Returns false unless the bytes are a whole tables/archived. *ranges then points into them. */
bool es_presence_decode(struct esdb_text file, struct esdb_bookmark *end, struct esdb_text *ranges);

#endif
