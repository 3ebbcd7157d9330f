/* tail_node.c: a follower of a replicated store cannot tell a quiet stream from a node that receives nothing, so it asks the
 * daemon while it waits. See tail.h. */
#include "cmd/process/served.h"
#include "cmd/select/consistency.h"
#include "cmd/tail/tail.h"
#include "libcore/ops/own_node.h"
#include "libcore/os/calls.h"
#include "libcore/os/thread.h"

struct pace {
    int interval_ms;
    uint64_t grace_ms; /* an outage this short is not worth acting on */
};

/* With the time in which a node misses its leader, the first adds up to less than a second. */
static const struct pace to_leave = {150, 300}, to_report = {500, 450};

static uint64_t next_ms;
static uint64_t failing_since_ms; /* 0: the node works */
static bool has_reported;

int cmd_tail_await_node(esdb *db, struct tail *t) {
    struct esdb_error err = {0};

    /* A subscription that follows begins with a claim, which needs the leader. */
    if ((t->name && !t->o.consume.once) || es_own_node_may_answer(db))
        return 0;
    t->waited_since_us = es_clock_us();
    return cmd_report(cmd_wait_in_touch(db, &err), &err);
}

static void look(esdb *db, const struct pace *pace, uint64_t now) {
    struct esdb_error why = {0};

    if (es_own_node_check(db, pace == &to_leave, &why) == 0) {
        if (has_reported)
            cmd_message("%s: this node receives events again", cmd_store_label(db));
        has_reported = false;
        failing_since_ms = 0;
        return;
    }
    if (failing_since_ms == 0)
        failing_since_ms = now;
    if (has_reported || cmd_stopped || es_monotonic_ms() - failing_since_ms < pace->grace_ms)
        return;
    if (pace == &to_leave)
        cmd_served_decline(why.text);
    es_warn(ES_WARN_STALE_NODE, "%s: %s; no new events arrive until that changes", cmd_store_label(db), why.text);
    has_reported = true;
}

void cmd_tail_watch_node(esdb *db, bool may_leave, int *timeout_ms) {
    const struct pace *pace = may_leave && cmd_client_variable("MAY_MOVE") ? &to_leave : &to_report;
    uint64_t now = es_monotonic_ms();

    if (!es_is_node(db) || cmd_stopped)
        return;
    if (now >= next_ms) {
        look(db, pace, now);
        now = es_monotonic_ms();
        next_ms = now + (uint64_t)pace->interval_ms;
    }
    if (next_ms - now < (uint64_t)*timeout_ms)
        *timeout_ms = (int)(next_ms - now);
}

static void *watch(void *db) {
    while (!cmd_stopped) {
        int timeout_ms = to_leave.interval_ms;

        cmd_tail_watch_node(db, true, &timeout_ms);
        es_sleep_ms(timeout_ms);
    }
    esdb_close(db);
    return NULL;
}

bool cmd_tail_leave_with_node(esdb *db) {
    pthread_t thread;
    esdb *own;

    if (!es_is_node(db) || !cmd_client_variable("MAY_MOVE") || esdb_open(esdb_path(db), ESDB_READ, &own, NULL) != 0)
        return false;
    if (es_thread_start(&thread, watch, own) != 0) {
        esdb_close(own);
        return false;
    }
    pthread_detach(thread);
    return true;
}
