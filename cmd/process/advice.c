/* advice.c: see advice.h. */
#include "cmd/process/advice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/process/process.h"
#include "libcore/base/shell_word.h"

/* Advice that always concerns the tool's own store, and has no operand for it. */
static const char *const commands[] = {"esdb-archive delete", "esdb-archive verify",   "esdb-link delete",
                                       "esdb-link info",      "esdb-proof checkpoint", "esdb-proof start",
                                       "esdb-proof verify",   "esdb-stream set",       "esdb-sub parked",
                                       "esdb-sub remove",     "esdb-sub seek"};

/* These speak of other stores too. */
static bool has_several_stores(const char *tool) {
    return strcmp(tool, "esdb-backup") == 0 || strcmp(tool, "esdb-httpd") == 0 || strcmp(tool, "esdb-raftd") == 0;
}

void cmd_add_store_to_advice(char *text, size_t size, const char *store) {
    const char *usual = getenv("ESDB_STORE");
    char option[ES_SHELL_WORD_ROOM + sizeof " -S "];

    if (!strstr(text, "esdb-") || strstr(text, " -S ") || (usual && strcmp(usual, store) == 0) ||
        has_several_stores(cmd_tool_name()))
        return;

    size_t len = (size_t)snprintf(option, sizeof option, " -S %s", ES_SHELL_WORD(store));

    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        for (char *at = text; (at = strstr(at, commands[i])) && strlen(text) + len < size; at += len) {
            at += strcspn(at, " ");
            memmove(at + len, at, strlen(at) + 1);
            memcpy(at, option, len);
        }
    }
}
