/* healer.h: finds damage in sealed segments, and replaces them with copies from peers, while the node goes on.
 *
 *   heal_thread.c  decides what to examine and to heal, and when. All reading and writing happens in this thread
 *   heal_fetch.c   gets a copy from a peer, with the messages of catching up
 *   healer.c       the side of the event loop: passes messages on, answers clients, reports
 *   bad_pages.c    survives the signal that a bad sector in a mapped segment raises */
#ifndef RD_FETCH_HEALER_H
#define RD_FETCH_HEALER_H

#include "libcore/base/prometheus.h"
#include "replicate/host/clients.h"
#include "replicate/membership/members.h"

struct rd_healer;

/* Call it before the store is opened: from then on, it collects the damage that any part of this process meets. There
 * is one in a process. */
int rd_healer_open(struct rd_members *m, struct rd_healer **out);
int rd_healer_start(struct rd_healer *h);  /* once the log is open */
void rd_healer_close(struct rd_healer *h); /* closes its handles; NULL is allowed */
void rd_healer_free(struct rd_healer *h);  /* after the event loop has ended; NULL is allowed */
void rd_healer_tick(struct rd_healer *h);

/* Has a segment examined soon. From any thread. */
void rd_healer_examine(uint64_t segment);

/* Returns whether a manifest or a chunk answers a request of the healer. */
bool rd_healer_is_message(const struct rd_message *in);
const char *rd_healer_take(struct rd_healer *h, const struct rd_message *in);

/* The questions of remote_healing.h. */
bool rd_healer_is_question(const char *question);
void rd_healer_ask(struct rd_healer *h, struct rd_client *client, const char *question);
void rd_healer_forget(struct rd_healer *h, struct rd_client *client);

void rd_healer_put_metrics(struct rd_healer *h, struct es_metrics *m);

/* ---- bad_pages.c ---- */

/* From now on, a page of a mapped segment that cannot be read shows zeros, which its checksums reveal as damage. This
 * holds for the segments that are sealed at the first call, or come before `sealed_before`. Any other SIGBUS is handled
 * as before. */
void rd_survive_bad_pages(const char *store);
void rd_survive_bad_pages_before(uint64_t sealed_before);

#endif
