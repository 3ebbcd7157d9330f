/* helper.h: finds the helper executables. If $ESDB_LIBEXEC is set, they must be there. Otherwise the search goes through
 * libexec/esdb of the installation or build directory that libesdb.so was loaded from, that of the running program,
 * the place that was configured when the library was compiled, and the place where the packages install them. */
#ifndef ES_BASE_HELPER_H
#define ES_BASE_HELPER_H

#include "libcore/base/error.h"

/* The path of a helper. `whose`: begins the message when there is none, as "jq programs need". ESDB_EUSAGE. */
int es_find_helper(const char *name, const char *whose, char *path, size_t room, struct esdb_error *err);

#endif
