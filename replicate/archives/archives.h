/* archives.h: every node gets the archives that any node has in its store's own folder, and applies the log's erasures
 * and deletions to them. Places outside the store are never touched. libcore/archive/archive_cluster.h has the rules.
 *
 *   archives.c           on the event loop: tells peers and tools what this node has, and starts the rounds
 *   archive_round.c      a round, in a thread: lists, verifies, erases, copies, and judges
 *   archive_download.c   lets that thread get a file from a peer
 *   archive_server.c     serves files to peers
 *   archive_protocol.c   the messages */
#ifndef RD_ARCHIVES_H
#define RD_ARCHIVES_H

#include "replicate/archives/archive_protocol.h"
#include "replicate/membership/members.h"

struct rd_archives;

int rd_archives_open(struct rd_members *m, struct rd_archives **out);
void rd_archives_close(struct rd_archives *a); /* closes its handles; NULL is allowed */
void rd_archives_free(struct rd_archives *a);  /* after the event loop has ended */

/* Once this node has a store. A node that is `behind` may not know of an erasure or a deletion, and copies nothing. */
void rd_archives_tick(struct rd_archives *a, bool behind);
const char *rd_archives_take(struct rd_archives *a, const struct rd_message *in);

bool rd_archives_is_question(const char *question);
int rd_archives_answer(struct rd_archives *a, const char *question, struct es_buffer *out);

#endif
