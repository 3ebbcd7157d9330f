/* archived_ids.c: see archived_ids.h. */
#include "libcore/import/archived_ids.h"

#include <stdlib.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/append/append.h"
#include "libcore/append/idempotent.h"
#include "libcore/base/advice.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/shared_head.h"

struct name { /* a part of `names` */
    size_t at, len;
};

/* Archived versions of a stream, whose events are not in `events` yet. */
struct part {
    uint64_t from, to;
    const struct fmt_archive_hashes *record; /* borrowed from the indexes; NULL: they do not know these versions */
    bool is_wanted;
};

struct stream {
    struct name name;
    uint64_t known_before;   /* the archived versions below this one are in `events` or in `unread` */
    struct es_buffer unread; /* struct part, ascending */
    struct es_buffer ids;    /* the hashes of its ids in the current batch */
};

struct event {
    struct name id;
    uint32_t stream;
    uint64_t source, content; /* hashes */
    uint64_t position, version, epoch_us;
};

static uint64_t hash_of(struct esdb_text text) {
    return text.len > 0 ? fmt_checksum(text.at, text.len) : 0;
}

static uint64_t hash_source(struct esdb_text metadata) {
    return metadata.at ? hash_of(fmt_json_get(metadata, "source")) : 0;
}

/* The metadata does not count, because a server may add to it. */
static uint64_t hash_content(struct esdb_text type, struct esdb_text data) {
    return fmt_fold(hash_of(type), hash_of(data));
}

static uint32_t hash_id(uint32_t stream, struct esdb_text id) {
    return (uint32_t)hash_of(id) + stream;
}

static bool is_named(const struct es_archived_ids *a, struct name n, struct esdb_text text) {
    return fmt_text_equal((struct esdb_text){a->names.chars + n.at, n.len}, text);
}

static struct stream *stream_at(const struct es_archived_ids *a, uint32_t number) {
    return (struct stream *)(void *)a->streams.at + number;
}

static bool find_stream(const struct es_archived_ids *a, struct esdb_text name, uint32_t *number) {
    const uint32_t hash = (uint32_t)hash_of(name);

    for (uint32_t at = hash; es_hash_index_next(&a->stream_index, hash, &at, number);)
        if (is_named(a, stream_at(a, *number)->name, name))
            return true;
    return false;
}

static const struct event *find_event(const struct es_archived_ids *a, const struct fmt_event *e, unsigned flags) {
    const struct event *all = (const void *)a->events.at;
    uint32_t stream;

    if (!find_stream(a, e->stream_id, &stream))
        return NULL;

    const uint32_t hash = hash_id(stream, e->event_id);

    for (uint32_t at = hash, n; es_hash_index_next(&a->event_index, hash, &at, &n);)
        if (all[n].stream == stream && is_named(a, all[n].id, e->event_id) &&
            (!(flags & ESDB_BY_SOURCE) || all[n].source == hash_source(e->metadata)))
            return &all[n];
    return NULL;
}

/* ---- reading the archives ---- */

static int add_stream(struct es_archived_ids *a, struct esdb_text name, uint32_t *number) {
    const struct stream s = {.name = {a->names.len, name.len}};

    if (find_stream(a, name, number))
        return 0;
    if (es_hash_index_reserve(&a->stream_index) < 0 || es_buffer_add_text(&a->names, name) < 0 ||
        es_buffer_add(&a->streams, &s, sizeof s) < 0)
        return -ENOMEM;
    *number = a->stream_index.count;
    es_hash_index_add(&a->stream_index, (uint32_t)hash_of(name), *number);
    return 0;
}

static bool is_unread(const struct stream *s, uint64_t version) {
    const struct part *parts = (const void *)s->unread.at;
    size_t first = 0;

    for (size_t end = s->unread.len / sizeof *parts; first < end;) {
        const size_t middle = first + (end - first) / 2;

        if (version < parts[middle].from)
            end = middle;
        else if (version > parts[middle].to)
            first = middle + 1;
        else
            return true;
    }
    return false;
}

static int add_event(struct es_archived_ids *a, const struct esdb_event *e) {
    struct event kept = {.id = {a->names.len, e->event_id.len},
                         .source = hash_source(e->metadata),
                         .content = hash_content(e->event_type, e->data),
                         .position = e->position,
                         .version = e->version,
                         .epoch_us = e->epoch_us};

    if (!find_stream(a, e->stream_id, &kept.stream) || !is_unread(stream_at(a, kept.stream), e->version))
        return 0;
    if (es_hash_index_reserve(&a->event_index) < 0 || es_buffer_add_text(&a->names, e->event_id) < 0 ||
        es_buffer_add(&a->events, &kept, sizeof kept) < 0)
        return -ENOMEM;
    es_hash_index_add(&a->event_index, hash_id(kept.stream, e->event_id), a->event_index.count);
    return 0;
}

