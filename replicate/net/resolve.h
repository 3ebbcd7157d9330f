/* resolve.h: host name resolution. Since it can block for long and cannot be interrupted, each look-up runs in its own
 * thread, which does not delay the end of the process. */
#ifndef RD_NET_RESOLVE_H
#define RD_NET_RESOLVE_H

#include <netdb.h>
#include <stdbool.h>
#include <uv.h>

#include "replicate/common/node_config.h"

/* getaddrinfo() in this thread, for a socket of that type. Returns 0 or an EAI_ code. */
int rd_resolve(const struct rd_address *a, int type, int flags, struct addrinfo **out);

/* Returns the numeric host, or "?", with port 0. An IPv4 address that is mapped to IPv6 is shown as IPv4. */
struct rd_address rd_host_of(const struct sockaddr *a);

bool rd_is_wildcard(const struct rd_address *a);

struct rd_lookup;

/* Looks up the addresses of a TCP port. `wake` is signalled when rd_lookup_take can return the result. Returns 0 or
 * -errno. */
int rd_lookup_start(const struct rd_address *a, uv_async_t *wake, struct rd_lookup **out);

/* True: the look-up has finished and was freed. *status: 0 or an EAI_ code; *found is the caller's (freeaddrinfo), or
 * NULL. */
bool rd_lookup_take(struct rd_lookup *l, int *status, struct addrinfo **found);

/* Abandons a look-up; `wake` is not used after this. NULL is allowed. */
void rd_lookup_drop(struct rd_lookup *l);

/* Starts a thread that is never joined, and leaves signals to the event loop. Returns 0 or -errno. */
int rd_start_detached(void *(*run)(void *), void *context);

#endif
