#include "libcore/query/unquoted.h"

#include <inttypes.h>
#include <stdio.h>

int es_cursor_next_unquoted(esdb_cursor *c, struct esdb_event *out, struct esdb_error *why) {
    why->code = 0;
    int rc = esdb_cursor_next(c, out, why);
    if (rc == ESDB_ESELECT || rc == ESDB_EINVALID)
        snprintf(why->text, sizeof why->text, "cannot %s the event at position %" PRIu64 "; reading it tells why",
                 rc == ESDB_ESELECT ? "filter" : "upcast", why->offset);
    return rc;
}
