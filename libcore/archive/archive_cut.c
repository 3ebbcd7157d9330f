/* archive_cut.c: archives events before scavenging removes them. */
#include <errno.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_links.h"
#include "libcore/files/compress.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"
#include "libcore/stream/origin.h"

/* The events of a range of versions. */
struct source {
    esdb_cursor *cursor;
    struct esdb_text erased;
    uint64_t next;            /* the version after that of the latest event */
    struct es_buffer skipped; /* struct es_version_range: versions without an event */
};

static void reach_version(struct source *s, uint64_t version) {
    if (version > s->next)
        es_buffer_add(&s->skipped, &(struct es_version_range){s->next, version - 1}, sizeof(struct es_version_range));
    s->next = version + 1;
}

/* Returns the next event that was not erased. */
static int next_event(struct source *s, struct esdb_event *e, struct esdb_error *err) {
    int rc;
    do
        rc = esdb_cursor_next(s->cursor, e, err);
    while (rc == 0 && es_tombstones_in_ranges(s->erased, e->version));
    if (rc == 0)
        reach_version(s, e->version);
    return rc;
}

/* Skipped versions that are neither erased nor hidden were lost before a salvage. The log is about to call them archived,
 * so they are given up, or they would count as missing. */
static int give_up_if_lost(esdb *db, struct esdb_text stream, struct es_version_range skipped, unsigned flags,
                           struct esdb_error *err) {
    struct es_stream_tombstones now;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &now, err);
    if (rc < 0 || now.closed || fmt_is_link_stream(stream))
        return rc;
    if (skipped.from < (flags & ES_WITH_HIDDEN ? now.truncated_before : now.first_version))
        return 0;
    while (skipped.from <= skipped.to && es_tombstones_in_ranges(now.erased, skipped.from))
        skipped.from++;
    if (skipped.from > skipped.to)
        return 0;
    const struct es_archive_deletion d = {
        .stream = es_origin_name(db->settings.user.store_id, stream), .from = skipped.from, .to = skipped.to};
    return es_archive_append_deletion(db, &d, err);
}

static int save(esdb_archive *a, struct es_archive_draft *d, struct esdb_error *err) {
    struct es_archive_manifest *m = &d->manifest;
    char key[FMT_ARCHIVE_KEY_ROOM];
    int rc = esdb_fork_of(a->db, m->last_position, &m->incarnation, err);
    m->has_incarnation = true;
    m->history = es_archive_history_at(a->db, m->last_position);
    if (rc == 0)
        rc = es_draft_save(d, a, NULL, err);
    if (rc < 0)
        return rc;
    fmt_archive_key(ES_ARCHIVE_STREAM(m), m->from, m->to, key);
    if (a->saved)
        a->saved(a->context, ES_ARCHIVE_STREAM(m), key);
    return es_buffer_printf(&a->written, "%s\n", key) < 0 ? es_fail(err, -ENOMEM, "an archive") : 0;
}

/* Writes the events to as many archives as their size requires. */
static int cut(esdb_archive *a, struct esdb_text stream, struct source *s, struct esdb_error *err) {
    struct esdb_event e;
    bool has_proofs;
    int rc = es_has_proofs(a->db, &has_proofs, err);
    if (rc == 0)
        rc = next_event(s, &e, err);
    while (rc == 0) {
        struct es_archive_draft d;
        rc = es_draft_begin(&d, a, stream, err);
        while (rc == 0 && d.manifest.size < ES_ARCHIVE_SIZE) {
            rc = es_draft_add(&d, &e, has_proofs ? es_cursor_salt(s->cursor) : NULL, err);
            if (rc == 0)
                rc = next_event(s, &e, err);
        }
        int saved = rc < 0 ? rc : save(a, &d, err);
        es_draft_release(&d);
        if (saved < 0)
            return saved;
    }
    return rc == ESDB_END ? 0 : rc;
}

/* Archives a range of versions. With ES_WITH_HIDDEN in flags, `erased` lists the versions to skip. */
static int cut_range(esdb_archive *a, struct esdb_text stream, uint64_t from, uint64_t before, unsigned flags,
                     struct esdb_text erased, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, flags);
    struct source s = {.erased = erased, .next = from};
    assert(from < before);
    q.from_version = from;
    q.to_version = before - 1;
    q.limit = before - from;
    int rc = esdb_cursor_open(a->db, &q, &s.cursor, err);
    if (rc < 0)
        return rc;
    const size_t written = a->written.len;
    rc = cut(a, stream, &s, err);
    esdb_cursor_close(s.cursor);
    if (rc == 0 && a->written.len == written &&
        !a->own) { /* all were erased; an empty location must not seem unmounted */
        char key[FMT_ARCHIVE_KEY_ROOM];
        fmt_archive_key(stream, from, before - 1, key);
        es_archive_index_remove(a, key);
    }

    reach_version(&s, before);
    if (rc == 0 && s.skipped.failed)
        rc = es_fail(err, -ENOMEM, "an archive");
    const struct es_version_range *skipped = (const void *)s.skipped.at;
    for (size_t i = 0; rc == 0 && i < s.skipped.len / sizeof *skipped; i++)
        rc = give_up_if_lost(a->db, stream, skipped[i], flags, err);
    es_buffer_release(&s.skipped);
    return rc;
}

/* Archives versions before `from` that were deleted but not truncated, because undeleting the stream would show
 * them. */
static int cut_deleted(esdb_archive *a, struct esdb_text stream, uint64_t from, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    struct es_buffer erased = {0}; /* a copy: tombstones.erased points into the log */
    int rc = es_tombstones_of(a->db, stream, UINT64_MAX, &tombstones, err);
    if (rc < 0 || tombstones.truncated_before >= from)
        return rc;
    if (es_buffer_add(&erased, tombstones.erased.at, tombstones.erased.len) < 0)
        return es_fail(err, -ENOMEM, "an archive");
    rc = cut_range(a, stream, tombstones.truncated_before, from, ES_WITH_HIDDEN, es_buffer_text(&erased), err);
    es_buffer_release(&erased);
    return rc;
}

int es_archive_cut(esdb_archive *a, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err) {
    int rc = from > 0 ? cut_deleted(a, stream, from, err) : 0;
    if (rc == 0)
        rc = cut_range(a, stream, from, before, 0, (struct esdb_text){NULL, 0}, err);
    return rc == 0 && fmt_is_link_stream(stream) ? es_link_note_hidden(a->db, stream, from, before, err) : rc;
}

void esdb_archive_on_save(esdb_archive *a, void (*fn)(void *context, struct esdb_text stream_id, const char *key),
                          void *context) {
    a->saved = fn;
    a->context = context;
}

int esdb_archive_set_codec(esdb_archive *a, const struct esdb_codec *codec, struct esdb_error *err) {
    int rc = es_codec_check(codec, err);
    if (rc == 0)
        a->codec = *codec;
    return rc;
}
