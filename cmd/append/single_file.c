/* single_file.c: see single_file.h. */
#include "cmd/append/single_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/append/file_patterns.h"
#include "cmd/common/cmd.h"
#include "libcore/base/shell_word.h"

static bool has_any_of(const char *names) {
    const struct cmd_given *g = cmd_command_line()->given;

    while (g && !es_has_word(names, g->row->name))
        g = g->next;
    return g != NULL;
}

bool cmd_has_single_file(void) {
    const struct cmd_given *g = cmd_first("files");

    return g && !cmd_next(g) && !strpbrk(g->value, CMD_WILDCARDS) &&
           !has_any_of("resume follow finished exclude dry-run reimport mark-read");
}

void cmd_open_single_file(void) {
    const char *path = cmd_text("files");

    if (freopen(path, "r", stdin))
        return;
    const int error = errno;

    cmd_message("--files %s: %s", ES_SHELL_WORD(path), strerror(error));
    exit(cmd_finish(error == ENOENT ? ES_EXIT_NOT_FOUND : esdb_exit_status(-error)));
}

void cmd_hint_at_repeated_file(void) {
    if (!has_any_of("idempotent skip-known source expect seen"))
        es_hint("another run appends %s again; only an import with --resume NAME remembers what it has read",
                ES_SHELL_WORD(cmd_text("files")));
}
