/* replay_truncations.c: a store that is restored to before a truncation gets segments from which the truncated events
 * were already removed. Recording the truncation there lets folds and readers of archives know of the gap. */
#include "libcore/retention/replay_erasures.h"

#include <errno.h>

#include "format/system_streams.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

/* Finds the oldest version of the stream that is still in the log; *out is unchanged if there is none. */
static int oldest(esdb *db, struct esdb_text stream, uint64_t *out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ES_WITH_HIDDEN);
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_cursor_open(db, &q, &c, err);
    if (rc < 0)
        return rc;
    if ((rc = esdb_cursor_next(c, &e, err)) == 0)
        *out = e.version;
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

/* Adds a struct es_truncation to *list if visible versions below `before` are missing from the start of the stream. */
static int find_gap(esdb *db, struct esdb_text stream, uint64_t before, struct es_buffer *list,
                    struct esdb_error *err) {
    struct es_stream_tombstones life;
    struct es_event_trace trace;
    uint64_t first = 0;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &life, err);
    if (rc < 0 || life.first_version >= before)
        return rc;
    if (es_stream_trace(db, stream, life.first_version, &trace, NULL) == 0)
        return 0;
    if ((rc = oldest(db, stream, &first, err)) < 0 || first <= life.first_version)
        return rc;
    struct es_truncation t = {.stream = stream, .from = life.first_version, .before = first < before ? first : before};
    return es_buffer_add(list, &t, sizeof t) < 0 ? es_fail(err, -ENOMEM, "%s", db->path) : 0;
}

int es_truncations_take(esdb *from, esdb *to, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_tombstones *life = NULL;
    int rc = es_tombstones_open(from, UINT64_MAX, &life, err);
    for (size_t i = 0; rc == 0 && i < life->slots; i++) {
        const struct es_tombstones_entry *e = &life->slot[i];
        struct esdb_text stream = {(const char *)life->names.at + e->name_at, e->name_len};
        if (e->name_len && e->truncated_before > 0 && !fmt_is_system(stream))
            rc = find_gap(to, stream, e->truncated_before, &list, err);
    }
    if (rc == 0 && list.len > 0)
        rc = es_streams_truncate(to, (struct es_truncation *)(void *)list.at, list.len / sizeof(struct es_truncation),
                                 err);
    es_buffer_release(&list);
    es_tombstones_close(life);
    return rc;
}
