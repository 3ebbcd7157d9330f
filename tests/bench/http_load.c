/*
 * http_load: the load of `make bench-http`, from one thread, on keep-alive connections to a port of loopback.
 *
 *   http_load append PORT CONNECTIONS REQUESTS   posts events of 250 bytes to 100 streams of esdb-httpd
 *   http_load etcd PORT CONNECTIONS REQUESTS     puts 250 bytes under new keys, through etcd's JSON gateway
 *   http_load get PORT CONNECTIONS REQUESTS PATH gets an answer that has a Content-Length
 *   http_load follow PORT FOLLOWERS PID          follows a stream, and appends one event to it once all are idle
 *
 * Prints one JSON object: rate; or ms until the last follower has the event, and the server's resident memory in mb.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define SIZE 250
#define PATIENCE_MS 60000

struct client {
    int fd;
    long left; /* of the answer's body; -1: the head has not come */
};

static int epoll;
static const char *mode, *path;
static char answer[1 << 17];

static double now(void) {
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void open_client(struct client *c, long port) {
    struct sockaddr_in a = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct epoll_event e = {.events = EPOLLIN, .data.ptr = c};
    int on = 1;

    if ((c->fd = socket(AF_INET, SOCK_STREAM, 0)) < 0 || connect(c->fd, (struct sockaddr *)&a, sizeof a) != 0 ||
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &e) != 0)
        err(1, "connecting");
}

static void ask(struct client *c, const char *target, const char *header, const char *body) {
    char text[2048];
    int len = snprintf(text, sizeof text, "%s %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %zu\r\n\r\n%s",
                       *body ? "POST" : "GET", target, header, strlen(body), body);

    if (write(c->fd, text, (size_t)len) != len)
        err(1, "sending");
    c->left = -1;
}

static void ask_nth(struct client *c, long n) {
    static char filler[SIZE * 2];
    char body[1024] = "", target[64] = "/v3/kv/put";

    if (!filler[0])
        memset(filler, 'x', sizeof filler - 1);
    if (strcmp(mode, "append") == 0) {
        snprintf(target, sizeof target, "/streams/bench-%ld", n % 100);
        snprintf(body, sizeof body, "{\"event_type\":\"Bench\",\"data\":\"%.*s\"}", SIZE - 2, filler);
    } else if (strcmp(mode, "etcd") == 0) { /* digits are base 64, too */
        snprintf(body, sizeof body, "{\"key\":\"%08d%012ld\",\"value\":\"%.*s\"}", getpid(), n, SIZE / 3 * 4, filler);
    }
    ask(c, path ? path : target, "", body);
}

static struct client *next_ready(void) {
    static struct epoll_event events[256];
    static int count, at;

    if (at == count && (at = 0, count = epoll_wait(epoll, events, 256, PATIENCE_MS)) <= 0)
        errx(1, "no answer");
    return events[at++].data.ptr;
}

static long receive(const struct client *c) {
    ssize_t n = read(c->fd, answer, sizeof answer - 1);

    if (n <= 0)
        errx(1, "the server has closed a connection");
    answer[n] = '\0';
    return n;
}

/* Returns whether the answer is complete. Servers write its head in one piece. */
static bool take(struct client *c) {
    long n = receive(c);

    if (c->left < 0) {
        const char *end = strstr(answer, "\r\n\r\n"), *length = strstr(answer, "Content-Length: ");

        if (strncmp(answer, "HTTP/1.1 200", 12) != 0 || !end || !length)
            errx(1, "unexpected answer: %.400s", answer);
        c->left = strtol(length + 16, NULL, 10) + (end + 4 - answer);
    }
    return (c->left -= n) == 0;
}

static void load(struct client *clients, long count, long requests) {
    double begin = now();
    long asked = 0;

    for (; asked < count && asked < requests; asked++)
        ask_nth(&clients[asked], asked);
    for (long done = 0; done < requests;) {
        struct client *c = next_ready();

        if (take(c) && (done++, asked < requests))
            ask_nth(c, asked++);
    }
    printf("{\"rate\":%.1f}\n", (double)requests / (now() - begin));
}

static void await_all(long count, const char *text) {
    while (count > 0) {
        receive(next_ready());
        count -= strstr(answer, text) != NULL;
    }
}

static void follow(struct client *clients, long count, long port, const char *pid) {
    struct client writer;
    char name[64], line[256];
    double begin, mb = 0;
    FILE *status;

    for (long i = 0; i < count; i++)
        ask(&clients[i], "/streams/followed?from=end", "Accept: text/event-stream\r\n", "");
    await_all(count, "\nid: ");
    snprintf(name, sizeof name, "/proc/%s/status", pid);
    if (!(status = fopen(name, "r")))
        err(1, "%s", name);
    while (fgets(line, sizeof line, status))
        if (strncmp(line, "VmRSS:", 6) == 0)
            mb = strtod(line + 6, NULL) * 1024 / 1e6;
    fclose(status);
    open_client(&writer, port);
    begin = now();
    ask(&writer, "/streams/followed", "", "{\"event_type\":\"Awaited\"}");
    await_all(count, "Awaited");
    printf("{\"ms\":%.1f,\"mb\":%.1f}\n", (now() - begin) * 1000, mb);
}

int main(int argc, char **argv) {
    struct client *clients;
    struct rlimit limit;
    long port, count;

    if (argc < 5)
        errx(2, "usage: http_load append|etcd|get|follow PORT CONNECTIONS REQUESTS|PID [PATH]");
    mode = argv[1];
    path = argv[5];
    port = strtol(argv[2], NULL, 10);
    count = strtol(argv[3], NULL, 10);
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    if ((epoll = epoll_create1(0)) < 0 || !(clients = calloc((size_t)count, sizeof *clients)))
        err(1, "starting");
    for (long i = 0; i < count; i++)
        open_client(&clients[i], port);
    if (strcmp(mode, "follow") == 0)
        follow(clients, count, port, argv[4]);
    else
        load(clients, count, strtol(argv[4], NULL, 10));
    free(clients);
    return 0;
}
