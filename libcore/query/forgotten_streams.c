#include "libcore/query/forgotten_streams.h"

#include <stdlib.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erasure_notice.h"

void es_forgotten_streams_release(struct es_forgotten_streams *f) {
    es_buffer_release(&f->hashes);
    f->is_known_to_match = false;
}

static bool names_pattern(const struct esdb_event *record, const struct es_stream_filter *filter) {
    for (size_t i = 0; filter->partitions == 0 && i < filter->stream_count; i++) {
        const struct esdb_text pattern = {filter->streams[i].text, filter->streams[i].len};
        char key[ES_CLOSED_KEY_ROOM];
        uint64_t matches;
        if (es_json_number(record->metadata, es_closed_pattern_key(pattern, key), &matches) && matches != 0)
            return true;
    }
    return false;
}

int es_forgotten_streams_add(struct es_forgotten_streams *f, const struct es_stream_filter *filter,
                             const struct esdb_event *record, uint64_t position) {
    uint64_t closed_at, hash;
    if (!es_json_number(record->metadata, ES_CLOSED_AT_KEY, &closed_at) || closed_at < position ||
        !es_subject_hash(fmt_name_after(record->stream_id, FMT_META_PREFIX), &hash))
        return 0;
    f->is_sorted = false;
    f->is_known_to_match |= names_pattern(record, filter);
    return es_buffer_add(&f->hashes, &hash, sizeof hash);
}

bool es_forgotten_streams_include(struct es_forgotten_streams *f, struct esdb_text stream) {
    const uint64_t hash = fmt_checksum(stream.at, stream.len);
    const size_t count = f->hashes.len / sizeof hash;
    if (count == 0)
        return false;
    if (!f->is_sorted)
        qsort(f->hashes.at, count, sizeof hash, es_by_number);
    f->is_sorted = true;
    return bsearch(&hash, f->hashes.at, count, sizeof hash, es_by_number) != NULL;
}

struct search {
    struct es_forgotten_streams *forgotten;
    struct es_stream_filter *filter;
    bool is_found;
};

static int try_name(struct search *s, struct esdb_text stream) {
    s->is_found = es_forgotten_streams_include(s->forgotten, stream) && es_stream_filter_wants(s->filter, stream);
    return s->is_found ? ESDB_END : 0;
}

static int try_stream(void *search, const struct es_directory_stream *stream) {
    return try_name(search, stream->stream_id);
}

/* The segment that lost the tombstone is sealed, and so are those with the events before it. */
static int try_prefix(struct search *s, esdb *db, struct esdb_text prefix, struct esdb_error *err) {
    struct es_horizon visible;
    const int rc = es_horizon(db, &visible, err);
    return rc < 0 ? rc : es_each_sealed_stream(db, visible.segment, prefix, try_stream, s, err);
}

static int try_filter(struct search *s, esdb *db, struct esdb_error *err) {
    const struct es_stream_filter *filter = s->filter;
    int rc = 0;
    s->is_found = filter->flags & ESDB_ALL && filter->partitions == 0;
    if (s->is_found)
        return 0;
    if (filter->flags & (ESDB_ALL | ESDB_REGEX))
        return try_prefix(s, db, FMT_TEXT(""), err);
    for (size_t i = 0; rc == 0 && !s->is_found && i < filter->stream_count; i++) {
        const struct es_pattern *p = &filter->streams[i];
        if (p->literal)
            rc = try_name(s, (struct esdb_text){p->text, p->len});
        else
            rc = try_prefix(s, db, es_pattern_prefix(p), err);
    }
    return rc == ESDB_END ? 0 : rc;
}

int es_forgotten_streams_selected(struct es_forgotten_streams *f, esdb *db, struct es_stream_filter *filter, bool *out,
                                  struct esdb_error *err) {
    struct search s = {.forgotten = f, .filter = filter, .is_found = f->is_known_to_match};
    const int rc = !s.is_found && f->hashes.len > 0 ? try_filter(&s, db, err) : 0;
    if (rc == 0)
        *out = s.is_found;
    return rc;
}
