#include "libcore/os/read_budget.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "libcore/os/child.h"
#include "libcore/os/control_group.h"
#include "libcore/os/memory_budget.h"

#define THREADS_MAX 16u           /* more only wait for the memory, and for the reader */
#define EXPORT_THREADS_MAX 4u     /* nearly half of an export is work for the reader's own thread */
#define TASKS_SHARE 4u            /* a read takes a quarter of the free tasks */
#define TASKS_EACH 4u             /* a thread and a helper for the log, and the same for archives */
#define TASKS_SCARCE 8u           /* fewer are left to the helpers that a read cannot do without */
#define MEMORY_SHARE 8u           /* the log and the archives each get an eighth of the limit */
#define MEMORY_EACH (12u << 20)   /* for a thread, with what it reads ahead */
#define AHEAD_EACH (4u << 20)     /* two chunks of the usual size for a thread */
#define AHEAD_MIN (32u << 20)     /* lets a few threads work on large frames too */
#define ARCHIVES_MAX (192u << 20) /* enough for the archives of a dozen busy streams */

static uint64_t soft_limit(int resource) {
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : UINT64_MAX;
}

/* ---- cores ---- */

static void lower_to_quota(void *context, const char *directory, enum es_cgroup_version version) {
    unsigned *cores = context;
    char text[ES_KERNEL_TEXT_ROOM], *rest;
    if (!es_kernel_text(directory, version == ES_CGROUP_V1 ? "cpu.cfs_quota_us" : "cpu.max", text))
        return;
    const long long allowed = strtoll(text, &rest, 10); /* "max" or -1: no limit */
    if (version == ES_CGROUP_V1 && es_kernel_text(directory, "cpu.cfs_period_us", text))
        rest = text;
    const long long period = strtoll(rest, NULL, 10);
    if (allowed > 0 && period > 0 && (allowed - 1) / period < *cores)
        *cores = (unsigned)((allowed - 1) / period + 1);
}

unsigned es_cgroup_cores(const char *root, unsigned most) {
    es_cgroup_each(root, "cpu", lower_to_quota, &most);
    return most;
}

/* ---- tasks ---- */

static unsigned tasks_left(uint64_t limit, uint64_t used, unsigned most) {
    return limit > used ? (unsigned)MIN(limit - used, most) : 0;
}

static void lower_to_free_tasks(void *context, const char *directory, enum es_cgroup_version version) {
    unsigned *tasks = context;
    char text[ES_KERNEL_TEXT_ROOM];
    (void)version;
    if (!es_kernel_text(directory, "pids.max", text) || text[0] == 'm')
        return;
    const uint64_t limit = strtoull(text, NULL, 10);
    const uint64_t used = es_kernel_text(directory, "pids.current", text) ? strtoull(text, NULL, 10) : 0;
    *tasks = tasks_left(limit, used, *tasks);
}

unsigned es_cgroup_tasks(const char *root, unsigned most) {
    es_cgroup_each(root, "pids", lower_to_free_tasks, &most);
    return most;
}

/* The directory /proc/PID/task has two links, and one more for each thread. */
static uint64_t count_tasks_of_user(void) {
    const uid_t user = getuid();
    uint64_t count = 0;
    DIR *processes = opendir("/proc");
    if (!processes)
        return 0;
    for (const struct dirent *entry; (entry = readdir(processes));) {
        char path[PATH_MAX];
        struct stat st;
        const bool is_process = entry->d_name[0] >= '1' && entry->d_name[0] <= '9';
        snprintf(path, sizeof path, "/proc/%s/task", entry->d_name);
        if (is_process && stat(path, &st) == 0 && st.st_uid == user && st.st_nlink > 2)
            count += st.st_nlink - 2;
    }
    closedir(processes);
    return count;
}

/* Counting is slow, and needless if the user's limit has room for all tasks of the machine. */
unsigned es_free_tasks(unsigned most) {
    const uint64_t limit = soft_limit(RLIMIT_NPROC);
    struct sysinfo machine;
    if (sysinfo(&machine) != 0 || tasks_left(limit, machine.procs, most) < most)
        most = tasks_left(limit, count_tasks_of_user(), most);
    return es_cgroup_tasks("", most);
}

/* ---- the budget ---- */

static uint64_t memory_share(void) {
    const uint64_t group = es_memory_limit(), space = es_address_space(), data = soft_limit(RLIMIT_DATA);
    return MIN(group, MIN(space, data)) / MEMORY_SHARE;
}

/* Where memory or address space is scarce, the reader needs it more. */
static unsigned default_threads(unsigned cores, uint64_t memory, bool is_export) {
    if (es_memory_is_short() || es_address_space() != UINT64_MAX)
        return 0;
    const unsigned useful = MIN(cores, is_export ? EXPORT_THREADS_MAX : THREADS_MAX);
    return (unsigned)MIN(useful, memory / MEMORY_EACH);
}

struct es_read_budget es_read_budget(unsigned threads, bool is_export) {
    const unsigned cores = es_cgroup_cores("", (unsigned)es_cores());
    const uint64_t memory = memory_share();
    if (threads == 0)
        threads = default_threads(cores, memory, is_export);
    const unsigned tasks = es_free_tasks(MAX(threads * TASKS_EACH * TASKS_SHARE, TASKS_SCARCE));
    threads = tasks < TASKS_SCARCE ? 0 : MIN(threads, 1 + tasks / TASKS_SHARE / TASKS_EACH);
    const uint64_t ahead = MAX((uint64_t)threads * AHEAD_EACH, AHEAD_MIN);
    return (struct es_read_budget){.threads = threads,
                                   .has_spare_core = cores > 1 && tasks >= TASKS_SCARCE,
                                   .ahead_bytes = (size_t)MIN(memory, ahead),
                                   .archive_bytes = (size_t)MIN(memory, ARCHIVES_MAX)};
}
