/* look_back.c: see look_back.h. */
#include "libcore/query/look_back.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/query/one_event.h"

#define DISTANCE_MAX UINT64_C(10000) /* lines between one with a time and the last one that inherits it */
#define SLOTS 4096u

/* The versions low .. high-1 of a stream are lines without a time. */
struct run {
    struct esdb_text stream; /* at == NULL: the slot is free */
    uint64_t low, high;
    bool is_whole;      /* the event before `low` is no such line, or is missing */
    uint64_t logged_us; /* of that event; 0: none */
};

struct look_back {
    struct es_heir heir; /* first */
    const struct es_filter *filter;
    esdb *db;
    uint64_t as_of;
    struct es_parsed parsed;
    struct es_pool names;
    struct run *runs; /* a hash table with the latest run of each stream; NULL: not needed yet */
    size_t count;
};

/* Returns NULL if there is no memory. A new run is empty, and lies at the beginning of its stream. */
static struct run *find_run(struct look_back *b, struct esdb_text stream) {
    if (!b->runs && !(b->runs = calloc(SLOTS, sizeof *b->runs)))
        return NULL;
    size_t slot = fmt_checksum(stream.at, stream.len) % SLOTS;
    for (; b->runs[slot].stream.at; slot = (slot + 1) % SLOTS)
        if (fmt_text_equal(b->runs[slot].stream, stream))
            return &b->runs[slot];
    if (b->count == SLOTS / 2) { /* forgetting only costs time */
        memset(b->runs, 0, SLOTS * sizeof *b->runs);
        es_pool_release(&b->names);
        b->names = (struct es_pool){0};
        b->count = 0;
        return find_run(b, stream);
    }
    if (es_pool_keep(&b->names, &stream) < 0)
        return NULL;
    b->count++;
    b->runs[slot] = (struct run){.stream = stream, .is_whole = true};
    return &b->runs[slot];
}

/* Extends a run backwards, to version `floor` at most. An event that is erased or cannot be read ends it, since the time of an
 * earlier one might be wrong. */
static void extend(struct look_back *b, struct run *r, uint64_t floor) {
    assert(floor < r->low);
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c = NULL;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_REVERSE;
    q.streams = &r->stream;
    q.stream_count = 1;
    q.from_version = floor;
    q.to_version = r->low - 1;
    q.as_of = b->as_of;
    bool is_open = b->db && es_cursor_open(b->db, &q, NULL, &c, NULL) == 0;
    while (is_open && r->low > floor && esdb_cursor_next(c, &e, NULL) == 0 && e.version == r->low - 1 &&
           es_filter_lacks_time(b->filter, e, &b->parsed, &r->logged_us))
        r->low--;
    r->is_whole = r->low > floor;
    esdb_cursor_close(c);
}

/* Replaces a run by that of this version. It reaches twice as far as needed, so that a reader going backwards seldom needs
 * another one. */
static void move_run(struct look_back *b, struct run *known, uint64_t version) {
    struct run r = {.stream = known->stream, .low = version, .high = version + 1};
    uint64_t floor = version > 2 * DISTANCE_MAX ? version - 2 * DISTANCE_MAX : 0;
    bool may_join = known->high < version && known->high >= floor;
    if (version > 0)
        extend(b, &r, may_join ? known->high : floor);
    if (may_join && !r.is_whole) {
        known->high = r.high;
        return;
    }
    r.is_whole |= r.low == 0;
    *known = r;
}

/* The neighbours of a copy in a link are not those of its source. */
static uint64_t inherit(struct es_heir *heir, const struct esdb_event *e) {
    struct look_back *b = (struct look_back *)heir;
    struct run *r = fmt_is_link_stream(e->stream_id) ? NULL : find_run(b, e->stream_id);
    if (!r)
        return 0;
    if (e->version < r->low || e->version > r->high || (!r->is_whole && e->version - r->low < DISTANCE_MAX))
        move_run(b, r, e->version);
    if (r->high == e->version)
        r->high++;
    return e->version - r->low < DISTANCE_MAX ? r->logged_us : 0;
}

static void close_look_back(struct es_heir *heir) {
    struct look_back *b = (struct look_back *)heir;
    es_pool_release(&b->names);
    es_parsed_release(&b->parsed);
    free(b->runs);
    free(b);
}

int es_look_back_attach(struct es_filter *f, esdb *db, uint64_t as_of, struct esdb_error *err) {
    if (!f->log_time)
        return 0;
    struct look_back *b = malloc(sizeof *b);
    if (!b)
        return es_fail(err, -ENOMEM, "--log-time");
    *b = (struct look_back){.heir = {inherit, close_look_back}, .filter = f, .db = db, .as_of = as_of};
    f->heir = &b->heir;
    return 0;
}

void es_look_back_pass(const struct es_filter *f, const struct esdb_event *e) {
    struct look_back *b = (struct look_back *)f->heir;
    struct run *r = b ? find_run(b, e->stream_id) : NULL;
    uint64_t logged_us;
    if (!r)
        return;
    if (!es_filter_lacks_time(f, *e, &b->parsed, &logged_us))
        *r = (struct run){r->stream, e->version + 1, e->version + 1, true, logged_us};
    else if (e->version == r->high)
        r->high++;
    else if (e->version < r->low || e->version > r->high)
        *r = (struct run){r->stream, e->version, e->version + 1, true, 0};
}
