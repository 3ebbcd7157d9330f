/* pressure_level.c: the level of memory pressure of this process. See esdb/pressure.h. */
#include "libcore/observe/pressure_level.h"

#include <errno.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "libcore/observe/spans.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/pressure_files.h"
#include "libcore/os/spawn.h"

#define TURN_MS 5000u     /* for which postponed work runs */
#define COMMAND_MS 60000u /* after which the command is killed */
#define LATELY_MS 10000u  /* see es_pressure_was_low_lately() */

static _Atomic bool is_watching;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct esdb_memory_settings settings;
    struct esdb_memory now;
    uint64_t interval_ms, next_ms, changed_ms;
    uint64_t trusted_ms;              /* until when the last measurement counts as recent */
    enum esdb_memory_level commanded; /* the level that the command was last started for */
    pid_t command;                    /* its process; 0: none */
    uint64_t command_ms;
} watch;

const char *esdb_memory_level_name(enum esdb_memory_level level) {
    if (level == ESDB_MEMORY_CRITICAL)
        return "critical";
    return level == ESDB_MEMORY_ELEVATED ? "elevated" : "normal";
}

void esdb_memory_settings_init(struct esdb_memory_settings *s) {
    *s = (struct esdb_memory_settings){.elevated = 70, .critical = 85, .hysteresis = 5, .stall = 20, .wait_ms = 30000};
}

/* ---- deciding ---- */

/* held: the level was reached before, and so ends only at the lower thresholds. */
static bool reaches(const struct esdb_memory_settings *s, const struct esdb_memory *m, unsigned percent, unsigned stall,
                    bool held) {
    return (m->limit > 0 && (double)m->used * 100 >= (double)m->limit * (percent - (held ? s->hysteresis : 0))) ||
           (s->stall > 0 && stall >= s->stall * (held ? 50 : 100));
}

enum esdb_memory_level es_pressure_level(const struct esdb_memory_settings *s, const struct esdb_memory *m,
                                         enum esdb_memory_level before) {
    if (reaches(s, m, s->critical, m->stall_full, before == ESDB_MEMORY_CRITICAL))
        return ESDB_MEMORY_CRITICAL;
    return reaches(s, m, s->elevated, m->stall_some, before != ESDB_MEMORY_NORMAL) ? ESDB_MEMORY_ELEVATED
                                                                                   : ESDB_MEMORY_NORMAL;
}

bool es_pressure_defers(const struct esdb_memory_settings *s, uint64_t critical_ms) {
    return critical_ms < s->wait_ms || critical_ms % (s->wait_ms + TURN_MS) < s->wait_ms;
}

int esdb_memory_measure(const struct esdb_memory_settings *s, struct esdb_memory *out, struct esdb_error *err) {
    struct esdb_memory m;
    if (s->hysteresis >= s->elevated || s->elevated > s->critical || s->critical > 100 || s->stall > 100)
        return es_fail(err, ESDB_EUSAGE,
                       "memory thresholds must satisfy hysteresis (%u) < elevated (%u) <= critical (%u) <= 100 and "
                       "stall (%u) <= 100",
                       s->hysteresis, s->elevated, s->critical, s->stall);
    if (!es_pressure_read(s->cgroup, &m))
        return es_fail(err, ESDB_EUSAGE, "%s: not a control group with the memory controller", s->cgroup);
    m.level = es_pressure_level(s, &m, ESDB_MEMORY_NORMAL);
    *out = m;
    return 0;
}

/* ---- the command: one at a time, so that the last one is for the current level ---- */

/* Starts the command with these variables added, and its output on standard error. It may outlive the calling thread. */
static int spawn(char variables[4][64], pid_t *pid) {
    size_t inherited = 0;
    while (environ && environ[inherited])
        inherited++;
    char **environment = calloc(inherited + 4 + 1, sizeof *environment);
    if (!environment)
        return -ENOMEM;
    for (size_t i = 0; i < inherited + 4; i++) /* in a shell, the last one of a name holds */
        environment[i] = i < inherited ? environ[i] : variables[i - inherited];
    const struct es_spawn shell = {.program = "/bin/sh",
                                   .argv = (char *[]){"sh", "-c", (char *)watch.settings.command, NULL},
                                   .environment = environment,
                                   .fds = (const int[]){ES_FD_NULL, STDERR_FILENO},
                                   .fd_count = 2,
                                   .group = ES_OWN_GROUP};
    int rc = es_spawn(&shell, pid);
    free(environment);
    return rc;
}

static void start_command(uint64_t now_ms) {
    char text[4][64];
    snprintf(text[0], sizeof text[0], "ESDB_MEMORY_LEVEL=%s", esdb_memory_level_name(watch.now.level));
    snprintf(text[1], sizeof text[1], "ESDB_MEMORY_PREVIOUS=%s", esdb_memory_level_name(watch.commanded));
    snprintf(text[2], sizeof text[2], "ESDB_MEMORY_USED=%llu", (unsigned long long)watch.now.used);
    snprintf(text[3], sizeof text[3], "ESDB_MEMORY_LIMIT=%llu", (unsigned long long)watch.now.limit);
    int rc = spawn(text, &watch.command);
    if (rc < 0)
        es_warn(ES_WARN_UNNAMED, "cannot start the memory pressure command: %s", es_strerror(-rc));
    watch.command_ms = now_ms;
    watch.commanded = watch.now.level;
}

