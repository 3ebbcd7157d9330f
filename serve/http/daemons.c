/* daemons.c: a daemon of libmicrohttpd for each listening socket. See server.h.
 *
 * A daemon keeps its certificate. To change it, a new daemon takes over the socket, and the old one ends with its last
 * connection. */
#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <unistd.h>

#include "serve/http/server.h"

#define PEM_MAX (1u << 20)
#define IDLE_MS 1000

struct daemon {
    struct MHD_Daemon *mhd;
    int fd;           /* the listening socket, of which `mhd` has a duplicate; -1: it does not accept connections */
    char *cert, *key; /* owned; NULL: no TLS */
    struct daemon *next;
};

static struct daemon *daemons;

/* Returns the content of a file with a NUL. NULL after a message. */
static char *read_pem(const char *path) {
    FILE *file = fopen(path, "re");
    char *text = file ? sv_alloc(PEM_MAX + 1) : NULL;

    if (!file || (fread(text, 1, PEM_MAX, file) < PEM_MAX && ferror(file))) {
        sv_options.message("%s: %s", path, strerror(errno));
        free(text);
        text = NULL;
    }
    if (file)
        fclose(file);
    return text;
}

static void release(struct daemon *d) {
    if (d->mhd)
        MHD_stop_daemon(d->mhd);
    if (d->key)
        explicit_bzero(d->key, strlen(d->key));
    free(d->key);
    free(d->cert);
    free(d);
}

int sv_start_daemon(int fd, bool is_tls) {
    const struct http_options *o = &sv_options;
    struct daemon *d = sv_alloc(sizeof *d);

    if (!is_tls || ((d->cert = read_pem(o->tls_cert)) && (d->key = read_pem(o->tls_key)))) {
        d->mhd = sv_new_daemon(fcntl(fd, F_DUPFD_CLOEXEC, 0), d->cert, d->key);
        if (!d->mhd && is_tls)
            sv_options.message("%s, %s: not a certificate and its unencrypted key in PEM", o->tls_cert, o->tls_key);
        else if (!d->mhd)
            sv_options.message("cannot start libmicrohttpd %s", MHD_get_version());
    }
    if (!d->mhd) {
        release(d);
        return is_tls ? ES_EXIT_USAGE : ES_EXIT_SYSTEM;
    }
    d->fd = fd;
    d->next = daemons;
    daemons = d;
    sv_watch_fd(MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, NULL);
    return 0;
}

static void retire(struct daemon *d) {
    int duplicate = MHD_quiesce_daemon(d->mhd);

    if (duplicate >= 0)
        close(duplicate);
    d->fd = -1;
}

int sv_reload_tls(void) {
    int status = 0;

    for (struct daemon *d = daemons; d && status == 0; d = d->next)
        if (d->cert && d->fd >= 0 && (status = sv_start_daemon(d->fd, true)) == 0)
            retire(d);
    return status;
}

int sv_run_daemons(void) {
    int wait_ms = IDLE_MS;

    sv_has_resumed = false;
    for (struct daemon **link = &daemons, *d; (d = *link) != NULL;) {
        MHD_UNSIGNED_LONG_LONG ms;

        MHD_run(d->mhd);
        if (MHD_get_timeout(d->mhd, &ms) == MHD_YES && ms < (unsigned)wait_ms)
            wait_ms = (int)ms;
        if (d->fd < 0 && MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections == 0) {
            *link = d->next;
            release(d);
        } else {
            link = &d->next;
        }
    }
    return sv_has_resumed ? 0 : wait_ms;
}

void sv_stop_listening(void) {
    for (struct daemon *d = daemons; d; d = d->next)
        if (d->fd >= 0) {
            close(d->fd);
            retire(d);
        }
}

void sv_stop_daemons(void) {
    for (struct daemon *next; daemons; daemons = next) {
        next = daemons->next;
        release(daemons);
    }
}
