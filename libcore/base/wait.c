#include "libcore/base/wait.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "libcore/base/error.h"
#include "libcore/base/warning.h"
#include "libcore/os/clock.h"

#define BRIEF_MS 1000 /* busy writers keep each other waiting this long */
#define MINUTE_MS 60000
#define QUIET_MS MINUTE_MS /* waits of one kind that follow each other this closely share one notice */

static const struct es_wait_policy *_Atomic policy; /* NULL: none */
static _Thread_local bool has_fixed_limits;
static _Atomic uint64_t quiet_until_ms[ES_WAIT_NOTICES];

void es_set_wait_policy(const struct es_wait_policy *p) {
    policy = p;
}

bool es_fix_wait_limits(bool are_fixed) {
    const bool before = has_fixed_limits;
    has_fixed_limits = are_fixed;
    return before;
}

struct es_wait es_wait_begin(uint64_t limit_ms) {
    return (struct es_wait){.began_ms = es_monotonic_ms(), .limit_ms = limit_ms, .is_fixed = has_fixed_limits};
}

static uint64_t limit_of(const struct es_wait *w) {
    const uint64_t of_process = policy && !w->is_fixed ? policy->limit_ms() : 0;
    return of_process > w->limit_ms ? of_process : w->limit_ms;
}

bool es_wait_is_lengthened(const struct es_wait *w) {
    return limit_of(w) > w->limit_ms;
}

uint64_t es_wait_left_ms(const struct es_wait *w) {
    const uint64_t waited_ms = es_monotonic_ms() - w->began_ms, limit_ms = limit_of(w);
    return waited_ms < limit_ms ? limit_ms - waited_ms : 0;
}

static bool has_listener(const struct es_wait *w) {
    return w->notice == ES_TELL_EVERYBODY || (w->notice == ES_TELL_IF_LENGTHENED && es_wait_is_lengthened(w)) ||
           (policy && es_is_watched());
}

static void announce(const char *reason, uint64_t limit_ms) {
    if (limit_ms > MINUTE_MS && limit_ms % MINUTE_MS == 0)
        es_notice("%s; waiting up to %" PRIu64 " minutes", reason, limit_ms / MINUTE_MS);
    else
        es_notice("%s; waiting up to %" PRIu64 " seconds", reason, (limit_ms + 999) / 1000);
}

bool es_wait_goes_on(const struct es_wait *w, const char *format, ...) {
    const uint64_t now = es_monotonic_ms(), waited_ms = now - w->began_ms;
    if (waited_ms >= w->limit_ms && waited_ms >= limit_of(w))
        return false;
    if (waited_ms >= BRIEF_MS && policy && !policy->is_wanted(waited_ms >= ES_USUAL_WAIT_MS + w->grace_ms))
        return false;
    if (waited_ms >= ES_USUAL_WAIT_MS && has_listener(w) &&
        atomic_exchange(&quiet_until_ms[w->notice], now + QUIET_MS) <= now) {
        char reason[ES_WARNING_ROOM];
        va_list args;
        va_start(args, format);
        vsnprintf(reason, sizeof reason, format, args);
        va_end(args);
        announce(reason, limit_of(w));
    }
    return true;
}
