/* served.c: see served.h. */
#include "cmd/process/served.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "libcore/base/remote_wire.h"
#include "libcore/ops/own_node.h"

#define CONFIRM_MS 5000
#define ZONE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_+-.,:/<>"

static bool is_served, has_opened;

const char *cmd_client_variable(const char *name) {
    char full[64];

    snprintf(full, sizeof full, RUN_VARIABLE_PREFIX "%s", name);
    return getenv(full);
}

bool cmd_is_served(void) {
    return is_served;
}

/* ---- packets ---- */

static void write_all(const char *at, size_t len) {
    while (len > 0) {
        ssize_t n = write(STDOUT_FILENO, at, len);

        if (n < 0 && errno != EINTR)
            _exit(ES_EXIT_SYSTEM);
        at += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
    }
}

void cmd_served_send(char type, struct esdb_text text) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    char small[4096];

    es_packet_put_head(small, type, text.len);
    size_t joined = text.len <= sizeof small - ES_PACKET_HEAD ? text.len : 0;

    if (joined > 0)
        memcpy(small + ES_PACKET_HEAD, text.at, joined);
    pthread_mutex_lock(&mutex);
    write_all(small, ES_PACKET_HEAD + joined);
    write_all(text.at, text.len - joined);
    pthread_mutex_unlock(&mutex);
}

bool cmd_served_receive(struct sv_packet *out, bool waits) {
    static struct sv_packets control;

    while (!sv_packets_next(&control, out)) {
        ssize_t n;

        if (!waits && poll(&(struct pollfd){RUN_CONTROL_FD, POLLIN, 0}, 1, 0) <= 0)
            return false;
        if ((n = sv_packets_read(&control, RUN_CONTROL_FD)) == 0 || (n < 0 && errno != EINTR))
            _exit(ES_EXIT_SYSTEM);
    }
    return true;
}

bool cmd_served_message(struct esdb_text line) {
    if (has_opened)
        cmd_served_send(RUN_MESSAGE, line);
    return has_opened;
}

int cmd_served_check_input(size_t len) {
    const char *announced = cmd_client_variable("INPUT_SIZE");

    if (!announced || strtoull(announced, NULL, 10) == len)
        return 0;
    cmd_message("standard input ended after %zu of %s bytes; nothing was saved", len, announced);
    return ES_EXIT_UNAVAILABLE;
}

/* ---- the client's surroundings ---- */

/* A zone must not name a file. If this host does not know it, or knows it differently, the current offset has to do. */
static void take_zone(void) {
    const char *zone = cmd_client_variable("ZONE"), *given = cmd_client_variable("OFFSET");
    long offset = given ? strtol(given, NULL, 10) % 86400 : 0;
    bool is_name = zone && !zone[strspn(zone, ZONE_CHARACTERS)] && !strchr("/:.", zone[0]) && !strstr(zone, "..");
    time_t now = time(NULL);
    char fixed[64];
    struct tm tm;

    setenv("TZ", is_name ? zone : "UTC0", 1);
    tzset();
    if (localtime_r(&now, &tm) && tm.tm_gmtoff == offset)
        return;
    snprintf(fixed, sizeof fixed, "LOCAL%c%ld:%02ld", offset > 0 ? '-' : '+', labs(offset) / 3600,
             labs(offset) / 60 % 60);
    setenv("TZ", fixed, 1);
    tzset();
}

/* A newer client may know more names. */
static uint64_t warnings_in(const char *variable) {
    uint64_t set = 0;

    (void)es_warning_set_parse(fmt_text(cmd_client_variable(variable)), &set, NULL);
    return set;
}

void cmd_served_begin(void) {
    if (!(is_served = getenv(RUN_VARIABLE_PREFIX "SERVED")))
        return;
    fcntl(RUN_CONTROL_FD, F_SETFD, FD_CLOEXEC);
    es_audience()->silenced |= warnings_in("NO_WARN");
    es_audience()->heard |= warnings_in("WARNED");
    es_audience()->failed |= warnings_in("FAILED");
    take_zone();
    setenv("LC_ALL", cmd_client_variable("UTF8") ? "C.UTF-8" : "C", 1);
}

/* ---- the store ---- */

void cmd_served_decline(const char *why) {
    cmd_served_send(RUN_DECLINED, fmt_text(why));
    _exit(ES_EXIT_UNAVAILABLE);
}

static bool may_decline(void) {
    return is_served && cmd_client_variable("AT_ONCE");
}

static void decline_if_cut_off(esdb *db) {
    struct esdb_error why = {0};

    if (es_own_node_check(db, true, &why) != 0)
        cmd_served_decline(why.text);
}

int cmd_confirm(esdb *db, int timeout_ms, struct esdb_error *err) {
    uint64_t end_ms = es_monotonic_ms() + (uint64_t)timeout_ms;

    if (!may_decline())
        return esdb_confirm(db, timeout_ms, err);
    int rc = es_confirm_at_once(db, timeout_ms, err);

    if (rc == ESDB_EUNAVAILABLE && es_monotonic_ms() < end_ms)
        cmd_served_decline("the node has lost its daemon or its leader");
    return rc;
}

int cmd_served_opened(esdb *db) {
    struct esdb_error err = {0};

    es_append_for_token(db, cmd_client_variable("TOKEN"));
    if (!is_served)
        return 0;
    /* The client has parsed the same command line, and has printed the same warnings. */
    has_opened = ftruncate(STDERR_FILENO, 0) == 0 && lseek(STDERR_FILENO, 0, SEEK_SET) == 0;
    if (may_decline())
        decline_if_cut_off(db);
    return cmd_client_variable("CONFIRM") ? cmd_report(cmd_confirm(db, CONFIRM_MS, &err), &err) : 0;
}
