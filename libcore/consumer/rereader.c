#include "libcore/consumer/rereader.h"

#include <stdlib.h>
#include <sys/param.h>

#include "libcore/base/number.h"
#include "libcore/filter/event_copy.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/clock.h"
#include "libcore/os/tiny_sizes.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/hidden.h"

#define SPAN ES_SIZE(4096, ES_TINY_REREADS, 2) /* positions for one cursor */

#define ARCHIVED_SPAN ES_SIZE(1u << 17, ES_TINY_REREADS, 4u) /* positions */
#define ARCHIVED_BYTES (16u << 20)

/* While others may delete, a cursor serves this long. A running one notices erasures at once, deletions not. */
#define FRESH_MS 2

/* Leaves the first event at or after the position in r->found. */
static int advance(struct es_rereader *r, uint64_t position) {
    int rc;

    do
        rc = esdb_cursor_next(r->cursor, &r->found, NULL);
    while (rc == 0 && r->found.position < position);
    if (rc == ESDB_END)
        r->found.position = r->limit;
    return rc == ESDB_END ? 0 : rc;
}

static void close_cursors(struct es_rereader *r) {
    esdb_cursor_close(r->of_stream);
    esdb_cursor_close(r->cursor);
    *r = (struct es_rereader){.archived = r->archived};
}

static int open_at(struct es_rereader *r, struct es_consumer *c, uint64_t position, uint64_t end) {
    struct esdb_query q;

    es_cursor_query_again(c->cursor, &q);
    q.from_position = position;
    q.to_position = position + SPAN - 1;
    close_cursors(r);

    int rc = esdb_cursor_resume(c->db, &q, NULL, 0, &r->cursor, NULL);

    r->end = end;
    r->limit = position + SPAN < end ? position + SPAN : end;
    if (rc == 0)
        rc = advance(r, position);
    r->opened_ms = es_monotonic_ms();
    return rc;
}

static bool can_go_on(const struct es_rereader *r, esdb *db, uint64_t position, uint64_t end) {
    uint64_t tombstones_end;

    if (position <= r->asked || position >= r->limit)
        return false;
    if (es_head_tombstones(db, 0, &tombstones_end) && tombstones_end <= r->end) /* nothing was deleted since */
        return true;
    /* What was found earlier has not been checked for erasures since. */
    return end == r->end || (r->found.position != position && es_monotonic_ms() - r->opened_ms < FRESH_MS);
}

static int read_from_log(struct es_rereader *r, struct es_consumer *c, uint64_t position, uint64_t end,
                         struct esdb_event *e) {
    int rc = 0;

    if (!can_go_on(r, c->db, position, end))
        rc = open_at(r, c, position, end);
    else if (r->found.position < position)
        rc = advance(r, position);
    if (rc != 0) { /* perhaps because of another event */
        close_cursors(r);
        return es_consumer_read_again(c, position, &r->cursor, e);
    }
    r->asked = position;
    if (r->found.position != position || position >= r->limit)
        return ESDB_END;
    *e = r->found;
    return 0;
}

/* ---- archived events ---- */

struct place {
    uint64_t position; /* first, for es_by_number() */
    size_t offset;
};

bool es_consumer_may_find_archived(const struct es_consumer *c, uint64_t position) {
    struct esdb_query q;

    es_cursor_query_again(c->cursor, &q);
    q.from_position = q.to_position = position;
    return es_cursor_query_archives_again(c->cursor, &q) && esdb_range_lacks(c->db, &q, ESDB_LACK_ARCHIVED, NULL) != 0;
}

static void forget_copies(struct es_reread_archives *a, uint64_t from) {
    es_buffer_clear(&a->copies);
    es_buffer_clear(&a->places);
    a->from = a->limit = from;
}

/* Any deletion or erasure makes the copies outdated. */
static bool has_copies_around(const struct es_reread_archives *a, const esdb *db, uint64_t position, uint64_t end) {
    uint64_t tombstones_end;

    if (position < a->from || position >= a->limit)
        return false;
    return end == a->end || (es_head_tombstones(db, 0, &tombstones_end) && tombstones_end <= a->end);
}

