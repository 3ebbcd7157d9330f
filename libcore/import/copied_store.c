/* copied_store.c: see copied_store.h. */
#include "libcore/import/copied_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/number.h"

bool es_copied_store_check(struct es_copied_store *c, const struct es_ingest *g, const struct esdb_new_event *e,
                           char why[256]) {
    const struct fmt_json_value *v = &g->envelope.key[FMT_KEY_POSITION];
    uint64_t position;

    if (!es_digits_parse((struct esdb_text){v->at, v->len}, &position)) {
        c->next++;
        return true;
    }
    c->moved |= position != c->next;
    if (c->moved && fmt_system_stream_has(e->stream_id, FMT_HOLDS_POSITIONS)) {
        snprintf(why, 256,
                 "%" PRIu64 " is %" PRIu64
                 " in the copy, and %.*s%s would refer to different events there; esdb-backup "
                 "copies a whole store",
                 position, c->next, e->stream_id.len < 60 ? (int)e->stream_id.len : 60, e->stream_id.at,
                 e->stream_id.len < 60 ? "" : "...");
        return false;
    }
    c->next++;
    return true;
}
