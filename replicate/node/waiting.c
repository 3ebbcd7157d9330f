/* waiting.c: a node without a store has no esdb.sock. Whoever connects to raft/sock instead is sent what the node waits
 * for and which nodes it has found: a line of JSON, and then the same for people. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/node_files.h"
#include "libcore/os/calls.h"
#include "replicate/node/daemon.h"

#define SOCKET_PATH_SIZE 108u

static const char *awaited(const struct rd_daemon *d) {
    const char *founding = rd_founding_state(d->founding);
    return founding ? founding : "waiting for a node that has the store";
}

static void put_json(const struct rd_daemon *d, struct es_buffer *out) {
    const struct rd_members *m = &d->members;
    char address[RD_ADDRESS_TEXT_SIZE];
    es_put_object(out, NULL);
    es_put_string(out, "node", m->config->node);
    es_put_string(out, "role", "waiting");
    es_put_bool(out, "healthy", false);
    es_put_string(out, "trouble", awaited(d));
    es_put_array(out, "found");
    for (size_t i = 0; i < m->book.count; i++) {
        if (i == m->book.self || m->book.nodes[i].removed)
            continue;
        es_put_object(out, NULL);
        es_put_string(out, "name", m->book.nodes[i].name);
        es_put_string(out, "address", rd_address_print(&m->book.nodes[i].address, address));
        es_put_bool(out, "configured", rd_is_configured(m, m->book.nodes[i].name));
        es_put_bool(out, "connected", rd_net_is_up(m->net, i));
        es_put_end(out);
    }
    es_put_array_end(out);
    es_put_end(out);
    es_buffer_add_string(out, "\n");
}

static const char *origin(const struct rd_members *m, const char *name) {
    if (rd_is_configured(m, name))
        return "configured";
    return rd_roster_find(&m->roster, name) ? "member" : "discovered";
}

static void put_text(const struct rd_daemon *d, struct es_buffer *out) {
    const struct rd_members *m = &d->members;
    char address[RD_ADDRESS_TEXT_SIZE];
    es_buffer_printf(out, "node %s: no store yet\n%s\n", m->config->node, awaited(d));
    for (size_t i = 0; i < m->book.count; i++) {
        const struct rd_node *node = &m->book.nodes[i];
        if (i != m->book.self && !node->removed)
            es_buffer_printf(out, "%-16s %-10s %-12s at %s\n", node->name, origin(m, node->name),
                             rd_net_is_up(m->net, i) ? "connected" : "unreachable",
                             rd_address_print(&node->address, address));
    }
}

static void free_handle(uv_handle_t *handle) {
    free(handle);
}

/* The answer fits into the buffer of a new socket. */
static void answer(uv_stream_t *listener, int status) {
    const struct rd_daemon *d = listener->data;
    struct es_buffer text = {0};
    uv_pipe_t *client = status == 0 ? malloc(sizeof *client) : NULL;
    if (!client)
        return;
    uv_pipe_init(listener->loop, client, 0);
    put_json(d, &text);
    put_text(d, &text);
    const uv_buf_t buf = uv_buf_init(text.chars, (unsigned)text.len);
    if (uv_accept(listener, (uv_stream_t *)client) == 0 && es_buffer_check(&text) == 0)
        uv_try_write((uv_stream_t *)client, &buf, 1);
    uv_close((uv_handle_t *)client, free_handle);
    es_buffer_release(&text);
}

/* The node can do without the socket. Who may connect is left to raft/, whose files have the same names and addresses. */
void rd_waiting_open(struct rd_daemon *d) {
    char path[SOCKET_PATH_SIZE];
    if (snprintf(path, sizeof path, "%s/" ES_WAITING_SOCKET, d->host.store) >= (int)sizeof path)
        return;
    (void)es_unlinkat(AT_FDCWD, path); /* left by a daemon that died */
    uv_pipe_init(&d->host.loop, &d->waiting, 0);
    d->waiting.data = d;
    int rc = uv_pipe_bind(&d->waiting, path);
    if (rc == 0)
        rc = uv_pipe_chmod(&d->waiting, UV_READABLE | UV_WRITABLE);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&d->waiting, SOMAXCONN, answer);
    if (rc < 0)
        rd_say(&d->host, "%s: %s; esdb-cluster status cannot say what this node waits for", path, uv_strerror(rc));
}

void rd_waiting_close(struct rd_daemon *d) {
    if (d->waiting.data)
        uv_close((uv_handle_t *)&d->waiting, NULL); /* removes the socket, too */
    d->waiting.data = NULL;
}
