/* archive_cut.c: archives events before scavenging removes them. */
#include <errno.h>

#include "libcore/archive/archive.h"
#include "libcore/files/compress.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

/* Returns the next event of the cursor that was not erased. */
static int next_event(esdb_cursor *c, struct esdb_text erased, struct esdb_event *e, struct esdb_error *err) {
    int rc;
    do
        rc = esdb_cursor_next(c, e, err);
    while (rc == 0 && es_tombstones_in_ranges(erased, e->version));
    return rc;
}

/* Fills a draft from the cursor. *e is the next event while *has is true; *has becomes false at the end. */
static int fill(struct es_archive_draft *d, esdb_cursor *c, struct esdb_text erased, struct esdb_event *e, bool *has,
                struct esdb_error *err) {
    int rc = 0;
    while (*has && rc == 0 && d->manifest.size < ES_ARCHIVE_SIZE) {
        rc = es_draft_add(d, e, err);
        if (rc == 0)
            rc = next_event(c, erased, e, err);
        *has = rc == 0;
    }
    return rc == ESDB_END ? 0 : rc;
}

static int cut(esdb_archive *a, struct esdb_text stream, esdb_cursor *c, struct esdb_text erased,
               struct esdb_error *err) {
    struct esdb_event e;
    int rc = next_event(c, erased, &e, err);
    bool has = rc == 0;
    rc = rc == ESDB_END ? 0 : rc;
    while (rc == 0 && has) {
        struct es_archive_draft d;
        rc = es_draft_begin(&d, a->db, stream, err);
        if (rc == 0)
            rc = fill(&d, c, erased, &e, &has, err);
        if (rc == 0)
            rc = esdb_fork_of(a->db, d.manifest.last_position, &d.manifest.incarnation, err);
        d.manifest.has_incarnation = true;
        if (rc == 0)
            rc = es_draft_save(&d, a, NULL, err);
        if (rc == 0 && a->saved) {
            char key[FMT_ARCHIVE_KEY_ROOM];
            fmt_archive_key(stream, d.manifest.from, d.manifest.to, key);
            a->saved(a->context, stream, key);
        }
        es_draft_release(&d);
    }
    return rc;
}

/* Archives a range of versions. With ES_WITH_HIDDEN in flags, `erased` lists the versions to skip. */
static int cut_range(esdb_archive *a, struct esdb_text stream, uint64_t from, uint64_t before, unsigned flags,
                     struct esdb_text erased, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, flags);
    esdb_cursor *c;
    q.from_version = from;
    q.to_version = before - 1;
    q.limit = before - from;
    int rc = esdb_cursor_open(a->db, &q, &c, err);
    if (rc < 0)
        return rc;
    rc = cut(a, stream, c, erased, err);
    esdb_cursor_close(c);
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
    rc = cut_range(a, stream, tombstones.truncated_before, from, ES_WITH_HIDDEN,
                   (struct esdb_text){(const char *)erased.at, erased.len}, err);
    es_buffer_release(&erased);
    return rc;
}

int es_archive_cut(esdb_archive *a, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err) {
    int rc = from > 0 ? cut_deleted(a, stream, from, err) : 0;
    return rc == 0 ? cut_range(a, stream, from, before, 0, (struct esdb_text){NULL, 0}, err) : rc;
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
