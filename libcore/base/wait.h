/* wait.h: decides whether a wait for another process, a cluster or a server goes on.
 *
 * A wait lasts until its own limit or that of the process, whichever is later, unless the process wants to stop. After five seconds,
 * it says once what it waits for.
 *
 * The code that waits checks its condition and asks es_wait_goes_on() in turn. Only tools set a policy for their process
 * (cmd/options/long_running.h). In servers and other programs, each wait has its own limit. */
#ifndef ES_BASE_WAIT_H
#define ES_BASE_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#define ES_USUAL_WAIT_MS 5000
#define ES_LONG_WAIT_MS 600000

/* Who is told about a wait, besides a person who is watching a tool. */
enum es_wait_notice {
    ES_TELL_IF_LENGTHENED, /* everybody, if the limit of the process is the later one */
    ES_TELL_ONLY_A_PERSON, /* for a wait that is usual in a correct job */
    ES_TELL_EVERYBODY,
    ES_WAIT_NOTICES
};

struct es_wait {
    uint64_t began_ms; /* es_monotonic_ms() */
    uint64_t limit_ms;
    uint64_t grace_ms; /* a signal ends it this much later than others, because that leaves an outcome unknown */
    bool is_fixed;     /* the process cannot lengthen it: it is a probe, or its limit prevents a deadlock */
    enum es_wait_notice notice;
};

/* Returns a wait that begins now. */
struct es_wait es_wait_begin(uint64_t limit_ms);

/* Returns whether to go on. Ask again soon, so that a signal is noticed. The text is for the notice: it names the store and what is
 * waited for. */
bool es_wait_goes_on(const struct es_wait *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

bool es_wait_is_lengthened(const struct es_wait *w);
uint64_t es_wait_left_ms(const struct es_wait *w);

/* Sets whether the waits that this thread begins are fixed, for a caller whose time-out must hold in all the functions that it calls.
 * Returns the previous setting. */
bool es_fix_wait_limits(bool are_fixed);

/* Any thread that waits may call these. */
struct es_wait_policy {
    uint64_t (*limit_ms)(void); /* is asked only when a wait reaches five seconds or is about to fail */
    /* Is not asked about a brief wait. is_overdue: the wait has had the time that a process gets for its last work after a signal. */
    bool (*is_wanted)(bool is_overdue);
};

/* Applies to the whole process. The policy must remain valid. */
void es_set_wait_policy(const struct es_wait_policy *policy);

#endif
