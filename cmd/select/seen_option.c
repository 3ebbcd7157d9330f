#include "cmd/select/seen_option.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/output/events.h"
#include "cmd/process/served.h"
#include "cmd/select/query_options.h"

static const char *path;
static int fd = -1;
static char *condition; /* owned */

static int report(void) {
    cmd_message("--seen: %s: %s", path, strerror(errno));
    return ES_EXIT_SYSTEM;
}

void cmd_seen_clear(void) {
    path = cmd_text("seen");
    if (path && (*path == '\0' || strcmp(path, "-") == 0))
        cmd_usage_error("--seen needs the name of a file");
    if (path && (fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOCTTY, 0666)) < 0)
        exit(report());
}

bool cmd_seen_is_given(void) {
    return path || cmd_client_variable("SEEN");
}

int cmd_seen_begin(esdb *db, const struct esdb_query *q) {
    struct esdb_error err = {0};
    uint64_t us;

    if (!cmd_seen_is_given() || cmd_client_variable("ROUTE")) /* a route has made the condition itself */
        return 0;
    if (cmd_as_of_time(&us) && q->as_of == UINT64_MAX) {
        cmd_message("--seen: the store was still empty at the time of --as-of");
        return ES_EXIT_USAGE;
    }
    return cmd_report(esdb_seen(db, q, &condition, &err), &err);
}

int cmd_seen_write(struct esdb_text text) {
    if (cmd_is_served())
        cmd_served_send(RUN_SEEN, text);
    else if (path && (dprintf(fd, "%.*s\n", (int)text.len, text.at) < 0 || close(fd) != 0))
        return report();
    return 0;
}

int cmd_seen_end(int status) {
    status = cmd_finish_printing(status);
    if (condition) /* no decision may rest on an answer that --strict refuses */
        status = cmd_finish_warnings(status);
    if (condition && (status == 0 || status == ES_EXIT_NOT_FOUND)) {
        int failed = cmd_print_written();

        if (failed == 0)
            failed = cmd_seen_write(fmt_text(condition));
        status = failed ? failed : status;
    }
    free(condition);
    condition = NULL;
    return status;
}
