/* book.h: the address book: the nodes that this node talks to, their keys, and where they may be found. No I/O.
 *
 * A key proves who a node is. An address is only a hint: the net tries each one until the handshake succeeds. An entry
 * keeps its index, by which the rest of the daemon refers to the peer. contacts.c fills the book. */
#ifndef RD_NET_BOOK_H
#define RD_NET_BOOK_H

#include "replicate/common/node_config.h"

#define RD_HINTS_MAX 7u   /* addresses of a node in addition to the best one */
#define RD_GUESTS_MAX 96u /* an invitation for each record of the roster, and a few more */

struct rd_node {
    char name[RD_NAME_MAX + 1];
    unsigned char public_key[RD_KEY_SIZE];
    struct rd_address address; /* the one that worked last, or else the most promising one */
    struct rd_address hints[RD_HINTS_MAX];
    size_t hint_count;
    bool configured; /* listed in this node's configuration */
    bool passive;    /* it is not called before it has called */
    bool removed;    /* it is called rarely, unless it calls */
};

struct rd_book {
    struct rd_node nodes[REP_SERVERS_MAX];
    size_t count, self;
    unsigned char guests[RD_GUESTS_MAX][RD_KEY_SIZE]; /* keys that may only make calls (call.h) */
    size_t guest_count;
};

/* Return the index of a node, or book->count. */
size_t rd_book_find(const struct rd_book *book, const char *name);
size_t rd_book_find_key(const struct rd_book *book, const unsigned char key[RD_KEY_SIZE]);

/* Returns the address for the given attempt to connect; the addresses take turns. */
const struct rd_address *rd_node_address(const struct rd_node *node, size_t attempt);

/* Adds an address to try after the others. False: it is known already. */
bool rd_node_add_address(struct rd_node *node, const struct rd_address *address);

/* Makes an address, known or not, the first one to try. False: it is the first already. */
bool rd_node_prefer_address(struct rd_node *node, const struct rd_address *address);

#endif
