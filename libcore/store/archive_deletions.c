/* archive_deletions.c: see archive_deletions.h. */
#include "libcore/store/archive_deletions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/log/shared_head.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/store/archive_expired_ranges.h"

bool es_archive_deletion_read(const struct esdb_event *e, struct es_archive_deletion *out) {
    const struct esdb_text data = e->binary ? fmt_text(NULL) : e->data;
    *out = (struct es_archive_deletion){.position = e->position};
    if (!es_json_number(data, "from", &out->from) || !es_json_number(data, "to", &out->to) ||
        !es_json_hash(fmt_json_get(data, "stream"), &out->stream))
        return false;
    out->has_copies = es_json_number(data, "copies_to", &out->copies_to);
    return true;
}

static int by_stream_and_position(const void *a, const void *b) {
    const struct es_archive_deletion *x = a, *y = b;
    int order = es_by_number(&x->stream, &y->stream);
    if (order == 0)
        order = es_by_number(&x->position, &y->position);
    return order ? order : es_by_number(&x->from, &y->from);
}

void es_archive_deletions_sort(struct es_buffer *deletions) {
    const size_t size = sizeof(struct es_archive_deletion);
    if (deletions->len > 0)
        qsort(deletions->at, deletions->len / size, size, by_stream_and_position);
}

int es_archive_deletions_complete(esdb *db, struct es_buffer *deletions, struct esdb_error *err) {
    const int rc = es_expired_ranges_load(db, deletions, err);
    es_archive_deletions_sort(deletions);
    return rc;
}

static int take_deletion(void *deletions, const struct esdb_event *e) {
    struct es_archive_deletion d;
    if (!fmt_text_is(e->event_type, ES_ARCHIVE_DELETED) || !es_archive_deletion_read(e, &d))
        return 0;
    return es_buffer_add(deletions, &d, sizeof d);
}

int es_archive_deletions_load(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    *out = (struct es_buffer){0};
    const int rc = es_each_event(db, &q, take_deletion, out, err);
    return rc < 0 ? rc : es_archive_deletions_complete(db, out, err);
}

const struct es_archive_deletion *es_archive_deletions_of(const struct es_buffer *deletions, uint64_t stream,
                                                          size_t *count) {
    const struct es_archive_deletion *all = (const void *)deletions->at;
    const size_t total = deletions->len / sizeof *all;
    size_t low = 0, high = total;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (all[middle].stream < stream)
            low = middle + 1;
        else
            high = middle;
    }
    *count = 0;
    while (low + *count < total && all[low + *count].stream == stream)
        ++*count;
    return *count > 0 ? all + low : NULL;
}

bool es_archive_deletions_cover(const struct es_buffer *deletions, uint64_t stream, uint64_t first, uint64_t last) {
    size_t count;
    const struct es_archive_deletion *d = es_archive_deletions_of(deletions, stream, &count);
    for (bool has_advanced = true; has_advanced && first <= last;) {
        has_advanced = false;
        for (size_t i = 0; i < count; i++) {
            if (d[i].from <= first && first <= d[i].to) {
                first = d[i].to + 1;
                has_advanced = true;
            }
        }
    }
    return first > last;
}

struct later_deletions {
    const esdb *db;
    const struct esdb_query *unread;
    uint64_t since;
    struct es_buffer all;
};

static int report_if_deleted(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct later_deletions *later = context;
    const struct esdb_query *q = later->unread;
    size_t count;
    const struct es_archive_deletion *d =
        es_archive_deletions_of(&later->all, es_origin_name(later->db->settings.user.store_id, r->stream), &count);
    for (; r->archived && count > 0; d++, count--) {
        const uint64_t first = MAX(MAX(d->from, r->first_version), q->from_version);
        const uint64_t last = MIN(MIN(d->to, r->last_version), q->to_version);
        const bool was_read = d->has_expired && (d->last_position < q->from_position || d->last_epoch_us < q->since_us);
        if (d->position >= later->since && first <= last && !was_read)
            return es_fail_stream(err, ESDB_EINCOMPLETE, r->stream,
                                  "retention removed events up to version %" PRIu64
                                  " before they were read, by deleting their archives",
                                  d->to);
    }
    return 0;
}

int es_archive_deletions_check_since(esdb *db, struct es_stream_filter *streams, const struct esdb_query *unread,
                                     uint64_t since, struct esdb_error *err) {
    struct later_deletions later = {.db = db, .unread = unread, .since = since};
    uint64_t tombstones_end;
    bool has_later = false;
    if (es_head_tombstones(db, 0, &tombstones_end) && tombstones_end <= unread->from_position)
        return 0;
    int rc = es_archive_deletions_load(db, &later.all, err);
    for (ES_EACH(es_archive_deletion, d, later.all))
        has_later |= d->position >= since;
    if (rc == 0 && has_later)
        rc = es_removals_each(db, streams, unread, 0, UINT64_MAX, report_if_deleted, &later, err);
    es_buffer_release(&later.all);
    return rc;
}
