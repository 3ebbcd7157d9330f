#include "libcore/base/long_wait.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "libcore/base/error.h"
#include "libcore/base/warning.h"
#include "libcore/os/clock.h"

#define MINUTE_MS 60000
#define QUIET_MS MINUTE_MS /* waits that follow each other this closely have one cause, and share one notice */

static _Atomic uint64_t longest_ms; /* 0: long waits are not allowed */
static bool (*wants_to_wait)(void);
static _Atomic uint64_t quiet_until_ms;

void es_allow_long_waits(uint64_t limit_ms, bool (*is_wanted)(void)) {
    wants_to_wait = is_wanted;
    longest_ms = limit_ms;
}

uint64_t es_long_wait_left_ms(const struct es_wait *w) {
    const uint64_t now = es_monotonic_ms(), end = w->began_ms + longest_ms;
    return now < end ? end - now : 0;
}

static void announce(const char *reason) {
    if (longest_ms > MINUTE_MS && longest_ms % MINUTE_MS == 0)
        es_notice("%s; waiting up to %" PRIu64 " minutes", reason, longest_ms / MINUTE_MS);
    else
        es_notice("%s; waiting up to %" PRIu64 " seconds", reason, (longest_ms + 999) / 1000);
}

bool es_wait_longer(const struct es_wait *w, const char *format, ...) {
    if (w->timeout_ms != ES_USUAL_WAIT_MS || es_long_wait_left_ms(w) == 0 || !wants_to_wait())
        return false;
    const uint64_t now = es_monotonic_ms();
    if (atomic_exchange(&quiet_until_ms, now + QUIET_MS) <= now) {
        char reason[ES_WARNING_ROOM];
        va_list args;
        va_start(args, format);
        vsnprintf(reason, sizeof reason, format, args);
        va_end(args);
        announce(reason);
    }
    return true;
}
