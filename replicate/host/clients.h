/* clients.h: the socket for local tools, esdb.sock in the store. Connecting requires write access to the store.
 *
 * Each client has one request at a time; no more input is read from it until that is answered.
 *
 * Clients beyond the limit get an error that says so and retry. If there are many of these, too, further ones wait in
 * the kernel's queue. */
#ifndef RD_HOST_CLIENTS_H
#define RD_HOST_CLIENTS_H

#include "libcore/base/buffer.h"
#include "replicate/host/host.h"

struct rd_client;
struct rd_clients;

/* Each request is answered once, at once or later, unless its client is forgotten first. */
struct rd_client_events {
    void *context;
    void (*append)(void *context, struct rd_client *c, const unsigned char *bytes, size_t len);
    void (*question)(void *context, struct rd_client *c, const char *text);
    void (*forget)(void *context, struct rd_client *c); /* it has gone, and had no answer yet */
};

/* Sets *out even after an error. Close it (NULL is allowed), and free() it after the event loop has ended. */
int rd_clients_open(struct rd_host *host, const struct rd_client_events *events, struct rd_clients **out);
void rd_clients_close(struct rd_clients *c);

/* Answer an append. */
void rd_client_answer(struct rd_client *c, const unsigned char *bytes, size_t len);
void rd_client_refuse(struct rd_client *c, const struct esdb_error *err);
/* Answer a question. The buffer is released. */
void rd_client_text(struct rd_client *c, int code, const char *text);
void rd_client_reply(struct rd_client *c, int code, struct es_buffer *text);

#endif
