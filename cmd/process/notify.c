/* notify.c: see notify.h. Sends each message as a datagram to a socket in the file system or ("@...") in the abstract
 * namespace. */
#include "cmd/process/notify.h"

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "cmd/process/served.h"

enum { ALIVE_MIN_MS = 10, ALIVE_PARTS = 3 /* of the watchdog's timeout: two messages may get lost or be late */ };

static struct {
    bool known;
    struct sockaddr_un address;
    socklen_t len;     /* 0: there is no service manager */
    uint64_t every_ms; /* 0: there is no watchdog */
    uint64_t next_ms;
} to;

static void take_watchdog(void) {
    const char *usec = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
    uint64_t us, whose;

    if (!usec || !cmd_parse_number(usec, &us) || us == 0)
        return;
    if (pid && (!cmd_parse_number(pid, &whose) || whose != (uint64_t)getpid()))
        return; /* meant for another process */
    to.every_ms = us / 1000 / ALIVE_PARTS > ALIVE_MIN_MS ? us / 1000 / ALIVE_PARTS : ALIVE_MIN_MS;
}

static void take_environment(void) {
    const char *name = getenv("NOTIFY_SOCKET");
    size_t len = name ? strlen(name) : 0;

    to.known = true;
    if (len > 1 && len < sizeof to.address.sun_path && (name[0] == '/' || name[0] == '@')) {
        to.address.sun_family = AF_UNIX;
        memcpy(to.address.sun_path, name, len);
        if (name[0] == '@')
            to.address.sun_path[0] = '\0';
        to.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
        take_watchdog();
    }
    unsetenv("NOTIFY_SOCKET");
    unsetenv("WATCHDOG_USEC");
    unsetenv("WATCHDOG_PID");
}

void cmd_notify(const char *state) {
    struct timeval timeout = {.tv_sec = 1};
    int fd;

    if (cmd_is_served())
        cmd_served_send(RUN_NOTIFY, fmt_text(state));
    if (!to.known)
        take_environment();
    if (to.len == 0 || (fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) < 0)
        return;
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&to.address, to.len);
    close(fd);
}

void cmd_notify_alive(int *timeout_ms) {
    uint64_t now;

    if (!to.known)
        take_environment();
    if (to.every_ms == 0)
        return;
    now = es_monotonic_ms();
    if (now >= to.next_ms) {
        cmd_notify("WATCHDOG=1");
        to.next_ms = now + to.every_ms;
    }
    if ((uint64_t)*timeout_ms > to.next_ms - now)
        *timeout_ms = (int)(to.next_ms - now);
}

static bool is_named_stream(int fd) {
    const char *journal = getenv("JOURNAL_STREAM");
    char own[48];
    struct stat status;

    if (!journal || fstat(fd, &status) != 0)
        return false;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)status.st_dev, (unsigned long long)status.st_ino);
    return strcmp(own, journal) == 0;
}

/* False: the descriptor is not connected to a socket that has a path. */
static bool find_peer(int fd, struct sockaddr_un *peer) {
    *peer = (struct sockaddr_un){0};
    return getpeername(fd, (struct sockaddr *)peer, &(socklen_t){sizeof *peer}) == 0 && peer->sun_family == AF_UNIX &&
           peer->sun_path[0];
}

/* If each output has a connection of its own, $JOURNAL_STREAM names that of standard error. */
bool cmd_prints_to_journal(void) {
    struct sockaddr_un of_output, of_messages;

    if (is_named_stream(STDOUT_FILENO))
        return true;
    return is_named_stream(STDERR_FILENO) && find_peer(STDOUT_FILENO, &of_output) &&
           find_peer(STDERR_FILENO, &of_messages) && memcmp(&of_output, &of_messages, sizeof of_output) == 0;
}
