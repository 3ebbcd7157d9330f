/* in_touch.h: keeps a node that is out of touch with its cluster from answering from its old copy.
 *
 * Several times a second, the daemon has a majority confirm that its node lacks nothing, and then stamps the head page with the time
 * at which that expires (replicate/requests/consistent_reads.c). A reader only compares the stamp with the clock, so it needs neither
 * a message nor the right to write. esdb_wait_in_touch() waits for a stamp. */
#ifndef ES_APPEND_IN_TOUCH_H
#define ES_APPEND_IN_TOUCH_H

#include "libcore/esdb.h"

#define ES_OUT_OF_TOUCH "this node is out of touch with its cluster"

/* Also true for a standalone store, and for a node whose last daemon was too old to make stamps. */
bool es_is_in_touch(esdb *db);

/* For the public functions with which a read begins: esdb_wait_in_touch() with the handle's time-out. `stream` is the name or pattern
 * that is read, or empty. The library also calls these functions for its own work, which must not depend on the cluster. So this
 * lets system streams pass, and reads whose warnings nobody hears. */
int es_begin_read(esdb *db, struct esdb_text stream, struct esdb_error *err);

/* Makes es_begin_read() do nothing in this process. The tools and servers know which of their work is an answer, and check once
 * before it. */
void es_leave_reads_unchecked(void);

#endif
