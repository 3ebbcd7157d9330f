/*
 * peer_redis: what "writers load" does, with Redis. Prints events per second.
 *
 *   peer_redis SOCKET CLIENTS EVENTS
 *
 * Each client owns a new stream. It reads the last ten events, waits for them, and then appends one. Unlike esdb, Redis checks no
 * version. One process serves all clients and does not parse the events, so that the server gets as much of the machine as possible.
 */
#include <err.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "libcore/os/clock.h"

enum { CLIENTS_MAX = 500, LOADED_EVENTS = 10 };
enum { LINES_OF_ID = 2, LINES_OF_EVENT = 12 }; /* in a reply */

static struct client {
    char stream[48];
    long appended;
    long lines_left; /* of the reply */
    bool is_loading;
} clients[CLIENTS_MAX];
static struct pollfd sockets[CLIENTS_MAX];

static int connect_to(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) != 0)
        err(1, "%s", path);
    return fd;
}

static void send_command(int fd, const char *const *words, int count) {
    char command[1024];
    int len = snprintf(command, sizeof command, "*%d\r\n", count);

    for (int i = 0; i < count; i++)
        len += snprintf(command + len, sizeof command - (size_t)len, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
    if (write(fd, command, (size_t)len) != len)
        err(1, "sending");
}

static void load(struct client *c, int fd) {
    send_command(fd, (const char *[]){"XREVRANGE", c->stream, "+", "-", "COUNT", "10"}, 6);
    c->lines_left = 1 + LINES_OF_EVENT * (c->appended < LOADED_EVENTS ? c->appended : LOADED_EVENTS);
    c->is_loading = true;
}

static void append(struct client *c, int fd) {
    char data[256];

    snprintf(data, sizeof data, "{\"pad\":\"%0200ld\"}", c->appended++);
    send_command(fd, (const char *[]){"XADD", c->stream, "*", "type", "Deposited", "data", data}, 7);
    c->lines_left = LINES_OF_ID;
    c->is_loading = false;
}

/* Returns whether the reply is complete. */
static bool receive(struct client *c, int fd) {
    char reply[8192];
    const ssize_t len = read(fd, reply, sizeof reply);

    if (len <= 0)
        errx(1, "Redis has closed the connection");
    if (len > 4 && memcmp(reply, "-ERR", 4) == 0)
        errx(1, "%.*s", (int)len, reply);
    for (const char *at = reply; (at = memchr(at, '\n', (size_t)(reply + len - at))) != NULL; at++)
        c->lines_left--;
    if (c->lines_left < 0)
        errx(1, "a reply is longer than expected");
    return c->lines_left == 0;
}

int main(int argc, char **argv) {
    const long count = argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    const long appends = count > 0 && count <= CLIENTS_MAX ? strtol(argv[3], NULL, 10) / count : 0;

    if (appends < 1)
        errx(2, "usage: peer_redis SOCKET CLIENTS EVENTS");
    for (long i = 0; i < count; i++) {
        sockets[i] = (struct pollfd){.fd = connect_to(argv[1]), .events = POLLIN};
        snprintf(clients[i].stream, sizeof clients[i].stream, "account-%d-%ld", getpid(), i);
    }
    const uint64_t began_us = es_monotonic_us();

    for (long i = 0; i < count; i++)
        append(&clients[i], sockets[i].fd);
    for (long running = count; running > 0;) {
        if (poll(sockets, (nfds_t)count, 60000) <= 0)
            errx(1, "Redis does not reply as expected");
        for (long i = 0; i < count; i++) {
            struct client *c = &clients[i];

            if (!sockets[i].revents || !receive(c, sockets[i].fd))
                continue;
            if (c->is_loading)
                append(c, sockets[i].fd);
            else if (c->appended < appends)
                load(c, sockets[i].fd);
            else
                running--;
        }
    }
    printf("%.1f\n", (double)(appends * count) * 1e6 / (double)(es_monotonic_us() - began_us));
    return 0;
}
