#include "libcore/consumer/rereader.h"

#include "libcore/index/replaced_files.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/clock.h"
#include "libcore/os/tiny_sizes.h"
#include "libcore/query/hidden.h"

#define SPAN ES_SIZE(4096, ES_TINY_REREADS, 2) /* positions for one cursor */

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

static int open_at(struct es_rereader *r, struct es_consumer *c, uint64_t position, uint64_t end) {
    struct esdb_query q;

    es_cursor_query_again(c->cursor, &q);
    q.from_position = position;
    q.to_position = position + SPAN - 1;
    es_rereader_release(r);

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

int es_reread(struct es_rereader *r, struct es_consumer *c, uint64_t position, struct esdb_event *e) {
    uint64_t end;
    int rc = esdb_end_position(c->db, &end, &c->err);

    if (rc != 0)
        return rc;
    if (!can_go_on(r, c->db, position, end))
        rc = open_at(r, c, position, end);
    else if (r->found.position < position)
        rc = advance(r, position);
    if (rc != 0) { /* perhaps because of another event */
        es_rereader_release(r);
        return es_consumer_read_again(c, position, &r->cursor, e);
    }
    r->asked = position;
    if (r->found.position != position || position >= r->limit)
        return ESDB_END;
    *e = r->found;
    return 0;
}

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
    if (r->cursor && position <= r->asked && read_from_stream(r, c, stream, version, position, e))
        return 0;
    return es_reread(r, c, position, e);
}

void es_rereader_release(struct es_rereader *r) {
    esdb_cursor_close(r->of_stream);
    esdb_cursor_close(r->cursor);
    *r = (struct es_rereader){0};
}

void es_rereader_rest(struct es_rereader *r) {
    if (r->cursor && es_monotonic_ms() - r->opened_ms >= ES_RELEASE_MS)
        es_rereader_release(r);
}
