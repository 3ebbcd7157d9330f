/* net.h: encrypted connections between the nodes of a store, on a libuv event loop. WIRE.md section 4.
 *
 * Each node opens one connection to each peer and uses it only for sending; connections opened by peers are only for
 * receiving. This keeps messages in order, and simultaneous connects need no resolution. Lost connections are
 * re-established. A message that cannot be sent immediately is dropped, and callers must expect that.
 *
 * Everything runs in one thread. Messages are passed whole: at least REP_MESSAGE_HEAD bytes, with type and size in the
 * head. */
#ifndef RD_NET_H
#define RD_NET_H

#include <uv.h>

#include "libcore/base/buffer.h"
#include "replicate/net/book.h"
#include "replicate/net/handshake.h"
#include "replicate/net/wire.h"

struct rd_net;

struct rd_net_events {
    void *context;
    /* Returns the maximum size of a message type; 0: unknown type. Called before memory is allocated. */
    size_t (*size_max)(void *context, unsigned type);
    const char *(*message)(void *context, const struct rd_message *m);
    /* The connection to peers[peer] was established or lost. */
    void (*up)(void *context, size_t peer);
    void (*down)(void *context, size_t peer);
    /* Receives a line for the log. */
    void (*log)(void *context, const char *text);
    /* Answers a call (call.h) that the holder of `key`, a node or a guest, has made from `host`. Returns its code. */
    int (*call)(void *context, const unsigned char key[RD_KEY_SIZE], const char *host, const char *request,
                struct es_buffer *reply);
    /* Returns whether to listen to a key that is not in the book, if its holder knows the store's id and this node's
     * key. May be NULL. Such a stranger is sent nothing, and only its address book and introduction are passed on;
     * `stranger` returns whether they were of interest. */
    bool (*hears)(void *context, const unsigned char key[RD_KEY_SIZE]);
    bool (*stranger)(void *context, const unsigned char key[RD_KEY_SIZE], const char *host, const struct rd_message *m);
};

/* Listens on config->listen and starts connecting to the peers. Config, book and identity are borrowed until the net
 * is closed. */
int rd_net_open(uv_loop_t *loop, const struct rd_config *config, const struct rd_book *book,
                const struct rd_identity *self, const struct rd_net_events *events, struct rd_net **out,
                struct esdb_error *err);

/* Fails like rd_net_open if the address cannot be listened on at the moment. */
int rd_net_check_listen(const struct rd_address *address, struct esdb_error *err);

/* Must be called when the book has other nodes, keys or guests. Connections with a replaced key are closed. */
void rd_net_refresh(struct rd_net *net);
/* Tries an address of the book at once, unless the peer is connected. */
void rd_net_call_now(struct rd_net *net, size_t peer, const struct rd_address *address);

/* Sends the concatenated parts, which are copied, as one message. False: no such peer, not connected, or too much data
 * is queued for it. */
bool rd_net_send(struct rd_net *net, size_t peer, const struct rep_bytes *parts, size_t count);
bool rd_net_send_bytes(struct rd_net *net, size_t peer, const unsigned char *bytes, size_t len);
bool rd_net_send_number(struct rd_net *net, size_t peer, enum rd_message_type type, uint64_t number); /* only a head */

bool rd_net_is_up(const struct rd_net *net, size_t peer); /* false for book->count, which means no peer */
/* Returns whether two processes with the peer's key keep replacing each other's connection. */
bool rd_net_is_duplicate(const struct rd_net *net, size_t peer);
unsigned rd_net_version(const struct rd_net *net, size_t peer);                 /* of the protocol; 0: not connected */
const struct rd_address *rd_net_address(const struct rd_net *net, size_t peer); /* at which it is connected */
size_t rd_net_queued(const struct rd_net *net, size_t peer);                    /* number of queued bytes */

/* The connection that a peer has opened; version 0: none. */
struct rd_caller {
    const char *host;
    unsigned version;
};
struct rd_caller rd_net_caller(const struct rd_net *net, size_t peer);

struct rd_net_counts {
    uint64_t refused, handshakes_failed;
    size_t connections;
};
void rd_net_get_counts(const struct rd_net *net, struct rd_net_counts *out);

/* Closes all connections. `done` is called from the event loop when nothing is left, and the net has been freed. */
void rd_net_close(struct rd_net *net, void (*done)(void *context));

#endif
