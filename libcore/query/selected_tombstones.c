#include "libcore/query/selected_tombstones.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/index/unexpired.h"

static size_t common_length(struct esdb_text a, struct esdb_text b) {
    size_t len = 0;
    while (len < a.len && len < b.len && a.at[len] == b.at[len])
        len++;
    return len;
}

/* Returns whether the tombstones of any stream may matter. The copies of a link are hidden with their sources. */
static bool may_need_any(const struct es_stream_filter *f) {
    if (f->flags & (ESDB_ALL | ESDB_REGEX))
        return true;
    for (size_t i = 0; i < f->stream_count; i++) {
        const struct esdb_text prefix = es_pattern_prefix(&f->streams[i]);
        if (common_length(prefix, FMT_TEXT(FMT_LINK_PREFIX)) == MIN(prefix.len, FMT_LEN(FMT_LINK_PREFIX)))
            return true;
    }
    return false;
}

int es_tombstones_open_selected(esdb *db, struct es_stream_filter *streams, uint64_t from_position,
                                uint64_t end_position, struct es_tombstones **out, struct esdb_error *err) {
    struct es_tombstones_scope scope = {.from_position = from_position};
    if (may_need_any(streams))
        return es_tombstones_open_within(db, scope, end_position, out, err);

    struct esdb_text *names = NULL;
    size_t count = 0;
    if (es_stream_filter_names(streams, &names, &count) == 0 && names) {
        int rc = es_tombstones_open_some(db, names, count, end_position, out, err);
        free(names);
        return rc;
    }

    scope.prefix = es_pattern_prefix(&streams->streams[0]);
    for (size_t i = 1; i < streams->stream_count; i++)
        scope.prefix.len = common_length(scope.prefix, es_pattern_prefix(&streams->streams[i]));
    return es_tombstones_open_within(db, scope, end_position, out, err);
}

int es_tombstones_open_hiding(esdb *db, struct es_stream_filter *streams, uint64_t from_position, uint64_t end_position,
                              struct es_tombstones **out, struct esdb_error *err) {
    if (from_position == 0 && may_need_any(streams))
        return es_tombstones_open_unexpired(db, end_position, out, err);
    return es_tombstones_open_selected(db, streams, from_position, end_position, out, err);
}
