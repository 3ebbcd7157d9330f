/* long_running.c: see long_running.h. */
#include "cmd/options/long_running.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/options/config_options.h"
#include "cmd/process/notify.h"
#include "cmd/process/served.h"
#include "libcore/base/long_wait.h"
#include "libcore/options/value.h"

#define LIMIT_MAX_MS 3600000 /* as in the configuration; a client could send more */

static _Thread_local bool feeds_watchdog;

static uint64_t limit_ms(void) {
    const char *text = cmd_is_served() ? cmd_client_variable("TIMEOUT") : cmd_configured_timeout();
    struct esdb_error err = {0};
    uint64_t ms;

    if (!text || es_parse_duration(text, &ms, &err) != 0)
        return ES_LONG_WAIT_MS;
    return ms < LIMIT_MAX_MS ? ms : LIMIT_MAX_MS;
}

static bool is_running(void) {
    if (feeds_watchdog)
        cmd_notify_alive(&(int){0});
    return !cmd_stopped;
}

void cmd_wait_up_to(uint64_t timeout_ms) {
    feeds_watchdog = true;
    es_allow_long_waits(timeout_ms, is_running);
}

void cmd_wait_long(void) {
    cmd_wait_up_to(limit_ms());
}

int cmd_first_timeout_ms(void) {
    const uint64_t ms = limit_ms();

    return ms < ES_USUAL_WAIT_MS ? (int)ms : ES_USUAL_WAIT_MS;
}

bool cmd_input_is_pipe(void) {
    struct stat st;

    return fstat(STDIN_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode));
}

static bool is_fed_by_writer(void) {
    static atomic_bool had_writer;

    if (!had_writer && cmd_input_is_pipe() && poll(&(struct pollfd){STDIN_FILENO, POLLRDHUP, 0}, 1, 0) == 0)
        had_writer = true;
    return had_writer && !cmd_stopped;
}

void cmd_wait_long_for_pipe(void) {
    es_allow_long_waits(ES_LONG_WAIT_MS, is_fed_by_writer);
}