static void check_command(uint64_t now_ms) {
    int status = 0; /* stays so if somebody else has collected it */
    if (watch.command && es_command_ended(watch.command, &status)) {
        watch.command = 0;
        if (WIFSIGNALED(status))
            es_warn(ES_WARN_UNNAMED, "the memory pressure command was killed by signal %d", WTERMSIG(status));
        else if (status != 0)
            es_warn(ES_WARN_UNNAMED, "the memory pressure command exited with status %d", WEXITSTATUS(status));
    }
    if (watch.command && now_ms - watch.command_ms >= COMMAND_MS)
        es_command_kill(watch.command);
    if (!watch.command && watch.settings.command && watch.commanded != watch.now.level)
        start_command(now_ms);
}

/* ---- watching ---- */

/* Only the critical level has effects that a user notices; many healthy machines are always elevated. */
static void report(const struct esdb_memory *m, enum esdb_memory_level before) {
    char usage[64] = "";
    if (m->limit > 0)
        snprintf(usage, sizeof usage, "%llu of %llu MiB used, ", (unsigned long long)(m->used >> 20),
                 (unsigned long long)(m->limit >> 20));
    if (m->level == ESDB_MEMORY_CRITICAL || before == ESDB_MEMORY_CRITICAL)
        es_notice("memory pressure is %s: %sstalled %u%% of the time", esdb_memory_level_name(m->level), usage,
                  m->stall_some / 100);
    esdb_telemetry_note(&(struct esdb_span){.op = "memory"},
                        ESDB_FIELDS(ES_WORD("level", esdb_memory_level_name(m->level)),
                                    ES_WORD("previous", esdb_memory_level_name(before)), ES_COUNT("used", m->used),
                                    ES_COUNT("limit", m->limit), ES_COUNT("changes", m->changes)));
}

static void look(uint64_t now_ms) {
    enum esdb_memory_level before = watch.now.level;
    struct esdb_memory m;
    es_pressure_read(watch.settings.cgroup, &m); /* a group that was removed has no pressure */
    m.level = es_pressure_level(&watch.settings, &m, before);
    m.changes = watch.now.changes + (m.level != before);
    watch.now = m;
    watch.next_ms = now_ms + watch.interval_ms;
    watch.trusted_ms = now_ms + LATELY_MS;
    if (m.level != before) {
        watch.changed_ms = now_ms;
        report(&m, before);
    }
    struct es_audience *caller = es_audience_swap(NULL); /* the command belongs to the process */
    check_command(now_ms);
    es_audience_swap(caller);
}

int es_pressure_watch(const struct esdb_memory_settings *s, uint64_t interval_ms, struct esdb_error *err) {
    struct esdb_memory m;
    int rc = s ? esdb_memory_measure(s, &m, err) : 0;
    if (rc < 0)
        return rc;
    pthread_mutex_lock(&lock);
    if (s)
        watch.settings = *s;
    watch.interval_ms = interval_ms;
    watch.next_ms = s ? 0 : UINT64_MAX; /* a thread may be waiting for the lock, and the old strings go away */
    watch.trusted_ms = 0;
    is_watching = s != NULL;
    pthread_mutex_unlock(&lock);
    return 0;
}

int esdb_memory_watch(const struct esdb_memory_settings *s, struct esdb_error *err) {
    return es_pressure_watch(s, ES_PRESSURE_LOOK_MS, err);
}

/* Takes the lock, and measures if that is due. Returns the time. */
static uint64_t lock_current(void) {
    pthread_mutex_lock(&lock);
    uint64_t now_ms = es_monotonic_ms();
    if (now_ms >= watch.next_ms)
        look(now_ms);
    return now_ms;
}

enum esdb_memory_level esdb_memory_level(struct esdb_memory *out) {
    struct esdb_memory m = {.source = "none"};
    if (is_watching) {
        lock_current();
        m = watch.now;
        pthread_mutex_unlock(&lock);
    }
    if (out)
        *out = m;
    return m.level;
}

bool es_pressure_was_low_lately(void) {
    pthread_mutex_lock(&lock);
    const bool is_settled = watch.now.level == ESDB_MEMORY_NORMAL && !watch.command;
    const bool was_low = is_watching && is_settled && es_monotonic_ms() < watch.trusted_ms;
    pthread_mutex_unlock(&lock);
    return was_low;
}

bool esdb_memory_defers(void) {
    if (!is_watching)
        return false;
    uint64_t critical_ms = lock_current();
    critical_ms -= watch.changed_ms;
    bool defers = watch.now.level == ESDB_MEMORY_CRITICAL && es_pressure_defers(&watch.settings, critical_ms);
    pthread_mutex_unlock(&lock);
    return defers;
}

void es_pressure_wait(void) {
    if (esdb_memory_defers())
        es_notice("waiting for memory pressure to ease");
    while (esdb_memory_defers())
        es_sleep_ms(ES_PRESSURE_NAP_MS);
}
