#include "libcore/base/helper.h"

#include <stdio.h>
#include <stdlib.h>

#include "libcore/os/child.h"

#ifndef ESDB_LIBEXECDIR
#define ESDB_LIBEXECDIR "/usr/local/libexec/esdb"
#endif

int es_find_helper(const char *name, const char *whose, char *path, size_t room, struct esdb_error *err) {
    const char *given = secure_getenv("ESDB_LIBEXEC");
    char folder[2048];
    if (given && *given) {
        int n = snprintf(path, room, "%s/%s", given, name);
        if (n < 0 || (size_t)n >= room || !es_can_execute(path))
            return es_fail(err, ESDB_EUSAGE, "%s the helper %s, which is not in '%.300s' ($ESDB_LIBEXEC)", whose, name,
                           given);
        return 0;
    }
    if (es_program_folder(folder, sizeof folder) == 0) {
        int n = snprintf(path, room, "%s/../libexec/esdb/%s", folder, name);
        if (n > 0 && (size_t)n < room && es_can_execute(path))
            return 0;
    }
    static const char *const installed[] = {ESDB_LIBEXECDIR, "/usr/libexec/esdb"};
    for (size_t i = 0; i < sizeof installed / sizeof *installed; i++) {
        int n = snprintf(path, room, "%s/%s", installed[i], name);
        if (n > 0 && (size_t)n < room && es_can_execute(path))
            return 0;
    }
    return es_fail(err, ESDB_EUSAGE,
                   "%s the helper %s, which is neither in ../libexec/esdb relative to this program nor in %s "
                   "(set $ESDB_LIBEXEC to its directory)",
                   whose, name, ESDB_LIBEXECDIR);
}
