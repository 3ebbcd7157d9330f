/* status_line.c: see status_line.h. */
#include "cmd/process/status_line.h"

#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static atomic_bool is_shown;

static bool draw(const char *text) {
    return dprintf(STDERR_FILENO, "\r%s\033[K", text) >= 0;
}

bool cmd_status_line_show(const char *text) {
    const bool is_drawn = draw(text);

    is_shown = is_drawn;
    return is_drawn;
}

void cmd_status_line_clear(void) {
    if (atomic_exchange(&is_shown, false))
        (void)draw("");
}
