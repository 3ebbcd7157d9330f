/* discovery.h: nodes find each other by announcements (announcement.h), sent over UDP to the addresses that DNS or the
 * configuration gives, or to a multicast group.
 *
 * An announcement of a known key is a hint where to call it. Under a join secret, it also admits an unknown key, like
 * an entry of "peers" does. Either way, the handshake decides who a node is. */
#ifndef RD_DISCOVERY_H
#define RD_DISCOVERY_H

#include "replicate/discovery/founding.h"

struct rd_discovery_counts {
    uint64_t accepted;
    uint64_t strangers; /* without the secret, of an unknown node, or of another cluster */
    uint64_t replays;   /* seen before, or too far from this host's clock */
};

struct rd_discovery;

/* Sets *out, even after an error, unless the configuration has none. The functions below accept NULL, except for the counts. */
int rd_discovery_open(struct rd_members *m, const struct rd_founding *founding, struct rd_discovery **out);
void rd_discovery_tick(struct rd_discovery *y);
/* Returns a node that has announced a store in the last few seconds; NULL: none. */
const char *rd_discovery_member(const struct rd_discovery *y);
struct rd_discovery_counts rd_discovery_counts(const struct rd_discovery *y);
void rd_discovery_close(struct rd_discovery *y); /* free() it after the event loop has ended */

#endif
