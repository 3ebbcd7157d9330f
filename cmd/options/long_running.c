/* long_running.c: see long_running.h. */
#include "cmd/options/long_running.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/config/config_keys.h"
#include "cmd/options/config_options.h"
#include "cmd/options/parser.h"
#include "cmd/process/notify.h"
#include "cmd/process/served.h"
#include "libcore/base/wait.h"
#include "libcore/options/value.h"

#define LIMIT_MAX_MS 3600000 /* as in the configuration; a client could send more */
#define SAME_SIGNAL_MS 250   /* timeout(1) sends its signal twice: to the process, and to its group */

static _Thread_local bool feeds_watchdog;
static _Atomic uint64_t chosen_ms;
static bool has_policy;

static void set_policy(const struct es_wait_policy *policy) {
    has_policy = true;
    es_set_wait_policy(policy);
}

/* ---- limits ---- */

static uint64_t configured_ms(uint64_t default_ms) {
    const char *text = cmd_is_served() ? cmd_client_variable("TIMEOUT") : cmd_configured_timeout();
    struct esdb_error err = {0};
    uint64_t ms;

    if (!text || es_parse_duration(text, &ms, &err) != 0)
        return default_ms;
    return ms < LIMIT_MAX_MS ? ms : LIMIT_MAX_MS;
}

static uint64_t chosen_limit_ms(void) {
    return chosen_ms;
}

static bool is_wanted(bool is_overdue) {
    if (feeds_watchdog)
        cmd_notify_alive(&(int){0});
    return !cmd_stopped || !is_overdue;
}

static const struct es_wait_policy until_signal = {chosen_limit_ms, is_wanted};

void cmd_keep_own_limits(void) {
    chosen_ms = 0;
    set_policy(&until_signal);
}

/* The option overrides the configuration. */
static uint64_t requested_ms(void) {
    if (!es_has_word(cmd_key_find("defaults.timeout")->tools, cmd_tool_name()) || !cmd_was_given("timeout"))
        return configured_ms(0);
    const uint64_t ms = cmd_value("timeout", es_parse_duration, 0);

    return ms < LIMIT_MAX_MS ? ms : LIMIT_MAX_MS;
}

/* Two tools are for monitoring, and a client with several addresses would rather try the next one. */
void cmd_wait_as_configured(void) {
    if (has_policy)
        return;
    cmd_keep_own_limits();
    if (!es_has_word("esdb-cluster esdb-stat", cmd_tool_name()) && !cmd_client_variable("MAY_MOVE"))
        chosen_ms = requested_ms();
}

void cmd_wait_up_to(uint64_t timeout_ms) {
    feeds_watchdog = true;
    chosen_ms = timeout_ms;
    set_policy(&until_signal);
}

void cmd_wait_long(void) {
    cmd_wait_up_to(configured_ms(ES_LONG_WAIT_MS));
}

int cmd_first_timeout_ms(void) {
    const uint64_t ms = configured_ms(ES_USUAL_WAIT_MS);

    return ms < ES_USUAL_WAIT_MS ? (int)ms : ES_USUAL_WAIT_MS;
}

/* ---- an import with a time-out of its own ---- */

static atomic_bool has_second_signal;

static void on_second_signal(int number) {
    (void)number;
    has_second_signal = true;
}

static void catch_second_signal(int number) {
    struct sigaction was;

    if (sigaction(number, NULL, &was) == 0 && was.sa_handler != SIG_IGN)
        sigaction(number, &(struct sigaction){.sa_handler = on_second_signal}, NULL);
}

static bool is_wanted_by_import(bool is_overdue) {
    static _Thread_local uint64_t stopped_ms;
    static atomic_bool has_said;

    (void)is_overdue;
    if (!cmd_stopped)
        return true;
    if (stopped_ms == 0)
        stopped_ms = es_monotonic_ms();
    if (es_monotonic_ms() - stopped_ms >= SAME_SIGNAL_MS && !atomic_exchange(&has_said, true)) {
        catch_second_signal(SIGINT);
        catch_second_signal(SIGTERM);
        cmd_message("still waiting to store what was read; a second signal ends the wait");
    }
    return !has_second_signal;
}

void cmd_wait_until_second_signal(void) {
    static const struct es_wait_policy policy = {chosen_limit_ms, is_wanted_by_import};

    set_policy(&policy);
}

/* ---- an import from a pipe ---- */

bool cmd_input_is_pipe(void) {
    struct stat st;

    return fstat(STDIN_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode));
}

static uint64_t pipe_limit_ms(void) {
    static atomic_bool had_writer;

    if (!had_writer && cmd_input_is_pipe() && poll(&(struct pollfd){STDIN_FILENO, POLLRDHUP, 0}, 1, 0) == 0)
        had_writer = true;
    return had_writer ? ES_LONG_WAIT_MS : 0;
}

void cmd_wait_long_for_pipe(void) {
    static const struct es_wait_policy policy = {pipe_limit_ms, is_wanted};

    set_policy(&policy);
}
