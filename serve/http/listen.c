/* listen.c: listening sockets: from --listen, or from systemd (sd_listen_fds(3)). See server.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "serve/http/server.h"

#define DEFAULT_ADDRESS "127.0.0.1:7480"
#define BACKLOG 4096
#define FIRST_PASSED 3

static const char *made[HTTP_LISTEN_MAX]; /* paths of Unix sockets */
static size_t made_count;

static int refuse(const char *address, const char *why, int status) {
    sv_options.message("%s: %s", address, why);
    return -status;
}

/* These return a socket, or a negated exit status after a message. */
static int bind_to(const char *name, const struct sockaddr *address, socklen_t len) {
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1, error;

    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 && bind(fd, address, len) == 0 &&
        listen(fd, BACKLOG) == 0)
        return fd;
    error = errno;
    if (fd >= 0)
        close(fd);
    if (error == EADDRINUSE)
        return refuse(name, "address already in use; choose another one with --listen", ES_EXIT_UNAVAILABLE);
    return refuse(name, strerror(error), error == EACCES ? ES_EXIT_DENIED : ES_EXIT_SYSTEM);
}

/* Removes a socket that a killed server has left behind. */
static void remove_stale(const struct sockaddr_un *address) {
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct stat st;

    if (fd < 0)
        return;
    if (lstat(address->sun_path, &st) == 0 && S_ISSOCK(st.st_mode) &&
        connect(fd, (const struct sockaddr *)address, sizeof *address) != 0 && errno == ECONNREFUSED)
        unlink(address->sun_path);
    close(fd);
}

static int open_unix(const char *name, const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd;

    if (*path == '\0' || strlen(path) >= sizeof address.sun_path)
        return refuse(name, "the path must have 1 to 107 bytes", ES_EXIT_USAGE);
    memcpy(address.sun_path, path, strlen(path));
    remove_stale(&address);
    if ((fd = bind_to(name, (struct sockaddr *)&address, sizeof address)) >= 0)
        made[made_count++] = path;
    return fd;
}

static bool needs_tls(const struct sockaddr *address) {
    return address->sa_family != AF_UNIX && !sv_is_loopback(address) && !sv_options.tls_cert && !sv_options.without_tls;
}

#define NEEDS_TLS \
    "other hosts are only served with --tls-cert and --tls-key; behind a proxy that has TLS, use --insecure-no-tls"

static int open_tcp(const char *name) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *found;
    const char *colon = strrchr(name, ':');
    size_t brackets = name[0] == '[' && colon && colon > name && colon[-1] == ']';
    char host[256];
    uint64_t port;
    int rc;

    if (!colon || colon == name || (size_t)(colon - name) >= sizeof host ||
        !es_digits_parse(fmt_text(colon + 1), &port) || port > 65535)
        return refuse(name, "invalid address; use ADDRESS:PORT, [IPV6]:PORT or unix:PATH", ES_EXIT_USAGE);
    snprintf(host, sizeof host, "%.*s", (int)(colon - name) - 2 * (int)brackets, name + brackets);
    if ((rc = getaddrinfo(host, colon + 1, &hints, &found)) != 0)
        return refuse(name, gai_strerror(rc), ES_EXIT_USAGE);
    rc = needs_tls(found->ai_addr) ? refuse(name, NEEDS_TLS, ES_EXIT_USAGE)
                                   : bind_to(name, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return rc;
}

/* Starts serving on a socket, and adds a line with its address. */
static int serve_on(int fd, struct es_buffer *addresses) {
    struct sockaddr_storage storage = {0};
    struct sockaddr *address = (struct sockaddr *)&storage;
    socklen_t len = sizeof storage, flag_len = sizeof(int);
    char host[NI_MAXHOST], port[NI_MAXSERV];
    int is_listening = 0;
    bool is_tls;

    if (getsockname(fd, address, &len) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &is_listening, &flag_len) != 0 || !is_listening)
        return -refuse("$LISTEN_FDS", "not a listening socket; use ListenStream= and Accept=no", ES_EXIT_USAGE);
    if (needs_tls(address))
        return -refuse("$LISTEN_FDS", NEEDS_TLS, ES_EXIT_USAGE);
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    is_tls = sv_options.tls_cert && address->sa_family != AF_UNIX;
    if (address->sa_family == AF_UNIX)
        es_buffer_printf(addresses, "unix:%.108s\n", ((struct sockaddr_un *)&storage)->sun_path);
    else if (getnameinfo(address, len, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        es_buffer_printf(addresses, address->sa_family == AF_INET6 ? "%s://[%s]:%s\n" : "%s://%s:%s\n",
                         is_tls ? "https" : "http", host, port);
    return sv_start_daemon(fd, is_tls);
}

static size_t passed_sockets(void) {
    const char *pid = getenv("LISTEN_PID"), *fds = getenv("LISTEN_FDS");
    uint64_t n;

    return pid && fds && es_digits_parse(fmt_text(pid), &n) && n == (uint64_t)getpid() &&
                   es_digits_parse(fmt_text(fds), &n)
               ? n
               : 0;
}

int sv_listen(void) {
    const struct http_options *o = &sv_options;
    size_t passed = passed_sockets(), own = passed + o->listen_count == 0 ? 1 : o->listen_count;
    struct es_buffer addresses = {0};
    int status = 0;

    if (passed > HTTP_LISTEN_MAX - own)
        return -refuse("$LISTEN_FDS", "too many sockets", ES_EXIT_USAGE);
    for (size_t i = 0; i < passed && status == 0; i++)
        status = serve_on(FIRST_PASSED + (int)i, &addresses);
    for (size_t i = 0; i < own && status == 0; i++) {
        const char *name = o->listen_count > 0 ? o->listen[i] : DEFAULT_ADDRESS;
        int fd = fmt_begins(name, "unix:") ? open_unix(name, name + 5) : open_tcp(name);

        status = fd < 0 ? -fd : serve_on(fd, &addresses);
    }
    if (status == 0)
        status = addresses.failed ? sv_report(-ENOMEM, NULL) : o->announce(addresses.at ? addresses.chars : "");
    es_buffer_release(&addresses);
    return status;
}

void sv_remove_sockets(void) {
    while (made_count > 0)
        unlink(made[--made_count]);
}
