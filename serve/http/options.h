/* options.h: what the server is told by the program around it. */
#ifndef SV_HTTP_OPTIONS_H
#define SV_HTTP_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

#define HTTP_LISTEN_MAX 16
#define HTTP_ORIGINS_MAX 64

struct esdb_error;

struct http_options {
    const char *listen[HTTP_LISTEN_MAX];
    const char *origins[HTTP_ORIGINS_MAX];
    size_t listen_count, origin_count;
    const char *store; /* path of the store at /; NULL: none */
    const char *tls_cert, *tls_key;
    const char *access_log; /* a path, or "-"; NULL: none */
    const char *archive;    /* the configured location of archives; may be NULL */
    bool without_tls, without_token, read_only, verbose, stamps;
    bool accepts_old_grants; /* on a node that is out of touch */
    unsigned connections_max, timeout_ms;

    /* Called on any thread. The second does not return. */
    void (*message)(const char *format, ...) __attribute__((format(printf, 1, 2)));
    void (*out_of_memory)(void);

    /* Called on the event loop. The first two return 0, or an exit status after a message. */
    int (*announce)(const char *addresses); /* one per line, once all accept connections */
    int (*list_stores)(void (*take)(void *context, const char *name, const char *path), void *context); /* NULL: none */
    int (*reload_memory)(struct esdb_error *err); /* on SIGHUP; 0 or an error code */
    void (*notify)(const char *state);            /* as in sd_notify(3) */
    void (*notify_alive)(int *timeout_ms);        /* in each round; may shorten the wait for the next */
};

#endif