/* Begins at the checkpoint if that is near, since workers take the events after it in any order. Stops early at any report. */
static void copy_around(struct es_reread_archives *a, struct es_consumer *c, uint64_t position, uint64_t end) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor = NULL;

    forget_copies(a, c->saved <= position && position - c->saved < ARCHIVED_SPAN / 2 ? c->saved : position);
    a->end = end;
    es_cursor_query_again(c->cursor, &q);
    (void)es_cursor_query_archives_again(c->cursor, &q); /* the caller has made sure of that */
    q.from_position = a->from;
    q.to_position = MIN(a->from + ARCHIVED_SPAN, end) - 1;

    int rc = esdb_cursor_resume(c->db, &q, NULL, 0, &cursor, NULL);

    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, NULL)) == 0) {
        if (a->copies.len >= ARCHIVED_BYTES && e.position > position)
            break;
        if (a->copies.len >= ARCHIVED_BYTES)
            forget_copies(a, e.position);
        es_buffer_add(&a->places, &(struct place){e.position, a->copies.len}, sizeof(struct place));
        es_event_save(&e, &a->copies);
        a->limit = e.position + 1;
    }
    esdb_cursor_close(cursor);
    if (rc == ESDB_END)
        a->limit = q.to_position + 1;
    if (a->copies.failed || a->places.failed)
        forget_copies(a, 0);
}

static int take_copy(const struct es_reread_archives *a, uint64_t position, struct esdb_event *e) {
    const size_t count = a->places.len / sizeof(struct place);
    const struct place *found = count > 0 ? bsearch(&position, a->places.at, count, sizeof *found, es_by_number) : NULL;

    if (!found)
        return ESDB_END;
    es_event_restore(a->copies.chars + found->offset, e);
    return 0;
}

int es_reread(struct es_rereader *r, struct es_consumer *c, uint64_t position, struct esdb_event *e) {
    struct es_reread_archives *a = &r->archived;
    uint64_t end;
    int rc = esdb_end_position(c->db, &end, &c->err);

    if (rc != 0 || (has_copies_around(a, c->db, position, end) && take_copy(a, position, e) == 0))
        return rc;
    rc = read_from_log(r, c, position, end, e);
    if (rc != ESDB_END || !es_consumer_may_find_archived(c, position))
        return rc;
    copy_around(a, c, position, end);
    if (has_copies_around(a, c->db, position, end))
        return take_copy(a, position, e);
    close_cursors(r);
    return es_consumer_read_again(c, position, &r->cursor, e); /* to learn whether the report concerns this event */
}

/* ---- by version ---- */

/* Returns false at any doubt, also if the event is no longer visible. */
static bool read_from_stream(struct es_rereader *r, struct es_consumer *c, struct esdb_text stream, uint64_t version,
                             uint64_t position, struct esdb_event *e) {
    struct esdb_query q;

    es_cursor_query_again(c->cursor, &q);
    q.flags = (q.flags & ~(unsigned)ESDB_ALL) | ESDB_LITERAL;
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = q.to_version = version;
    if (q.flags & ESDB_WITH_ERASURES) /* versions then do not narrow the search */
        q.from_position = q.to_position = position;
    return esdb_cursor_resume(c->db, &q, NULL, 0, &r->of_stream, NULL) == 0 &&
           esdb_cursor_next(r->of_stream, e, NULL) == 0 && e->position == position;
}

int es_reread_version(struct es_rereader *r, struct es_consumer *c, struct esdb_text stream, uint64_t version,
                      uint64_t position, struct esdb_event *e) {
    esdb_cursor_close(r->of_stream);
    r->of_stream = NULL;
    const bool may_have_copy = position >= r->archived.from && position < r->archived.limit;
    if (r->cursor && position <= r->asked && !may_have_copy && read_from_stream(r, c, stream, version, position, e))
        return 0;
    return es_reread(r, c, position, e);
}

void es_rereader_release(struct es_rereader *r) {
    close_cursors(r);
    es_buffer_release(&r->archived.copies);
    es_buffer_release(&r->archived.places);
    *r = (struct es_rereader){0};
}

void es_rereader_rest(struct es_rereader *r) {
    if (r->cursor && es_monotonic_ms() - r->opened_ms >= ES_RELEASE_MS)
        es_rereader_release(r);
}
