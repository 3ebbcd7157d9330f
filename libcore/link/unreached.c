/* unreached.c: see unreached.h. */
#include "libcore/link/unreached.h"

#include <inttypes.h>

#include "libcore/base/warning.h"
#include "libcore/index/tombstones.h"
#include "libcore/link/readers.h"

/* The versions from `first` up to `before`, which were just hidden. */
struct hidden {
    esdb *db;
    struct esdb_text stream;
    uint64_t first, before;
};

/* A projection has warnings of its own. A running consumer is ahead of its checkpoint, and may itself be removing what it has
 * handled, so it gets only a hint. */
static bool is_worth_naming(const struct es_named_reader *reader) {
    if (reader->kind == ES_READER_SUBSCRIPTION)
        return !reader->is_running || es_is_watched();
    return reader->kind == ES_READER_LINK;
}

#define UNPROCESSED "%.*s: %s %s had not processed the removed events from position %" PRIu64 " on, and %s %s them"

/* The checkpoint is read after the events were hidden, so what was processed meanwhile does not count. */
static int warn_if_behind(const void *context, const struct es_named_reader *reader, struct esdb_error *err) {
    const struct hidden *h = context;
    struct esdb_query q = es_selection_with_hidden(reader->selection);
    uint64_t position = 0;
    if (!is_worth_naming(reader))
        return 0;
    q.from_position = reader->position;
    q.from_version = h->first;
    q.to_version = h->before - 1;
    const int rc = es_first_selected(h->db, &q, h->stream, &position, err);
    if (rc == 0 && reader->is_running && reader->kind == ES_READER_SUBSCRIPTION)
        es_hint(UNPROCESSED, (int)h->stream.len, h->stream.at, reader->noun, reader->name, position, "may not", "get");
    else if (rc == 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, UNPROCESSED, (int)h->stream.len, h->stream.at, reader->noun, reader->name,
                position, reader->is_running ? "may not" : "will not", reader->kind == ES_READER_LINK ? "copy" : "get");
    return rc;
}

static int find_first_visible(esdb *db, struct esdb_text stream, uint64_t *out, struct esdb_error *err) {
    struct es_stream_tombstones t;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &t, err);
    if (rc == 0)
        *out = t.deleted_before > t.truncated_before ? t.deleted_before : t.truncated_before;
    return rc;
}

uint64_t es_first_visible(esdb *db, struct esdb_text stream) {
    uint64_t first = 0;
    if (stream.len > 0 && stream.len <= FMT_STREAM_ID_MAX)
        (void)find_first_visible(db, stream, &first, NULL);
    return first;
}

void es_warn_of_unreached(esdb *db, struct esdb_text stream, uint64_t first) {
    struct hidden h = {db, stream, first, first};
    struct esdb_error why = {0};
    if (find_first_visible(db, stream, &h.before, &why) < 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%.*s: cannot tell whether all links and subscriptions had processed the removed events: %s",
                (int)stream.len, stream.at, why.text);
    if (h.first < h.before)
        es_visit_readers(&(struct es_reader_visit){db, stream, warn_if_behind, &h}, stream);
}
