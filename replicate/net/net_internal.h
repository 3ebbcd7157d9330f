/* net_internal.h: shared by net.c (connections) and net_connect.c (calling peers until they answer). */
#ifndef RD_NET_INTERNAL_H
#define RD_NET_INTERNAL_H

#include "replicate/net/dial.h"
#include "replicate/net/inbox.h"
#include "replicate/net/net.h"
#include "replicate/net/resolve.h"

#define READ_SIZE (256u << 10) /* several records, so that few are split and have to be reassembled */

/* A connection in either direction. It ends with rd_connection_close(), and is freed after libuv has closed its handles. */
struct connection {
    struct rd_net *net;
    uv_tcp_t tcp;
    uv_timer_t timer; /* for the handshake */
    int handles;      /* open libuv handles */
    bool closing, incoming, called;
    size_t peer; /* index in the book; SIZE_MAX for a guest, and for incoming connections before the handshake */
    struct rd_handshake handshake;
    uv_connect_t connecting;
    struct rd_inbox in;
    struct rd_address from; /* the client, for messages */
    const char *why;        /* why it failed before the end of the handshake; static, or in why_text */
    char why_text[200];
    struct connection *next;
};

/* The outgoing connection to a peer. */
struct outgoing {
    struct rd_net *net;
    size_t peer;
    struct connection *connection; /* NULL: none */
    bool up;
    bool was_called;           /* the peer has connected to this node */
    bool calling;              /* connected, or trying to at short intervals */
    size_t attempt;            /* selects the next address in the book */
    struct rd_address address; /* of the current attempt */
    uv_timer_t retry;
    struct rd_lookup *lookup; /* in progress; NULL: none */
    struct rd_dial dial;
    unsigned wait_ms;
    uint64_t up_since;
    unsigned rejections;   /* consecutive connections that ended at once */
    unsigned replacements; /* of the peer's own connection while that was open, in quick succession */
    uint64_t replaced_at;
};

struct rd_net {
    uv_loop_t *loop;
    const struct rd_config *config;
    const struct rd_book *book;
    const struct rd_identity *self;
    struct rd_net_events events;
    uv_tcp_t listener;
    uv_async_t found; /* signalled when a look-up has finished */
    bool listening, closing;
    unsigned char known[REP_SERVERS_MAX + RD_GUESTS_MAX][RD_KEY_SIZE]; /* the book's nodes, then its guests */
    size_t node_count, known_count;
    struct outgoing out[REP_SERVERS_MAX];
    struct connection *connections;
    int handles; /* open libuv handles: listener, timers, found */
    struct rd_net_counts counts;
    uint64_t quiet_until;
    unsigned char scratch[READ_SIZE], plain[RD_RECORD_DATA_MAX];
    void (*done)(void *context);
};

/* ---- net.c ---- */

__attribute__((format(printf, 2, 3))) void rd_net_log(struct rd_net *net, const char *format, ...);
struct connection *rd_connection_new(struct rd_net *net, bool incoming); /* NULL: out of memory */
void rd_connection_start(struct connection *c);                          /* begins the handshake with c->peer */
void rd_connection_close(struct connection *c);

/* ---- net_connect.c ---- */

void rd_net_looked_up(uv_async_t *wake);
void rd_net_retry_later(struct outgoing *o);
void rd_net_outgoing_ended(struct outgoing *o, const char *why); /* its connection was closed */
void rd_net_call_back(struct outgoing *o);                       /* calls the peer, unless that is under way */

#endif
