/* closing.c: how connections end. See server.h.
 *
 * Two things must not happen. An answer that ends with its connection, as in HTTP/1.0, must not end in an orderly close when it
 * was cut (RFC 9112, section 6.3). And a whole answer must not be lost in the reset with which the kernel meets bytes that arrive
 * after a close, such as the rest of a refused body (section 9.6). */
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/http/server.h"

#define LINGERING_MAX 64 /* out of the descriptors that the server keeps for itself */
#define SILENCE_MS 5000
#define LINGER_MS 30000

/* ---- resets ---- */

void sv_reset_on_close(struct http_peer *peer, bool resets) {
    struct linger linger = {.l_onoff = resets};

    if (peer->resets != resets)
        setsockopt(peer->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
    peer->resets = resets;
}

/* SO_LINGER only acts in close(), and libmicrohttpd calls shutdown() before. Dissolving the association resets at once. */
void sv_reset_if_due(const struct http_peer *peer) {
    static const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};

    if (peer->resets)
        (void)connect(peer->fd, &nowhere, sizeof nowhere);
}

bool sv_has_unsent(const struct http_peer *peer) {
    int count;

    return ioctl(peer->fd, SIOCOUTQNSD, &count) == 0 && count > 0;
}

/* ---- lingering ---- */

static struct lingering {
    int fd;
    uint64_t began_ms, heard_ms;
} sockets[LINGERING_MAX];
static size_t socket_count;

/* Drops some of what has arrived. False: no more will come. */
static bool drain(struct lingering *s, uint64_t now_ms) {
    static char bytes[64u << 10];
    ssize_t len = recv(s->fd, bytes, sizeof bytes, MSG_DONTWAIT);

    if (len > 0)
        s->heard_ms = now_ms;
    return len > 0 || (len < 0 && errno == EAGAIN);
}

static void let_go(struct lingering *s) {
    sv_unwatch(s->fd);
    close(s->fd);
    *s = sockets[--socket_count];
}

static struct lingering *most_silent(void) {
    struct lingering *found = sockets;

    for (size_t i = 1; i < socket_count; i++)
        if (sockets[i].heard_ms < found->heard_ms)
            found = &sockets[i];
    return found;
}

void sv_linger(const struct http_peer *peer) {
    uint64_t now = es_monotonic_ms();
    struct lingering s = {peer->fd, now, now};

    if (!drain(&s, now) || (s.fd = fcntl(peer->fd, F_DUPFD_CLOEXEC, 0)) < 0)
        return;
    if (socket_count == LINGERING_MAX)
        let_go(most_silent());
    shutdown(s.fd, SHUT_WR);
    sv_watch_lingering(s.fd);
    sockets[socket_count++] = s;
}

void sv_drain_lingering(void) {
    uint64_t now = es_monotonic_ms();

    for (size_t i = socket_count; i-- > 0;) {
        struct lingering *s = &sockets[i];

        if (!drain(s, now) || now - s->heard_ms > SILENCE_MS || now - s->began_ms > LINGER_MS)
            let_go(s);
    }
}
