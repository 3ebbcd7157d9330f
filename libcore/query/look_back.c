/* look_back.c: see look_back.h. */
#include "libcore/query/look_back.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/filter/log_time.h"
#include "libcore/query/one_event.h"
#include "libcore/query/probe.h"

#define SLOTS 4096u
#define DOUBTS 256u        /* streams whose first number is looked into */
#define VOTERS 8u          /* lines with a time on each side of that number, which show what the log has */
#define SETTLED UINT64_MAX /* instead of a doubt: enough lines have shown that the stream has Unix times */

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
    es_find_archived_trail *find_archived; /* NULL: the reader has no archives */
    void *archives;
    struct es_parsed parsed;
    struct es_pool names;
    struct run *runs; /* a hash table with the latest run of each stream; NULL: not needed yet */
    size_t count;
    /* By the hash of a stream: the position of a line that begins with a number, plus 1; 0: none. */
    _Atomic uint64_t doubts[DOUBTS];
    _Atomic bool has_new_doubt;
    uint64_t stray_number; /* the position of such a line among dated ones, plus 1; 0: none is known */
    bool has_warned;
    struct esdb_error failure;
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

static bool next_line(struct look_back *b, esdb_cursor *c, struct esdb_event *out) {
    struct esdb_error why = {0};
    return c && es_probe(esdb_cursor_next(c, out, &why), &why, &b->failure);
}

/* Returns a cursor over the versions low .. high-1, or NULL. */
static esdb_cursor *open_versions(struct look_back *b, const struct esdb_text *stream, uint64_t low, uint64_t high,
                                  unsigned flags) {
    struct esdb_query q = es_stream_query(stream, flags);
    struct esdb_error why = {0};
    esdb_cursor *c = NULL;
    q.from_version = low;
    q.to_version = high - 1;
    q.as_of = b->as_of;
    return b->db && low < high && es_probe(es_cursor_open(b->db, &q, NULL, &c, &why), &why, &b->failure) ? c : NULL;
}

/* ---- numbers that may be no times ---- */

static _Atomic uint64_t *find_doubt(struct look_back *b, struct esdb_text stream) {
    return &b->doubts[fmt_checksum(stream.at, stream.len) % DOUBTS];
}

/* The neighbours of a copy in a link are not those of its source. */
static void doubt(struct es_heir *heir, const struct esdb_event *e) {
    struct look_back *b = (struct look_back *)heir;
    _Atomic uint64_t *slot = find_doubt(b, e->stream_id);
    if (*slot != 0 || fmt_is_link_stream(e->stream_id))
        return;
    *slot = e->position + 1;
    b->has_new_doubt = true;
}

struct vote {
    int dates_ahead; /* the lines with dates, less those with numbers */
    uint64_t oldest_version;
    bool is_oldest_dated;
};

/* Lets the first lines of a cursor vote, and closes it. */
static void count_votes(struct look_back *b, esdb_cursor *c, struct vote *v) {
    struct esdb_event e;
    uint64_t ignored;
    for (unsigned voters = 0; voters < VOTERS && next_line(b, c, &e);) {
        enum es_logged found = es_filter_read_time(b->filter, e, &b->parsed, &ignored);
        if (found != ES_LOGGED_FOUND && found != ES_LOGGED_NUMBER)
            continue;
        voters++;
        v->dates_ahead += found == ES_LOGGED_FOUND ? 1 : -1;
        if (e.version < v->oldest_version) {
            v->oldest_version = e.version;
            v->is_oldest_dated = found == ES_LOGGED_FOUND;
        }
    }
    esdb_cursor_close(c);
}

/* A single date proves nothing, for a message in a log of Unix times may mention one. In a tie the oldest line decides, since
 * a trace follows the line that it belongs to. */
static int look_around(void *context, const struct esdb_event *line) {
    struct look_back *b = context;
    uint64_t at = line->version, floor = at > ES_INHERITANCE_MAX ? at - ES_INHERITANCE_MAX : 0;
    struct vote v = {.oldest_version = at > 0 ? UINT64_MAX : 0};
    count_votes(b, open_versions(b, &line->stream_id, floor, at, ESDB_REVERSE), &v);
    count_votes(b, open_versions(b, &line->stream_id, at + 1, at + ES_INHERITANCE_MAX, 0), &v);
    if (v.dates_ahead > 0 || (v.dates_ahead == 0 && v.is_oldest_dated))
        b->stray_number = line->position + 1;
    else if (v.dates_ahead <= -(int)VOTERS)
        *find_doubt(b, line->stream_id) = SETTLED;
    return ESDB_END;
}

/* A log has Unix times in all lines or in none, so one line of each stream is enough to look into. */
static void look_into_doubts(struct look_back *b) {
    b->has_new_doubt = false;
    for (size_t i = 0; i < DOUBTS && b->db && b->stray_number == 0; i++) {
        uint64_t noted = b->doubts[i];
        if (noted == 0 || noted == SETTLED)
            continue;
        b->doubts[i] = 0;
        struct esdb_query q;
        esdb_query_init(&q);
        q.flags = ESDB_ALL;
        q.from_position = q.to_position = noted - 1;
        (void)es_each_event(b->db, &q, look_around, b, NULL); /* a line that cannot be read is no evidence */
    }
}

