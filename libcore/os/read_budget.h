/* read_budget.h: how many threads and helpers a read may use, and how much it may read ahead.
 *
 * A tool is one command of a pipeline, so what only makes it faster gets a small share of the memory limit and of the tasks that are still free. */
#ifndef ES_OS_READ_BUDGET_H
#define ES_OS_READ_BUDGET_H

#include <stdbool.h>
#include <stddef.h>

struct es_read_budget {
    unsigned threads;     /* including the reader's own, each with a helper if needed; 0: do not read ahead */
    bool has_spare_core;  /* and a task for it: for a second jq helper, or a thread that writes the output */
    size_t ahead_bytes;   /* of events that threads have taken from the log */
    size_t archive_bytes; /* of events from archives */
};

/* `threads` is the number that the user has asked for, which only the limit on tasks reduces; 0: none. An export is a read that neither filters nor computes. */
struct es_read_budget es_read_budget(unsigned threads, bool is_export);

/* Returns how many more threads and processes pids.max and RLIMIT_NPROC allow, as far as the process can see, and at most `most`. */
unsigned es_free_tasks(unsigned most);

/* Return how many cores the control groups let the process keep busy (rounded up), and how many more tasks they allow. Both are at most `most`. /proc and /sys are below `root`. */
unsigned es_cgroup_cores(const char *root, unsigned most);
unsigned es_cgroup_tasks(const char *root, unsigned most);

#endif
