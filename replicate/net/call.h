/* call.h: a single request to a running node, answered on the same connection. A node makes calls before it takes part
 * in the cluster: to join it, and to recover it. They block. WIRE.md section 5. */
#ifndef RD_NET_CALL_H
#define RD_NET_CALL_H

#include "replicate/net/handshake.h"
#include "replicate/net/wire.h"

#define RD_CALL_MAX 1024u
#define RD_REPLY_HEAD 20u
#define RD_ESTRANGER (-20101) /* the reply of a node that has listened to a key that it does not know */
#define RD_KEY_REFUSED "it does not accept the key"

struct rd_reply {
    bool accepted; /* something at the address has accepted the connection */
    bool reached;  /* the node has proved who it is, even if it did not reply */
    char text[RD_ROSTER_TEXT_MAX];
};

/* Calls the node with `key` at `address`. Returns the code of its reply, or ESDB_EUNAVAILABLE if there is none within
 * timeout_ms for each of the host's addresses; the text then says why. */
int rd_call(const struct rd_identity *self, const unsigned char store_id[16], const unsigned char key[RD_KEY_SIZE],
            const struct rd_address *address, const char *request, uint64_t timeout_ms, struct rd_reply *out);

/* Likewise connects, sends a message of at most RD_CALL_MAX bytes that has no reply, and hangs up. It may get lost. */
void rd_send_once(const struct rd_identity *self, const unsigned char store_id[16],
                  const unsigned char key[RD_KEY_SIZE], const struct rd_address *address, struct rep_bytes message,
                  uint64_t timeout_ms);

#endif
