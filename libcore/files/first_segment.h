/* first_segment.h: finds the segment at which a read from a position begins.
 *
 * Only a header that was read can prove that earlier segments are not needed. So a segment that cannot be opened, for whatever
 * reason, makes the read begin earlier, and the reader reports the error if it meets it again. */
#ifndef ES_FILES_FIRST_SEGMENT_H
#define ES_FILES_FIRST_SEGMENT_H

#include "libcore/esdb.h"

/* Of ascending names: returns the index of the newest segment that is known to begin at or before the position, or else 0. */
size_t es_first_segment(esdb *db, const uint64_t *names, size_t count, uint64_t position);

#endif
