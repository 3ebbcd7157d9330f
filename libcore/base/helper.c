#include "libcore/base/helper.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/os/child.h"
#include "libcore/os/library_folder.h"

#ifndef ESDB_LIBEXECDIR
#define ESDB_LIBEXECDIR "/usr/local/libexec/esdb"
#endif

static bool is_in(const char *folder, const char *below, const char *name, char *path, size_t room) {
    int n = snprintf(path, room, "%s/%s%s", folder, below, name);
    return n > 0 && (size_t)n < room && es_can_execute(path);
}

static bool is_beside_library(const char *name, char *path, size_t room) {
    char folder[PATH_MAX];
    if (es_library_folder(folder, sizeof folder) != 0)
        return false;
    if (is_in(folder, "libexec/esdb/", name, path, room)) /* the build directory */
        return true;
    if (is_in(folder, "../libexec/esdb/", name, path, room)) /* PREFIX/lib or PREFIX/lib64 */
        return true;
    /* From any other folder, two steps up would leave the installation. */
    bool is_multiarch = strstr(basename(folder), "-linux-") != NULL;
    return is_multiarch && is_in(folder, "../../libexec/esdb/", name, path, room);
}

static bool is_beside_program(const char *name, char *path, size_t room) {
    char folder[PATH_MAX];
    return es_program_folder(folder, sizeof folder) == 0 && is_in(folder, "../libexec/esdb/", name, path, room);
}

int es_find_helper(const char *name, const char *whose, char *path, size_t room, struct esdb_error *err) {
    const char *given = secure_getenv("ESDB_LIBEXEC");
    if (given && *given) {
        if (!is_in(given, "", name, path, room))
            return es_fail(err, ESDB_EUSAGE, "%s the helper %s, which is not in '%.300s' ($ESDB_LIBEXEC)", whose, name,
                           given);
        return 0;
    }
    /* The library comes first: beside /usr/bin/python3 there may be the helpers of another version of esdb. */
    if (is_beside_library(name, path, room) || is_beside_program(name, path, room) ||
        is_in(ESDB_LIBEXECDIR, "", name, path, room) || is_in("/usr/libexec/esdb", "", name, path, room))
        return 0;
    return es_fail(err, ESDB_EUSAGE,
                   "%s the helper %s, which is neither in ../libexec/esdb relative to this program or to libesdb.so "
                   "nor in %s (set $ESDB_LIBEXEC to its directory)",
                   whose, name, ESDB_LIBEXECDIR);
}
