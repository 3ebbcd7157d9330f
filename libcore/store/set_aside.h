/* set_aside.h: keeps the bytes of a damaged segment in quarantine/ before a peer's copy replaces it. */
#ifndef ES_STORE_SET_ASIDE_H
#define ES_STORE_SET_ASIDE_H

#include "libcore/files/handle.h"

#define ES_HEALED_KEY "\nhealed_us: " /* in the header of such a file */

/* Copies the segment durably, without compression and with zeros for what cannot be read. It is a copy because erasure
 * overwrites it, and the segment may be linked into a backup. file: its path in the store; "" if the segment is
 * missing. */
int es_set_segment_aside(esdb *db, uint64_t name, char file[ES_NAME_SIZE], struct esdb_error *err);

/* Reads from a file on a failing disk. What cannot be read becomes zeros. */
void es_read_good_sectors(int fd, unsigned char *block, size_t len, uint64_t offset);

#endif
