/* progress.c: shows the progress of long work at a terminal: rate, share, remaining time. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "cmd/process/progress.h"

#include "cmd/process/sizes.h"
#include "cmd/process/status_line.h"

#define FIRST_MS 1000
#define EVERY_MS 200

void cmd_progress_begin(struct cmd_progress *p, const char *what) {
    *p = (struct cmd_progress){.what = what, .begin_ms = es_monotonic_ms(), .off = !isatty(STDERR_FILENO)};
}

/* Prints "512" or "1.2 M". */
static const char *name_count(double n, char out[CMD_SIZE_ROOM]) {
    static const char *const units[] = {"", " k", " M", " G", " T"};
    int i = 0;

    for (; n >= 1000 && i < 4; i++)
        n /= 1000;
    snprintf(out, CMD_SIZE_ROOM, i == 0 ? "%.0f%s" : "%.1f%s", n, units[i]);
    return out;
}

void cmd_progress_update(struct cmd_progress *p, uint64_t done, uint64_t total, bool bytes) {
    const char *(*name)(double, char[CMD_SIZE_ROOM]) = bytes ? cmd_size_short : name_count;
    char amount[CMD_SIZE_ROOM], rate[CMD_SIZE_ROOM], line[160];
    int len;

    if (p->off)
        return;

    uint64_t now = es_monotonic_ms(), spent = now - p->begin_ms;

    if (spent < FIRST_MS || now - p->shown_ms < EVERY_MS)
        return;
    p->shown_ms = now;
    name((double)done, amount);
    name((double)done * 1000 / (double)spent, rate);
    len = snprintf(line, sizeof line, "%s %s, %s/s", p->what, amount, rate);
    if (total > 0 && done > 0 && done <= total) {
        uint64_t left = (uint64_t)((double)spent * (double)(total - done) / (double)done / 1000 + 0.5);

        snprintf(line + len, sizeof line - (size_t)len, ", %d %%, %llu:%02u left",
                 (int)(100.0 * (double)done / (double)total), (unsigned long long)left / 60, (unsigned)(left % 60));
    }
    p->off = !cmd_status_line_show(line);
    p->visible = true;
}

void cmd_progress_end(struct cmd_progress *p) {
    if (p->visible)
        cmd_status_line_clear();
    p->visible = false;
}

void cmd_progress_of_read(struct cmd_progress *p, const struct esdb_query *q, uint64_t position, uint64_t end) {
    if (position > q->from_position && position <= end)
        cmd_progress_update(p, q->flags & ESDB_REVERSE ? end - position : position - q->from_position,
                            end - q->from_position, false);
}
