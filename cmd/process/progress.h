/* progress.h: a line on stderr at a terminal, after a second of work. */
#ifndef CMD_PROCESS_PROGRESS_H
#define CMD_PROCESS_PROGRESS_H

#include "cmd/process/process.h"

struct cmd_progress {
    const char *what; /* "appended", "verified" */
    uint64_t begin_ms, shown_ms;
    bool off, visible;
};
void cmd_progress_begin(struct cmd_progress *p, const char *what);
/* total 0: unknown. `bytes`: shown as sizes, otherwise as counts. Cheap; call often. */
void cmd_progress_update(struct cmd_progress *p, uint64_t done, uint64_t total, bool bytes);
void cmd_progress_end(struct cmd_progress *p); /* clears the line; call before any message */

/* Updates it for a query that has got to a position. `end`: the position after its range. */
void cmd_progress_of_read(struct cmd_progress *p, const struct esdb_query *q, uint64_t position, uint64_t end);

#endif
