/* loop.c: the event loop of esdb-httpd, and its signals. See server.h. */
#include <errno.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "serve/http/log_file.h"
#include "serve/http/server.h"

#define GRACE_MS 10000 /* for running requests, after a signal to end */
#define TICK_MS 1000
#define EVENTS_MAX 256
#define OWN_DESCRIPTORS 512u /* for stores and tools */

/* What a descriptor in the epoll set stands for, in the low bits of the pointer to its exchange. */
enum { AWAITED, CLIENT, SIGNALS, WAKE, LINGERING, KIND_MASK = 7 };

struct http_options sv_options;
const struct http_guard *sv_guard;

static int epoll = -1, signals = -1, wake = -1;
static uint64_t stop_ms; /* when running requests are abandoned; 0: no signal has come */

int sv_report(int rc, const struct esdb_error *err) {
    if (rc != 0)
        sv_options.message("%s", err && err->code != 0 ? err->text : esdb_strerror(rc));
    return esdb_exit_status(rc);
}

static void watch(int fd, uint32_t events, const struct http_exchange *x, unsigned kind) {
    struct epoll_event e = {.events = events, .data.u64 = (uintptr_t)x | kind};

    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &e) != 0)
        sv_options.message("epoll_ctl: %s", strerror(errno));
}

void sv_watch_fd(int fd, struct http_exchange *x) {
    watch(fd, EPOLLIN, x, AWAITED);
}

/* libmicrohttpd does not watch suspended connections. */
void sv_watch_client(struct http_exchange *x) {
    if (!x->is_watched)
        watch(x->peer->fd, EPOLLRDHUP | EPOLLONESHOT, x, CLIENT);
    x->is_watched = true;
}

void sv_watch_lingering(int fd) {
    watch(fd, EPOLLIN, NULL, LINGERING);
}

void sv_unwatch(int fd) {
    epoll_ctl(epoll, EPOLL_CTL_DEL, fd, NULL);
}

void sv_wake_loop(void) {
    eventfd_write(wake, 1);
}

/* ---- signals ---- */

static void reload(void) {
    struct esdb_error err = {0};
    int status = sv_options.reload_memory(&err);

    if (status != 0)
        sv_options.message("%s; keeping the previous memory settings", err.text);
    status |= sv_reload_tls();
    status |= sv_load_stores();
    sv_reopen_log();
    sv_options.message(status == 0 ? "reloaded" : "reloaded with errors; what could not be loaded is unchanged");
}

static void take_signal(void) {
    struct signalfd_siginfo info;

    if (read(signals, &info, sizeof info) != sizeof info)
        return;
    if (info.ssi_signo == SIGHUP) {
        if (stop_ms == 0)
            reload();
    } else if (stop_ms != 0) {
        stop_ms = 1;
    } else {
        stop_ms = es_monotonic_ms() + GRACE_MS;
        sv_options.notify("STOPPING=1");
        sv_stop_listening();
        sv_remove_sockets();
        sv_wind_down(false);
    }
}

/* ---- the loop ---- */

/* No exchange in `events` is freed meanwhile: that needs its connection to be closed, which only the daemons do. */
static void wait_for_something(int timeout_ms) {
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(epoll, events, EVENTS_MAX, timeout_ms);
    bool must_drain = false;

    for (int i = 0; i < count; i++) {
        struct http_exchange *x = (struct http_exchange *)(uintptr_t)(events[i].data.u64 & ~(uint64_t)KIND_MASK);
        unsigned kind = events[i].data.u64 & KIND_MASK;

        if (kind == SIGNALS)
            take_signal();
        else if (kind == CLIENT)
            sv_abandon(x);
        else if (kind == LINGERING)
            must_drain = true;
        else if (x && x->state == HTTP_WAITING)
            sv_wake(x, false);
    }
    if (must_drain)
        sv_drain_lingering();
}

static void run(void) {
    uint64_t tick_ms = 0;

    for (;;) {
        uint64_t now = es_monotonic_ms();
        int timeout_ms, timer_ms;

        if (now >= tick_ms) {
            sv_close_idle(now);
            sv_drain_lingering();
            sv_check_stores();
            esdb_memory_level(NULL); /* notices a change while there are no requests */
            tick_ms = now + TICK_MS;
        }
        if (stop_ms != 0 && now >= stop_ms)
            sv_wind_down(true);
        sv_collect();
        sv_wake_due();
        timeout_ms = sv_run_daemons();
        if ((timer_ms = sv_next_timer()) < timeout_ms)
            timeout_ms = timer_ms;
        if (stop_ms != 0 && sv_counts.exchanges == 0)
            return;
        sv_options.notify_alive(&timeout_ms);
        wait_for_something(timeout_ms);
    }
}

/* Raises the limit on descriptors as far as allowed, and lowers the limit on connections to fit. */
static void fit_descriptors(void) {
    struct rlimit limit;
    rlim_t room;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    room = limit.rlim_cur > 2 * OWN_DESCRIPTORS ? limit.rlim_cur - OWN_DESCRIPTORS : limit.rlim_cur / 2;
    if (room < sv_options.connections_max)
        sv_options.connections_max = (unsigned)room;
}

/* Otherwise glibc gives the memory of most answers back to the kernel, and the next one takes page faults for it. Freeing a
 * mapped block raises its thresholds to that size (mallopt(3)), and unlike mallopt() leaves them free to adapt. */
static void keep_memory_of_answers(void) {
    void *volatile block = malloc(4 * HTTP_PART_SIZE);

    free(block);
}

static int open_loop(void) {
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGHUP);
    signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    sigaddset(&set, SIGUSR1);
    sigprocmask(SIG_BLOCK, &set, NULL);
    signal(SIGPIPE, SIG_IGN);
    if (signals < 0 || (epoll = epoll_create1(EPOLL_CLOEXEC)) < 0 ||
        (wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0) {
        sv_options.message("cannot start the event loop: %s", strerror(errno));
        return ES_EXIT_SYSTEM;
    }
    watch(signals, EPOLLIN, NULL, SIGNALS);
    watch(wake, EPOLLIN | EPOLLET, NULL, WAKE); /* every write is an edge, so it is never read */
    return 0;
}

int sv_run(const struct http_options *options, const struct http_guard *guard) {
    int status;

    sv_options = *options;
    sv_guard = guard;
    fit_descriptors();
    keep_memory_of_answers();
    sv_options.notify("STATUS=starting"); /* takes its socket out of the environment before there are threads */
    if ((status = open_loop()) == 0 && (status = sv_start_workers()) == 0 && (status = sv_load_stores()) == 0 &&
        (status = sv_open_log()) == 0 && (status = sv_listen()) == 0) {
        sv_options.notify("READY=1\nSTATUS=serving");
        run();
    }
    sv_stop_daemons();
    sv_remove_sockets();
    sv_stop_workers();
    sv_close_stores();
    sv_close_log();
    return status;
}
