/* updates.c: see updates.h.
 *
 * libjq compiles `+=` and its relatives, and also `|=`, to a call of _modify. In version 1.6, that function keeps a second reference
 * to its input, so that it can delete a path for which the update has no output. Only the update of `|=` can have no output or
 * several, so a program without that operator can do with a simpler function. The built-in functions keep their own. */
#include "cmd/helpers/jq/updates.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <string.h>

/* libjq does not tell its version. This function came with 1.7. */
static bool is_libjq_1_6(void) {
    return !dlsym(RTLD_DEFAULT, "jq_set_stderr_cb");
}

const char *updates_prelude(const char *program) {
    if (strstr(program, "|=") || strstr(program, "_modify") || !is_libjq_1_6())
        return "";
    return "def _modify(paths; update): reduce path(paths) as $p (.; setpath($p; getpath($p) | update)); ";
}
