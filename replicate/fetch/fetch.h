/* fetch.h: a node that is far behind fetches whole segments (segment_client.c) from any peer (segment_server.c). */
#ifndef RD_FETCH_H
#define RD_FETCH_H

#include "replicate/fetch/segment_protocol.h"
#include "replicate/membership/members.h"

#define RD_WINDOW 16u /* chunks requested concurrently */

struct rd_fetch;
int rd_fetch_open(struct rd_members *m, struct rd_fetch **out);
void rd_fetch_free(struct rd_fetch *f); /* after the event loop has ended; NULL is allowed */
void rd_fetch_want(struct rd_fetch *f, const struct rep_install *install);        /* REP_ACT_INSTALL */
int rd_fetch_install(struct rd_fetch *f, uint64_t index, struct esdb_error *err); /* REP_ACT_ADOPT */
void rd_fetch_tick(struct rd_fetch *f);
void rd_fetch_down(struct rd_fetch *f, size_t peer); /* the connection to it was lost */
/* A manifest or a chunk. */
const char *rd_fetch_take(struct rd_fetch *f, const struct rd_message *in);

struct rd_segment_server;
int rd_segment_server_open(struct rd_members *m, struct rd_segment_server **out);
void rd_segment_server_close(struct rd_segment_server *g); /* closes its handles; NULL is allowed */
void rd_segment_server_free(struct rd_segment_server *g);  /* after the event loop has ended */
/* Handles a request for a manifest or a chunk. */
const char *rd_segment_server_take(struct rd_segment_server *g, const struct rd_message *in);

#endif