static int add_events(struct es_archived_ids *a, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_cursor *cursor = nullptr;
    struct esdb_event e;
    int rc = esdb_cursor_open(db, q, &cursor, &why);

    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, &why)) == 0)
        rc = add_event(a, &e);
    esdb_cursor_close(cursor);
    if (rc == ESDB_EINCOMPLETE)
        return es_fail(err, rc, "cannot tell which events exist already: %s; %s", why.text,
                       ES_ADVICE("if only the log counts, add --no-archive"));
    return rc < 0 ? es_fail(err, es_pass_on(err, rc, &why), "the ids of archived events") : 0;
}

/* Extends the query by the first run of wanted parts. Returns whether the stream has any. */
static bool add_wanted_versions(const struct stream *s, struct esdb_query *q) {
    bool has_begun = false;

    for (ES_EACH(part, p, s->unread)) {
        if (has_begun && !p->is_wanted)
            break;
        if (!p->is_wanted)
            continue;
        has_begun = true;
        q->from_version = MIN(q->from_version, p->from);
        q->to_version = MAX(q->to_version, p->to);
    }
    return has_begun;
}

static void drop_read_parts(struct stream *s, const struct esdb_query *q) {
    struct part *left = (void *)s->unread.at;

    for (ES_EACH(part, p, s->unread))
        if (p->from < q->from_version || p->to > q->to_version)
            *left++ = *p;
    s->unread.len = (size_t)((unsigned char *)left - s->unread.at);
}

/* One read serves all streams of the batch, since each read must list the archives. ESDB_END: no part is wanted any more. */
static int read_some_wanted(struct es_archived_ids *a, esdb *db, const esdb_batch *b, struct esdb_error *err) {
    struct es_buffer names = {0};
    struct esdb_query q;
    uint32_t number;

    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_ARCHIVES;
    q.from_version = UINT64_MAX;
    q.to_version = 0;
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        const struct esdb_text name = es_batch_name(b, es_batch_stream_at(b, i));

        if (find_stream(a, name, &number) && add_wanted_versions(stream_at(a, number), &q))
            es_buffer_add(&names, &name, sizeof name);
    }
    q.streams = (const void *)names.at;
    q.stream_count = names.len / sizeof *q.streams;

    const int rc = names.failed          ? es_fail(err, -ENOMEM, "the ids of archived events")
                   : q.stream_count == 0 ? ESDB_END
                                         : add_events(a, db, &q, err);

    for (size_t i = 0; rc == 0 && i < q.stream_count; i++)
        if (find_stream(a, q.streams[i], &number))
            drop_read_parts(stream_at(a, number), &q);
    es_buffer_release(&names);
    return rc;
}

/* ---- asking the index ---- */

static uint64_t count_versions(struct esdb_text erased) {
    uint64_t count = 0;

    for (uint64_t from, to; erased.len > 0 && fmt_tombstone_next_erased(&erased, &from, &to);)
        count += to - from + 1;
    return count;
}

static int by_first_version(const void *a, const void *b) {
    const struct part *x = a, *y = b;

    return (x->from > y->from) - (x->from < y->from);
}

/* Divides the versions that have left the log since the last batch into parts. The cursor knows best what became of those that the
 * index lacks; usually they were destroyed, and it opens nothing. */
static int add_parts(struct es_archived_ids *a, esdb *db, struct esdb_text name, struct stream *s, uint64_t before,
                     struct esdb_error *err) {
    struct es_stream_tombstones t;
    const int rc = es_tombstones_of(db, name, UINT64_MAX, &t, err);

    if (rc != 0)
        return rc;

    const uint64_t erased = count_versions(t.erased);

    if (!a->has_indexes)
        es_archive_indexes_read(&a->indexes, db);
    a->has_indexes = true;
    for (uint64_t end = before; end > s->known_before;) {
        struct part p = {.to = end - 1};

        p.record = es_archive_indexes_find(&a->indexes, name, p.to, erased, &p.from);
        if (!p.record && erased > 0 && es_tombstones_in_ranges(t.erased, --end)) /* it may lie between two archives */
            continue;
        end = p.from = p.record ? MAX(p.from, s->known_before) : s->known_before;
        if (es_buffer_add(&s->unread, &p, sizeof p) < 0)
            return es_fail(err, -ENOMEM, "the ids of archived events");
    }
    if (s->unread.len > 0)
        qsort(s->unread.at, s->unread.len / sizeof(struct part), sizeof(struct part), by_first_version);
    s->known_before = before;
    return 0;
}

/* Sets *has_unread if the stream has archived events that were not read yet. */
static int note_removals(struct es_archived_ids *a, esdb *db, struct esdb_text name, bool *has_unread,
                         struct esdb_error *err) {
    struct esdb_stream_info info;
    struct esdb_error why = {0};
    uint32_t number;
    int rc = esdb_stream_info(db, name, &info, &why);

    if (rc != 0 || info.first_version == 0)
        return rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
    if (add_stream(a, name, &number) < 0)
        return es_fail(err, -ENOMEM, "the ids of archived events");

    struct stream *s = stream_at(a, number);

    if (s->known_before < info.first_version)
        rc = add_parts(a, db, name, s, info.first_version, err);
    *has_unread |= s->unread.len > 0;
    return rc;
}

