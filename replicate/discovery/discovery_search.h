/* discovery_search.h: turns a DNS name and a list of hosts into the socket addresses to which announcements are sent.
 * Name resolution can block for long, so each search runs in its own thread, which does not delay the end of the
 * process. */
#ifndef RD_DISCOVERY_SEARCH_H
#define RD_DISCOVERY_SEARCH_H

#include "replicate/common/node_config.h"

#define RD_TARGETS_MAX 64u /* 16 nodes with a few addresses each */
#define RD_SEARCH_FAILURE_SIZE (RD_HOST_MAX + 100u)

struct rd_search_query {
    struct rd_address service; /* its SRV records, or else all its addresses with this port; host "": none */
    struct rd_address hosts[2 * REP_SERVERS_MAX];
    size_t host_count;
    size_t required; /* failures are reported for this many of the hosts */
};

struct rd_targets {
    struct sockaddr_storage at[RD_TARGETS_MAX];
    size_t count;
    char failure[RD_SEARCH_FAILURE_SIZE]; /* "NAME: reason" for a name without an address; "": none */
};

void rd_search_run(const struct rd_search_query *query, struct rd_targets *out); /* in this thread */

struct rd_search;

struct rd_search *rd_search_start(const struct rd_search_query *query); /* NULL: out of memory or threads */
/* True: the search has finished and was freed. */
bool rd_search_take(struct rd_search *s, struct rd_targets *out);
void rd_search_drop(struct rd_search *s); /* abandons it; NULL is allowed */

#endif