static void warn_of_stray_number(struct es_heir *heir) {
    struct look_back *b = (struct look_back *)heir;
    if (b->has_new_doubt)
        look_into_doubts(b);
    if (b->stray_number == 0 || b->has_warned)
        return;
    b->has_warned = true;
    es_failure_once(ES_WARN_GUESSED_TIME,
                    "--log-time: the number that begins the line at position %" PRIu64
                    " was read as a Unix time, although the lines around it have dates; "
                    "to read only dates, give their order, as in --log-time 'YMD .data'",
                    b->stray_number - 1);
}

/* ---- inheriting ---- */

/* Extends a run backwards, to version `floor` at most. An event that is erased or cannot be read ends it, since the time of an
 * earlier one might be wrong. */
static void extend(struct look_back *b, struct run *r, uint64_t floor) {
    assert(floor < r->low);
    esdb_cursor *c = open_versions(b, &r->stream, floor, r->low, ESDB_REVERSE);
    enum es_logged found = ES_LOGGED_NONE;
    struct esdb_event e;
    while (r->low > floor && next_line(b, c, &e) && e.version == r->low - 1 &&
           (found = es_filter_read_time(b->filter, e, &b->parsed, &r->logged_us)) == ES_LOGGED_NONE)
        r->low--;
    if (found == ES_LOGGED_NUMBER)
        doubt(&b->heir, &e);
    r->is_whole = r->low > floor;
    esdb_cursor_close(c);

    struct es_time_trail archived;
    struct esdb_error why = {0};
    if (r->is_whole && found == ES_LOGGED_NONE && b->find_archived &&
        es_probe(b->find_archived(b->archives, r->stream, r->low, &archived, &why), &why, &b->failure)) {
        r->low = archived.low;
        r->logged_us = archived.logged_us;
    }
}

/* Replaces a run by that of this version. It reaches twice as far as needed, so that a reader going backwards seldom needs
 * another one. */
static void move_run(struct look_back *b, struct run *known, uint64_t version) {
    struct run r = {.stream = known->stream, .low = version, .high = version + 1};
    uint64_t floor = version > 2 * ES_INHERITANCE_MAX ? version - 2 * ES_INHERITANCE_MAX : 0;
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
    if (fmt_is_link_stream(e->stream_id))
        return 0;
    struct run *r = find_run(b, e->stream_id);
    if (!r) {
        es_fail(&b->failure, -ENOMEM, "--log-time");
        return 0;
    }
    if (e->version < r->low || e->version > r->high || (!r->is_whole && e->version - r->low < ES_INHERITANCE_MAX))
        move_run(b, r, e->version);
    if (r->high == e->version)
        r->high++;
    if (e->version - r->low >= ES_INHERITANCE_MAX || r->logged_us == 0)
        return 0;
    es_log_time_note_inherited(b->filter->log_time, e);
    return r->logged_us;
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
    *b = (struct look_back){
        .heir = {inherit, doubt, warn_of_stray_number, close_look_back}, .filter = f, .db = db, .as_of = as_of};
    f->heir = &b->heir;
    return 0;
}

int es_look_back_result(const struct es_filter *f, struct esdb_error *err) {
    const struct look_back *b = (const struct look_back *)f->heir;
    return b ? es_pass_on(err, b->failure.code, &b->failure) : 0;
}

/* ---- trails ---- */

void es_time_trail_pass(struct es_time_trail *t, const struct es_filter *f, const struct esdb_event *e,
                        struct es_parsed *room) {
    uint64_t logged_us;
    const enum es_logged found = es_filter_read_time(f, *e, room, &logged_us);
    const bool is_more_doubtful = t->dates_ahead_of_number <= 0 && t->dates_ahead > t->dates_ahead_of_number;
    if (found == ES_LOGGED_NUMBER && (t->number == 0 || is_more_doubtful)) {
        t->number = e->position + 1;
        t->dates_ahead_of_number = t->dates_ahead;
    }
    t->dates_ahead += (found == ES_LOGGED_FOUND) - (found == ES_LOGGED_NUMBER);
    if (found != ES_LOGGED_NONE || e->version != t->high) {
        t->low = found != ES_LOGGED_NONE ? e->version + 1 : e->version;
        t->logged_us = logged_us;
        t->is_open = false;
    }
    t->high = e->version + 1;
}

void es_look_back_judge_trail(const struct es_filter *f, const struct es_time_trail *t, int64_t dates_ahead) {
    struct look_back *b = (struct look_back *)f->heir;
    if (b->stray_number == 0 && dates_ahead + t->dates_ahead_of_number > 0)
        b->stray_number = t->number;
}

void es_look_back_tell(const struct es_filter *f, const struct esdb_event *e, uint64_t low, uint64_t logged_us) {
    struct look_back *b = (struct look_back *)f->heir;
    struct run *r = find_run(b, e->stream_id);
    if (r)
        *r = (struct run){r->stream, low, e->version + 1, true, logged_us};
    else
        es_fail(&b->failure, -ENOMEM, "--log-time");
}

void es_look_back_use_archives(const struct es_filter *f, es_find_archived_trail *find, void *archives) {
    struct look_back *b = (struct look_back *)f->heir;
    b->find_archived = find;
    b->archives = archives;
}
