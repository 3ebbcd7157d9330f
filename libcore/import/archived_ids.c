/* archived_ids.c: see archived_ids.h. */
#include "libcore/import/archived_ids.h"

#include <stdlib.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/append/idempotent.h"
#include "libcore/base/advice.h"
#include "libcore/log/shared_head.h"
#include "libcore/store/range_check.h"

struct name { /* a part of `names` */
    size_t at, len;
};

struct stream {
    struct name name;
    uint64_t read_before; /* the archived versions below this one are in `events` */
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

static int add_event(struct es_archived_ids *a, const struct esdb_event *e) {
    struct event kept = {.id = {a->names.len, e->event_id.len},
                         .source = hash_source(e->metadata),
                         .content = hash_content(e->event_type, e->data),
                         .position = e->position,
                         .version = e->version,
                         .epoch_us = e->epoch_us};

    if (!find_stream(a, e->stream_id, &kept.stream) || e->version < stream_at(a, kept.stream)->read_before)
        return 0;
    if (es_hash_index_reserve(&a->event_index) < 0 || es_buffer_add_text(&a->names, e->event_id) < 0 ||
        es_buffer_add(&a->events, &kept, sizeof kept) < 0)
        return -ENOMEM;
    es_hash_index_add(&a->event_index, hash_id(kept.stream, e->event_id), a->event_index.count);
    return 0;
}

static int add_events(struct es_archived_ids *a, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    esdb_archive *archives = NULL;
    esdb_cursor *stored = NULL;
    esdb_archive_cursor *merged = NULL;
    struct esdb_event e;
    int rc = esdb_archive_open(db, NULL, ESDB_SEARCH_ARCHIVES, &archives, err);

    if (rc == 0)
        rc = esdb_cursor_open(db, q, &stored, err);
    if (rc == 0)
        rc = esdb_archive_cursor_merge(archives, q, stored, &merged, err);
    while (rc == 0 && (rc = esdb_archive_cursor_next(merged, &e, err)) == 0)
        rc = add_event(a, &e);
    esdb_archive_cursor_close(merged);
    esdb_cursor_close(stored);
    esdb_archive_close(archives);
    return rc < 0 ? es_fail(err, rc, "the ids of archived events") : 0;
}

/* ESDB_EINCOMPLETE: the range has archived events. */
static int find_archived(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = true, .is_for_append = true};

    return es_range_check(db, q, &check, err);
}

static int add_events_if_archived(struct es_archived_ids *a, esdb *db, const struct esdb_query *q,
                                  struct esdb_error *err) {
    struct esdb_error found = {0}, why = {0};
    int rc = find_archived(db, q, &found);

    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &found);
    rc = add_events(a, db, q, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    return es_fail(err, rc, "cannot tell which events exist already: %s; %s", why.text,
                   ES_ADVICE("if only the log counts, add --no-archive"));
}

/* The streams of a batch that have lost events since they were last read. */
struct unread {
    struct es_buffer names;   /* struct esdb_text, borrowed from the batch */
    struct es_buffer streams; /* struct progress */
    struct esdb_query query;  /* for these events, and perhaps more */
};

struct progress {
    uint32_t stream;
    uint64_t first_version; /* in the log */
};

static int note_if_unread(struct es_archived_ids *a, esdb *db, struct esdb_text name, struct unread *u,
                          struct esdb_error *err) {
    struct esdb_stream_info info;
    struct esdb_error why = {0};
    const int rc = esdb_stream_info(db, name, &info, &why);

    if (rc != 0 || info.first_version == 0)
        return rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);

    struct progress p = {.first_version = info.first_version};

    if (add_stream(a, name, &p.stream) < 0)
        return es_fail(err, -ENOMEM, "the ids of archived events");
    if (stream_at(a, p.stream)->read_before >= p.first_version)
        return 0;
    if (es_buffer_add(&u->names, &name, sizeof name) < 0 || es_buffer_add(&u->streams, &p, sizeof p) < 0)
        return es_fail(err, -ENOMEM, "the ids of archived events");
    u->query.streams = (const void *)u->names.at;
    u->query.stream_count++;
    u->query.from_version = MIN(u->query.from_version, stream_at(a, p.stream)->read_before);
    u->query.to_version = MAX(u->query.to_version, p.first_version - 1);
    return 0;
}

static bool may_have_removals(const esdb *db) {
    uint64_t end;

    return !es_head_tombstones(db, 0, &end) || end > 0;
}

/* One read serves all streams of the batch, since each read must list the archives. */
static int catch_up(struct es_archived_ids *a, esdb *db, const esdb_batch *b, unsigned flags, struct esdb_error *err) {
    struct unread u = {0};
    int rc = 0;

    if (!(flags & ES_WITH_ARCHIVED_IDS) || !may_have_removals(db))
        return 0;
    esdb_query_init(&u.query);
    u.query.flags = ESDB_LITERAL | ESDB_ON_DEMAND;
    u.query.from_version = UINT64_MAX;
    u.query.to_version = 0;
    for (uint32_t i = 0; rc == 0 && i < es_batch_streams(b); i++)
        if (es_batch_stream_at(b, i)->events > 0)
            rc = note_if_unread(a, db, es_batch_name(b, es_batch_stream_at(b, i)), &u, err);
    if (rc == 0 && u.query.stream_count > 0)
        rc = add_events_if_archived(a, db, &u.query, err);

    const struct progress *read = (const void *)u.streams.at;

    for (size_t i = 0; rc == 0 && i < u.query.stream_count; i++)
        stream_at(a, read[i].stream)->read_before = read[i].first_version;
    es_buffer_release(&u.names);
    es_buffer_release(&u.streams);
    return rc;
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
    es_buffer_release(&a->names);
    es_buffer_release(&a->streams);
    es_buffer_release(&a->events);
    es_hash_index_release(&a->stream_index);
    es_hash_index_release(&a->event_index);
}

int es_refuse_archived_ids(esdb *db, const esdb_batch *b, struct esdb_error *err) {
    struct es_buffer names = {0};
    struct esdb_error why = {0};
    struct esdb_query q;
    int rc = 0;

    esdb_query_init(&q);
    for (uint32_t i = 0; rc == 0 && i < es_batch_streams(b); i++) {
        const struct esdb_text name = es_batch_name(b, es_batch_stream_at(b, i));

        if (es_batch_stream_at(b, i)->events > 0 && es_buffer_add(&names, &name, sizeof name) < 0)
            rc = es_fail(&why, -ENOMEM, "the streams of a frame");
    }
    q.flags = ESDB_LITERAL;
    q.streams = (const void *)names.at;
    q.stream_count = names.len / sizeof *q.streams;
    if (rc == 0 && q.stream_count > 0)
        rc = find_archived(db, &q, &why);
    es_buffer_release(&names);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    return es_fail_stream(err, rc, fmt_text(why.stream_id), /* the client is a tool, so the advice names an option */
                          "has archived events, which an import by address cannot read; import on the store's host or, "
                          "if only the log counts, add --no-archive");
}
