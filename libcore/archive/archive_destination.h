/* archive_destination.h: a place to which archives were moved must pass the same checks as one to which a scavenge writes. */
#ifndef ES_ARCHIVE_DESTINATION_H
#define ES_ARCHIVE_DESTINATION_H

#include "libcore/archive/archive_evidence.h"

/* Warns if a directory will lose its archives at the next reboot. */
void es_archive_warn_if_in_memory(const esdb_archive *a);

/* Reads the wanted archives in the place to which they were moved, and checks that place if it has any. ESDB_ECORRUPT: one is
 * damaged. ESDB_EUNAVAILABLE: they are under the mount point of a disk that is away, or in a private /tmp. */
int es_archive_check_destination(esdb_archive *a, struct es_evidence *arrived, struct esdb_error *err);

#endif
