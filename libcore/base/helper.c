#include "libcore/base/helper.h"

#include <stdio.h>
#include <stdlib.h>

#include "libcore/os/child.h"

#ifndef ESDB_LIBEXECDIR
#define ESDB_LIBEXECDIR "/usr/local/libexec/esdb"
#endif

static bool is_in(const char *folder, const char *below, const char *name, char *path, size_t room) {
    int n = snprintf(path, room, "%s/%s%s", folder, below, name);
    return n > 0 && (size_t)n < room && es_can_execute(path);
}

int es_find_helper(const char *name, const char *whose, char *path, size_t room, struct esdb_error *err) {
    const char *given = secure_getenv("ESDB_LIBEXEC");
    char folder[2048];
    if (given && *given) {
        if (!is_in(given, "", name, path, room))
            return es_fail(err, ESDB_EUSAGE, "%s the helper %s, which is not in '%.300s' ($ESDB_LIBEXEC)", whose, name,
                           given);
        return 0;
    }
    if ((es_program_folder(folder, sizeof folder) == 0 && is_in(folder, "../libexec/esdb/", name, path, room)) ||
        is_in(ESDB_LIBEXECDIR, "", name, path, room) || is_in("/usr/libexec/esdb", "", name, path, room))
        return 0;
    return es_fail(err, ESDB_EUSAGE,
                   "%s the helper %s, which is neither in ../libexec/esdb relative to this program nor in %s "
                   "(set $ESDB_LIBEXEC to its directory)",
                   whose, name, ESDB_LIBEXECDIR);
}
