/* dial.h: tries the addresses of a peer in turn, and keeps track of why they fail. */
#ifndef RD_NET_DIAL_H
#define RD_NET_DIAL_H

#include <netdb.h>
#include <stdbool.h>
#include <stdint.h>

struct rd_dial {
    struct addrinfo *found; /* result of the last look-up; owned */
    struct addrinfo *next, *now;
    struct sockaddr_storage good; /* the last one that worked */
    char why[400];                /* all addresses of this round have failed */
    char told[400];               /* the last result of rd_dial_complaint; "": none since it worked */
    uint64_t told_at, since;      /* since when it has failed; 0: it works */
};

/* Starts a round with these addresses, and takes ownership of them. The one that last worked comes first. */
void rd_dial_begin(struct rd_dial *d, struct addrinfo *found);
/* Returns the next address to try; NULL: none is left. */
const struct sockaddr *rd_dial_next(struct rd_dial *d);
bool rd_dial_has_more(const struct rd_dial *d);
/* Records that the current address did not lead to the peer or, if there is none, that its name could not be resolved. */
void rd_dial_failed(struct rd_dial *d, const char *name, const char *why);
void rd_dial_worked(struct rd_dial *d);
/* Returns a message to log after a failed round, or NULL. Each cause is reported once, after it has persisted for a
 * moment. */
const char *rd_dial_complaint(struct rd_dial *d, uint64_t now_ms);
void rd_dial_release(struct rd_dial *d);

#endif
