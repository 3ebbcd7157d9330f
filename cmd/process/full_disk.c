#include "cmd/process/full_disk.h"

#include <string.h>

#include "cmd/process/process.h"
#include "libcore/base/shell_word.h"
#include "libcore/os/calls.h"

static const char *store;

void cmd_full_disk_watch(const char *path) {
    store = path;
}

void cmd_full_disk_advise(const struct esdb_error *err) {
    /* The full disk may also be that of a temporary file, or of archives elsewhere. Those are no files of the store. */
    if (!es_is_full(err->code) || !store || !err->file[0])
        return;
    if (strcmp(err->file, "head") == 0) /* without it, not even a scavenge can write */
        cmd_message("free some space on this disk: delete other files, or snapshots of the file system");
    else if (strcmp(err->file, "archive") == 0)
        cmd_message("put the archives on another disk with --archive=DIRECTORY, or free some space on this one");
    else if (strcmp(cmd_tool_name(), "esdb-scavenge") == 0)
        cmd_message(
            "a scavenge needs space for what remains of one segment: add --compress, remove more events, "
            "delete other files, or stop the store's programs and move %s to a larger disk; then scavenge again",
            ES_SHELL_WORD(store));
    else
        cmd_message("to free space, delete other files, run the store's usual scavenge, or remove old events with: "
                    "esdb-scavenge -S %s --keep N STREAM",
                    ES_SHELL_WORD(store));
}
