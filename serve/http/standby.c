/* standby.c: a second thread for the event loop, so that the first can leave it for a job.
 *
 * Exactly one of the two has the loop, unless it is vacant. Whoever leaves it sets a timer. If the job is not done when that
 * expires, the other thread takes the loop, and the two have changed places. */
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "serve/http/server.h"

#define VACANT_NS 5000000 /* the longest that other clients wait for the loop */

static atomic_bool is_vacant;
static int timer;
static void (*loop)(void);

void sv_leave_loop(void) {
    assert(!is_vacant);
    is_vacant = true;
    timerfd_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = VACANT_NS}, NULL);
}

void sv_enter_loop(void) {
    uint64_t expirations;

    while (!atomic_exchange(&is_vacant, false))
        if (read(timer, &expirations, sizeof expirations) < 0)
            assert(errno == EINTR);
}

static void *stand_by(void *unused) {
    (void)unused;
    sv_enter_loop();
    loop();
    sv_leave_loop();
    return NULL;
}

int sv_run_with_standby(void (*run)(void)) {
    pthread_t standby;

    loop = run;
    timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);

    int rc = timer < 0 ? errno : pthread_create(&standby, NULL, stand_by, NULL);

    if (rc != 0) {
        sv_options.message("cannot start a thread: %s", strerror(rc));
        return ES_EXIT_SYSTEM;
    }
    sv_options.notify("READY=1\nSTATUS=serving");
    loop();
    sv_leave_loop(); /* for the other thread, which then ends too */
    pthread_join(standby, NULL);
    close(timer);
    return 0;
}
