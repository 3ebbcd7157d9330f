/* net_connect.c: keeps a connection to each peer, trying the addresses of the book in turn. */
#include <string.h>

#include "replicate/net/net_internal.h"

#define RETRY_MIN_MS 50
#define RETRY_MAX_MS 1000
#define RETRY_REMOVED_MS 5000 /* a removed node is still called, in case it leads a cluster of its own */
#define REJECTIONS_TO_LOG 5u

static void connected(uv_connect_t *request, int status) {
    struct connection *c = request->data;
    if (c->closing)
        return;
    if (status < 0) {
        c->why = uv_strerror(status);
        rd_connection_close(c);
        return;
    }
    rd_connection_start(c);
}

/* Connects to the next address. */
static void connect_next(struct outgoing *o) {
    struct connection *c = rd_connection_new(o->net, false);
    if (!c) {
        rd_net_retry_later(o);
        return;
    }
    c->peer = o->peer;
    o->connection = c;
    c->connecting.data = c;
    int rc = uv_tcp_connect(&c->connecting, &c->tcp, rd_dial_next(&o->dial), connected);
    if (rc < 0) {
        c->why = uv_strerror(rc);
        rd_connection_close(c);
    }
}

void rd_net_looked_up(uv_async_t *wake) {
    struct rd_net *net = wake->data;
    for (size_t i = 0; i < net->book->count && !net->closing; i++) {
        struct outgoing *o = &net->out[i];
        struct addrinfo *found;
        int status;
        if (!o->lookup || !rd_lookup_take(o->lookup, &status, &found))
            continue;
        o->lookup = NULL;
        rd_dial_begin(&o->dial, found);
        if (found) {
            connect_next(o);
            continue;
        }
        rd_dial_failed(&o->dial, o->address.host, gai_strerror(status));
        rd_net_retry_later(o);
    }
}

static void call_peer(uv_timer_t *timer) {
    struct outgoing *o = timer->data;
    o->calling = o->was_called || !o->net->book->nodes[o->peer].passive;
    if (!o->calling)
        return;
    if (rd_dial_has_more(&o->dial)) {
        connect_next(o);
        return;
    }
    o->address = *rd_node_address(&o->net->book->nodes[o->peer], o->attempt++);
    if (rd_lookup_start(&o->address, &o->net->found, &o->lookup) < 0)
        rd_net_retry_later(o);
}

void rd_net_retry_later(struct outgoing *o) {
    struct rd_net *net = o->net;
    if (net->closing)
        return;
    if (rd_dial_has_more(&o->dial)) {
        uv_timer_start(&o->retry, call_peer, 0, 0);
        return;
    }
    const struct rd_node *node = &net->book->nodes[o->peer];
    if (o->attempt % (node->hint_count + 1) != 0) { /* there are more addresses to try */
        uv_timer_start(&o->retry, call_peer, RETRY_MIN_MS, 0);
        return;
    }
    o->calling = !node->removed;
    if (!o->calling) {
        uv_timer_start(&o->retry, call_peer, RETRY_REMOVED_MS, 0);
        return;
    }
    const char *why = rd_dial_complaint(&o->dial, uv_now(net->loop));
    if (why)
        rd_net_log(net, "cannot connect to %s (port %u): %s", node->name, o->address.port, why);
    unsigned wait = o->wait_ms / 2 + randombytes_uniform(o->wait_ms / 2 + 1);
    uv_timer_start(&o->retry, call_peer, wait, 0);
    o->wait_ms = o->wait_ms * 2 > RETRY_MAX_MS ? RETRY_MAX_MS : o->wait_ms * 2;
}

void rd_net_outgoing_ended(struct outgoing *o, const char *why) {
    struct rd_net *net = o->net;
    bool was_up = o->up;
    o->connection = NULL;
    o->up = false;
    if (was_up)
        o->attempt = 0;
    else
        rd_dial_failed(&o->dial, "", why);
    if (was_up && uv_now(net->loop) - o->up_since >= RETRY_MAX_MS) { /* otherwise it was rejected or replaced */
        o->wait_ms = RETRY_MIN_MS;
        o->rejections = 0;
    } else if (was_up && !net->closing && ++o->rejections == REJECTIONS_TO_LOG) {
        rd_net_log(net, "%s keeps closing the connection; its log says why. Is a copy of this node running?",
                   net->book->nodes[o->peer].name);
    }
    if (was_up && !net->closing)
        net->events.down(net->events.context, o->peer);
    rd_net_retry_later(o);
}

/* Abandons the current attempt, and starts over. */
static void restart(struct outgoing *o, size_t attempt) {
    if (o->connection)
        rd_connection_close(o->connection);
    rd_lookup_drop(o->lookup);
    o->lookup = NULL;
    rd_dial_release(&o->dial);
    o->attempt = attempt;
    o->wait_ms = RETRY_MIN_MS;
    o->calling = !o->net->closing;
    if (o->calling)
        uv_timer_start(&o->retry, call_peer, 0, 0);
}

void rd_net_call_back(struct outgoing *o) {
    bool rejected = o->up_since != 0 && uv_now(o->net->loop) - o->up_since < RETRY_MAX_MS;
    if (o->calling || o->net->closing)
        return;
    o->calling = true;
    o->wait_ms = RETRY_MIN_MS;
    uv_timer_start(&o->retry, call_peer, rejected ? RETRY_MAX_MS : 0, 0);
}

void rd_net_call_now(struct rd_net *net, size_t peer, const struct rd_address *address) {
    const struct rd_node *node = &net->book->nodes[peer];
    struct outgoing *o = &net->out[peer];
    size_t attempt = 0;
    while (attempt < node->hint_count && !rd_address_equal(rd_node_address(node, attempt), address))
        attempt++;
    if (!o->up && !node->removed)
        restart(o, attempt);
}

/* An entry of the book now has another key. */
static void disconnect(struct rd_net *net, size_t peer) {
    for (struct connection *c = net->connections; c; c = c->next)
        if (c->peer == peer)
            rd_connection_close(c);
    restart(&net->out[peer], 0);
}

void rd_net_refresh(struct rd_net *net) {
    const struct rd_book *book = net->book;
    for (size_t i = 0; i < book->count; i++) {
        if (i < net->node_count && memcmp(net->known[i], book->nodes[i].public_key, RD_KEY_SIZE) != 0)
            disconnect(net, i);
        memcpy(net->known[i], book->nodes[i].public_key, RD_KEY_SIZE);
        if (i != book->self && (i >= net->node_count || !book->nodes[i].removed))
            rd_net_call_back(&net->out[i]);
    }
    memcpy(net->known[book->count], book->guests, book->guest_count * RD_KEY_SIZE);
    net->node_count = book->count;
    net->known_count = book->count + book->guest_count;
}
