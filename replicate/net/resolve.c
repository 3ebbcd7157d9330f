#include "replicate/net/resolve.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"

int rd_resolve(const struct rd_address *a, int type, int flags, struct addrinfo **out) {
    const struct addrinfo hints = {.ai_socktype = type, .ai_flags = flags | AI_NUMERICSERV};
    char port[8];
    snprintf(port, sizeof port, "%u", a->port);
    return getaddrinfo(a->host, port, &hints, out);
}

struct rd_address rd_host_of(const struct sockaddr *a) {
    struct rd_address out = {.host = "?"};
    uv_ip_name(a, out.host, sizeof out.host);
    if (fmt_begins(out.host, "::ffff:") && strchr(out.host, '.'))
        memmove(out.host, out.host + 7, strlen(out.host + 7) + 1);
    return out;
}

bool rd_is_wildcard(const struct rd_address *a) {
    return strcmp(a->host, "0.0.0.0") == 0 || strcmp(a->host, "::") == 0;
}

struct rd_lookup {
    struct rd_address address;
    uv_async_t *wake; /* NULL: abandoned, to be freed by the thread */
    bool done;
    int status;
    struct addrinfo *found;
};

/* For all look-ups: protects wake and done. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void forget(struct rd_lookup *l) {
    if (l->found)
        freeaddrinfo(l->found);
    free(l);
}

static void *ask(void *context) {
    struct rd_lookup *l = context;
    struct addrinfo *found = NULL;
    int status = rd_resolve(&l->address, SOCK_STREAM, 0, &found);
    pthread_mutex_lock(&mutex);
    l->status = status;
    l->found = status == 0 ? found : NULL;
    l->done = true;
    bool dropped = l->wake == NULL;
    if (!dropped)
        uv_async_send(l->wake);
    pthread_mutex_unlock(&mutex);
    if (dropped)
        forget(l);
    return NULL;
}

int rd_start_detached(void *(*run)(void *), void *context) {
    pthread_attr_t attributes;
    pthread_t thread;
    sigset_t all, before;
    sigfillset(&all);
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&thread, &attributes, run, context);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    return -rc;
}

int rd_lookup_start(const struct rd_address *a, uv_async_t *wake, struct rd_lookup **out) {
    struct rd_lookup *l = calloc(1, sizeof *l);
    if (!l)
        return -ENOMEM;
    l->address = *a;
    l->wake = wake;
    int rc = rd_start_detached(ask, l);
    if (rc < 0)
        free(l);
    else
        *out = l;
    return rc;
}

bool rd_lookup_take(struct rd_lookup *l, int *status, struct addrinfo **found) {
    pthread_mutex_lock(&mutex);
    bool done = l->done;
    pthread_mutex_unlock(&mutex);
    if (!done)
        return false;
    *status = l->status;
    *found = l->found;
    free(l);
    return true;
}

void rd_lookup_drop(struct rd_lookup *l) {
    if (!l)
        return;
    pthread_mutex_lock(&mutex);
    bool done = l->done;
    l->wake = NULL;
    pthread_mutex_unlock(&mutex);
    if (done)
        forget(l);
}
