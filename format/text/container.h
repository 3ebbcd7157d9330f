/* container.h: recognizes files that contain text or tables, but are not text themselves. */
#ifndef FMT_TEXT_CONTAINER_H
#define FMT_TEXT_CONTAINER_H

#include "libcore/esdb/text.h"

/* Returns what a file that begins like this is, and how to get at its text, for a message. NULL: nothing that is known. */
const char *fmt_container(struct esdb_text start);

#endif
