/* cut_sizes.c: adds up the bytes that the events of a plan occupy in the log. */
#include <stdlib.h>

#include "format/bytes.h"
#include "format/event.h"
#include "libcore/os/memory_budget.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"

#define SCAN_SHARE 8u /* from 1/SCAN_SHARE of all events on, a scan costs less than reading each stream */

static int by_name(const void *a, const void *b) {
    return fmt_text_compare((*(struct esdb_cut *const *)a)->stream_id, (*(struct esdb_cut *const *)b)->stream_id);
}

static int by_name_r(const void *a, const void *b, void *context) {
    (void)context;
    return by_name(a, b);
}

/* Adds the events of a query to their cuts, which are sorted by name. */
static int add_up(esdb *db, const struct esdb_query *q, struct esdb_cut **cuts, size_t count, struct esdb_error *err) {
    esdb_cursor *c;
    struct esdb_event e;
    int rc = esdb_cursor_open(db, q, &c, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(c, &e, err)) == 0) {
        struct esdb_cut key = {.stream_id = e.stream_id}, *wanted = &key;
        struct esdb_cut **cut = bsearch(&wanted, cuts, count, sizeof(struct esdb_cut *), by_name);
        if (cut && e.version >= (*cut)->from && e.version < (*cut)->before)
            (*cut)->bytes +=
                fmt_align8(FMT_EVENT_HEADER_SIZE + e.stream_id.len + e.event_type.len + e.event_id.len +
                           e.data_content_type.len + e.metadata_content_type.len + e.data.len + e.metadata.len);
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

static int by_stream(esdb *db, struct esdb_cut *cut, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&cut->stream_id, ESDB_WITH_SYSTEM);
    q.from_version = cut->from;
    q.to_version = cut->before - 1;
    q.limit = cut->before - cut->from;
    cut->bytes = 0;
    return q.limit > 0 ? add_up(db, &q, &cut, 1, err) : 0;
}

/* False: memory is short, or the log is damaged, perhaps only in other streams. */
static bool by_scan(esdb *db, struct esdb_cut *cuts, size_t count, uint64_t end) {
    struct esdb_cut **sorted = es_calloc(count, sizeof(struct esdb_cut *));
    struct esdb_query q;
    for (size_t i = 0; sorted && i < count; i++)
        sorted[i] = &cuts[i];
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ES_MAY_SKIP;
    q.to_position = end - 1;
    bool done = sorted && es_sort(sorted, count, sizeof(struct esdb_cut *), by_name_r, NULL) &&
                add_up(db, &q, sorted, count, NULL) == 0;
    free(sorted);
    return done;
}

int es_cuts_measure(esdb *db, struct esdb_cut *cuts, size_t count, struct esdb_error *err) {
    uint64_t events = 0, end;
    int rc = esdb_end_position(db, &end, err);
    for (size_t i = 0; i < count; i++)
        events += cuts[i].before - cuts[i].from;
    if (rc == 0 && count > 1 && events > end / SCAN_SHARE && by_scan(db, cuts, count, end))
        return 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = by_stream(db, &cuts[i], err);
    return rc;
}
