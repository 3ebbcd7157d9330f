/* bookkeeping.h: finds the events of a frame that account for its other events (FMT_PART_OF_FRAME), even among damaged
 * bytes. FMT_FRAME_WHOLE says that there are some where they are unreadable, but older writers did not set it. */
#ifndef FMT_BOOKKEEPING_H
#define FMT_BOOKKEEPING_H

#include "format/event.h"

/* Finds the next such event in bytes[*at .. end], and moves *at past it. Its checksum is not tested. */
bool fmt_bookkeeping_next(const unsigned char *bytes, size_t *at, size_t end, struct fmt_event *out);

/* Returns whether a frame with these flags and the payload bytes[at .. end] must be kept whole or not at all. */
bool fmt_has_bookkeeping(unsigned frame_flags, const unsigned char *bytes, size_t at, size_t end);

#endif
