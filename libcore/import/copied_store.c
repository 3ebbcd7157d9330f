/* copied_store.c: see copied_store.h. */
#include "libcore/import/copied_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/number.h"

static bool begins(struct esdb_text name, const char *prefix) {
    return name.len >= strlen(prefix) && memcmp(name.at, prefix, strlen(prefix)) == 0;
}

/* Returns whether the stream's events refer to versions or positions. */
static bool speaks_of_events(struct esdb_text stream) {
    static const char *const prefixes[] = {"$sub:", "$subpart:", "$parked:", "$snapshot:", "$fold:", "$link"};

    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (begins(stream, prefixes[i]))
            return true;
    return begins(stream, "$meta:") && !begins(stream, "$meta:$");
}

bool es_copied_store_check(struct es_copied_store *c, const struct es_ingest *g, const struct esdb_new_event *e,
                           char why[256]) {
    const struct fmt_json_value *v = &g->envelope.key[FMT_KEY_POSITION];
    uint64_t position;

    if (!es_digits_parse((struct esdb_text){v->at, v->len}, &position)) {
        c->next++;
        return true;
    }
    c->moved |= position != c->next;
    if (c->moved && speaks_of_events(e->stream_id)) {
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
