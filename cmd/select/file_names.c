/* file_names.c: see file_names.h. */
#include "cmd/select/file_names.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/options/parser.h"
#include "cmd/process/served.h"

#define FILES_ROOM 2048

const char *cmd_file_operands(void) {
    static char files[FILES_ROOM] = "\n";
    const struct cmd_args *args = cmd_command_line()->args;
    size_t len = 1;

    if (!es_is_watched())
        return NULL;
    for (int i = 0; i < args->count; i++)
        if (strlen(args->operands[i]) + 1 < sizeof files - len && access(args->operands[i], F_OK) == 0)
            len += (size_t)snprintf(files + len, sizeof files - len, "%s\n", args->operands[i]);
    return len > 1 ? files : NULL;
}

void cmd_hint_at_file_names(esdb *db, const struct esdb_query *q) {
    const char *files = cmd_is_served() ? cmd_client_variable("FILES") : cmd_file_operands();
    struct esdb_stream_info info;
    char line[FILES_ROOM];

    for (size_t i = 0; files && !(q->flags & ESDB_REGEX) && i < q->stream_count; i++) {
        struct esdb_text name = q->streams[i];

        snprintf(line, sizeof line, "\n%.*s\n", (int)name.len, name.at);
        if (strstr(files, line) && esdb_stream_info(db, name, &info, NULL) == ESDB_ENOTFOUND) {
            es_hint("%.*s is a file, and no stream has that name; if the shell has expanded a pattern, "
                    "put the pattern in quotes, and give it to esdb-tail with --change",
                    (int)name.len, name.at);
            return;
        }
    }
}
