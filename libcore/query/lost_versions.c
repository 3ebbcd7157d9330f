#include "libcore/query/lost_versions.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/files/handle.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/time_search.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"

struct positions {
    uint64_t from, end;
};

static int find_positions(esdb *db, const struct esdb_query *q, struct positions *out, struct esdb_error *err) {
    const uint64_t last = MIN(q->to_position, q->as_of);
    uint64_t since = 0, after = UINT64_MAX, end = 0;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0 && q->since_us > 0)
        rc = es_find_time(db, q->since_us, &since, err);
    if (rc == 0 && q->until_us < UINT64_MAX)
        rc = es_find_time(db, q->until_us + 1, &after, err);
    *out = (struct positions){MAX(q->from_position, since), MIN(after, last < end ? last + 1 : end)};
    return rc;
}

static int pass_if_next(void *next, const struct esdb_event *e) {
    if (e->version != *(uint64_t *)next)
        return ESDB_END;
    ++*(uint64_t *)next;
    return 0;
}

/* Advances *version past those that a tombstone hides. */
static int pass_hidden(esdb *db, struct esdb_text stream, uint64_t *version, struct esdb_error *err) {
    struct es_stream_tombstones t;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &t, err);
    if (rc < 0)
        return rc;
    *version = MAX(*version, t.first_version);
    for (uint64_t from, to; t.erased.len > 0 && fmt_tombstone_next_erased(&t.erased, &from, &to);)
        if (from <= *version && *version <= to)
            *version = to + 1;
    return 0;
}

/* Tombstones are looked up after a gap was met, so that a deletion in between is not taken for a loss. */
static int check_versions(esdb *db, struct esdb_text stream, uint64_t next, uint64_t last, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, 0);
    q.to_version = last;
    while (next <= last) {
        q.from_version = next;
        int rc = es_each_event(db, &q, pass_if_next, &next, err);
        const uint64_t missing = next;
        if (rc < 0 || missing > last)
            return MIN(rc, 0);
        rc = pass_hidden(db, stream, &next, err);
        if (rc < 0)
            return rc;
        if (next == missing)
            return es_fail_stream(err, ESDB_EINCOMPLETE, stream,
                                  "version %" PRIu64 " was lost before the store was salvaged", missing);
    }
    return 0;
}

static int check_stream(esdb *db, struct esdb_text stream, const struct esdb_query *q, struct positions range,
                        uint64_t first_needed, struct esdb_error *err) {
    int64_t passed = -1, last = -1;
    int rc = es_stream_version_before(db, stream, range.end, &last, err);
    if (rc == 0 && range.from > 0)
        rc = es_stream_version_before(db, stream, range.from, &passed, err);
    if (rc < 0 || last < 0)
        return rc;
    const uint64_t first = MAX(MAX(q->from_version, first_needed), (uint64_t)(passed + 1));
    return check_versions(db, stream, first, MIN((uint64_t)last, q->to_version), err);
}

int es_lost_versions_check(esdb *db, const struct esdb_query *q, struct es_needed_versions needed,
                           struct esdb_error *err) {
    struct es_stream_filter filter;
    struct positions range;
    struct esdb_text *names = NULL;
    size_t count = 0;
    if (!(db->settings.features_optional & ES_OPTION_SALVAGED) || q->limit == 0)
        return 0;
    int rc = find_positions(db, q, &range, err);
    if (rc == 0)
        rc = es_stream_filter_init(&filter, q, err);
    if (rc < 0)
        return rc;
    if (es_stream_filter_names(&filter, &names, &count) < 0)
        rc = es_fail(err, -ENOMEM, "%s", esdb_path(db));
    else if (!names)
        rc = es_stream_names(db, FMT_TEXT(""), &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (!fmt_is_system(names[i]) && es_stream_filter_wants(&filter, names[i]))
            rc = check_stream(db, names[i], q, range, needed.first ? needed.first(needed.context, names[i]) : 0, err);
    free(names);
    es_stream_filter_release(&filter);
    return rc;
}