static void mark_wanted(struct es_archived_ids *a, const esdb_batch *b) {
    uint32_t number;

    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        const struct fmt_event e = es_batch_decode(b, i);

        if (find_stream(a, e.stream_id, &number) && stream_at(a, number)->unread.len > 0)
            es_hashes_add_id(&stream_at(a, number)->ids, e.event_id);
    }
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        if (!find_stream(a, es_batch_name(b, es_batch_stream_at(b, i)), &number))
            continue;

        struct stream *s = stream_at(a, number);
        const bool has_ids = s->ids.len > 0 || s->ids.failed;

        es_hashes_sort(&s->ids);
        for (ES_EACH(part, p, s->unread))
            p->is_wanted = has_ids && (!p->record || es_archive_record_matches(&s->ids, p->record));
        es_buffer_clear(&s->ids);
    }
}

/* Forgets all after a removal or an erasure, so that a process which runs for years asks the current index. Returns false if the store
 * has had neither. */
static bool may_have_removals(struct es_archived_ids *a, const esdb *db) {
    uint64_t end;

    if (!es_head_tombstones(db, 0, &end))
        return true;
    if (end != a->tombstones_end) {
        es_archived_ids_release(a);
        *a = (struct es_archived_ids){.tombstones_end = end};
    }
    return end > 0;
}

/* Afterwards, `events` has each archived event that shares its stream and its id with one of the batch. */
static int catch_up(struct es_archived_ids *a, esdb *db, const esdb_batch *b, unsigned flags, struct esdb_error *err) {
    bool has_unread = false;
    int rc = 0;

    if (!(flags & ES_WITH_ARCHIVED_IDS) || !may_have_removals(a, db))
        return 0;
    for (uint32_t i = 0; rc == 0 && i < es_batch_streams(b); i++)
        if (es_batch_stream_at(b, i)->events > 0)
            rc = note_removals(a, db, es_batch_name(b, es_batch_stream_at(b, i)), &has_unread, err);
    if (rc != 0 || !has_unread)
        return rc;
    mark_wanted(a, b);
    while (rc == 0)
        rc = read_some_wanted(a, db, b, err);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- judging a batch ---- */

int es_archived_ids_mark(struct es_archived_ids *a, esdb *db, const esdb_batch *b, unsigned flags, bool *is_known,
                         struct esdb_error *err) {
    const int rc = catch_up(a, db, b, flags, err);

    for (uint32_t i = 0; rc == 0 && a->events.len > 0 && i < esdb_batch_count(b); i++) {
        const struct fmt_event e = es_batch_decode(b, i);

        is_known[i] |= find_event(a, &e, flags) != NULL;
    }
    return rc;
}

int es_archived_ids_find(struct es_archived_ids *a, esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                         struct esdb_error *err) {
    int rc = catch_up(a, db, b, flags, err);

    if (rc != 0 || a->events.len == 0)
        return rc;

    struct es_archived_copy *copies = calloc(esdb_batch_count(b) + 1, sizeof *copies);
    bool has_any = false;

    if (!copies)
        return es_fail(err, -ENOMEM, "the ids of archived events");
    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        const struct fmt_event e = es_batch_decode(b, i);
        const struct event *old = find_event(a, &e, flags);

        if (!old)
            continue;
        has_any = true;
        copies[i] = (struct es_archived_copy){.exists = true,
                                              .is_equal = old->content == hash_content(e.event_type, e.data),
                                              .position = old->position,
                                              .version = old->version,
                                              .epoch_us = old->epoch_us};
    }
    rc = has_any ? es_find_with_archived(db, b, flags, copies, out, err) : 0;
    free(copies);
    return rc;
}

void es_archived_ids_release(struct es_archived_ids *a) {
    for (ES_EACH(stream, s, a->streams)) {
        es_buffer_release(&s->unread);
        es_buffer_release(&s->ids);
    }
    es_archive_indexes_release(&a->indexes);
    es_buffer_release(&a->names);
    es_buffer_release(&a->streams);
    es_buffer_release(&a->events);
    es_hash_index_release(&a->stream_index);
    es_hash_index_release(&a->event_index);
}

int es_archived_ids_find_once(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                              struct esdb_error *err) {
    struct es_archived_ids ids = {0};
    const int rc = es_archived_ids_find(&ids, db, b, flags | ES_WITH_ARCHIVED_IDS, out, err);

    es_archived_ids_release(&ids);
    return rc;
}

int esdb_batch_find_archived(esdb *db, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err) {
    static_assert(ES_NOTHING_NEW == 1);
    return es_archived_ids_find_once(db, b, ESDB_IDEMPOTENT, out, err);
}
