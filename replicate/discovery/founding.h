/* founding.h: --expect: the named nodes found a cluster once all of them are empty and agree. founding.c has the
 * protocol. */
#ifndef RD_DISCOVERY_FOUNDING_H
#define RD_DISCOVERY_FOUNDING_H

#include "replicate/membership/members.h"

/* RD_FOUNDING:
 *   16 16  the sender's nonce
 *   32 32  the proposal to which it has agreed; zeros: none
 *   64     the names that it expects, sorted and separated by commas */
#define RD_FOUNDING_HEAD 64u
#define RD_FOUNDERS_TEXT_SIZE (REP_SERVERS_MAX * (RD_NAME_MAX + 1))

struct rd_founding;

/* Sets *out, which the caller frees even after an error, if this node expects others or has agreed to found a
 * cluster that is not formed yet. Completes a founding that was interrupted. The functions below accept NULL. */
int rd_founding_open(struct rd_members *m, enum rd_store_state state, struct rd_founding **out);
/* member: see rd_discovery_member. True: this node has created the store, and must start consensus on it. */
bool rd_founding_tick(struct rd_founding *f, const char *member);
const char *rd_founding_take(struct rd_founding *f, const struct rd_message *in);
/* Returns whether a node must wait until the cluster is formed, since it is not a founder. */
bool rd_founding_excludes(const struct rd_founding *f, const char *name);
/* Returns for whom this node waits, and why; NULL: it is not founding a cluster. */
const char *rd_founding_state(const struct rd_founding *f);

#endif
