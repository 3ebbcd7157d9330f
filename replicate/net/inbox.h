/* inbox.h: reassembles messages from the encrypted records of a connection. No I/O. */
#ifndef RD_NET_INBOX_H
#define RD_NET_INBOX_H

#include "libcore/base/buffer.h"
#include "replicate/net/handshake.h"

struct rd_inbox {
    unsigned char *plain;    /* borrowed: room for the contents of a record, RD_RECORD_DATA_MAX */
    struct es_buffer record; /* an incomplete record */
    struct es_buffer message;
    size_t message_size; /* 0: between messages */
    bool complete;
};

/* Returns the maximum size of a message type; 0: unknown type. */
typedef size_t rd_size_max(void *context, unsigned type);

/* Takes input up to the end of a message, which is then in in->message until the next call. Returns 1: a complete message;
 * 0: all input was taken; or a negative code: close the connection, because the peer did what err says. */
int rd_inbox_take(struct rd_inbox *in, struct rd_channel *channel, const unsigned char **at, size_t *len,
                  rd_size_max *size_max, void *context, struct esdb_error *err);

void rd_inbox_release(struct rd_inbox *in);

#endif
