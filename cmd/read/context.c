/* context.c: see context.h. */
#include "cmd/read/context.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/select/as_of.h"
#include "cmd/select/link_option.h"
#include "format/checksum.h"
#include "format/limits.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/options/selection.h"
#include "libcore/query/hidden.h"

#define PURPOSE "collecting context"
#define BATCH_MAX 65536u /* matches */

/* Reading so many needless events costs about as much as opening another cursor, which may have to unpack an archive again. */
#define GAP_MAX 256u
#define GAP_MAX_WITH_ARCHIVES 65536u

/* Likewise, streams share a cursor with archives while all their matches lie within so many versions. */
#define SHARED_VERSIONS_MAX 4096u
#define PARTS_MAX 1024u

/* The matches of one stream in a batch. The range does not overlap that of the stream's part before it. */
struct part {
    uint64_t hash; /* of its name; it comes first, for es_by_number() */
    char name[FMT_STREAM_ID_MAX];
    size_t first, end;                  /* its matches among the batch's versions */
    size_t next;                        /* the first of them that the cursor has not passed */
    uint64_t from_version, end_version; /* the end is exclusive */
    uint64_t logged_us;                 /* the last time that the cursor has met; 0: none */
    struct es_buffer untimed;           /* copies of the context that it has met before any time */
};

/* Matches, and the cursor over their ranges. */
struct batch {
    esdb_cursor *cursor;          /* NULL: the batch is done */
    uint64_t versions[BATCH_MAX]; /* ascending in each part */
    size_t count;
    struct part parts[PARTS_MAX];        /* by ascending hash */
    struct esdb_text streams[PARTS_MAX]; /* in the parts */
    size_t part_count;
    uint64_t lowest, highest; /* of the versions */
};

struct cmd_context {
    const struct cmd_context_request *request;
    esdb *db;
    bool has_archives;
    enum { TAKING_MATCHES, READING_CONTEXT, GIVING } state;
    struct es_sorter
        *places; /* of the matches: the key is the hash of the stream and the version, the text is the stream */
    struct cmd_timeline events; /* the result */
    struct batch batch;
    struct {
        bool exists, follows_gap;
        uint64_t stream, version; /* the stream is its hash */
    } given;
};

struct esdb_query cmd_context_query(const struct esdb_query *q) {
    static struct es_pool memory;
    struct esdb_query around;

    esdb_query_init(&around);
    around.flags = ESDB_LITERAL | ES_KEEPS_UNTIMED | ES_OMITS_SILENTLY | (q->flags & ESDB_UPCAST);
    around.as_of = q->as_of;

    const int rc = es_match_keep_parse_and_time(&memory, q->match, &around.match);

    if (rc == -ENOMEM) /* the cursor of the matches reports an invalid `match` */
        exit(cmd_report(rc, NULL));
    cmd_keep_to_tagged_version(&around);
    cmd_keep_within_link(&around);
    return around;
}

int cmd_context_open(const struct cmd_context_request *request, esdb *db, bool has_archives, struct cmd_order order,
                     struct cmd_context **out, struct esdb_error *err) {
    const struct es_sorter_options of_places = {
        .memory = ES_SORT_MEMORY / 4, .texts = 1, .limit = UINT64_MAX, .purpose = PURPOSE};
    struct cmd_context *c = calloc(1, sizeof *c);

    if (!c)
        return es_fail(err, -ENOMEM, PURPOSE);
    c->request = request;
    c->db = db;
    c->has_archives = has_archives;
    c->places = es_sorter_open(&of_places);
    order.limit = UINT64_MAX;

    const int rc =
        c->places ? cmd_timeline_init(&c->events, order, PURPOSE, NULL, err) : es_fail(err, -ENOMEM, PURPOSE);

    if (rc == 0)
        *out = c;
    else
        cmd_context_close(c);
    return rc;
}

void cmd_context_close(struct cmd_context *c) {
    if (!c)
        return;
    esdb_cursor_close(c->batch.cursor);
    for (size_t i = 0; i < c->batch.part_count; i++)
        es_buffer_release(&c->batch.parts[i].untimed);
    cmd_timeline_release(&c->events);
    es_sorter_close(c->places);
    free(c);
}

static uint64_t hash_of(struct esdb_text stream) {
    return fmt_checksum(stream.at, stream.len);
}

int cmd_context_add(struct cmd_context *c, const struct esdb_event *e, bool is_notice, struct esdb_error *err) {
    assert(c->state == TAKING_MATCHES);

    const int rc = cmd_timeline_add(&c->events, e, false, err);

    if (rc != 0 || is_notice)
        return rc;
    return es_sorter_add(c->places, (struct es_sort_key){hash_of(e->stream_id), e->version}, &e->stream_id, err);
}

/* ---- batches ---- */

/* Returns whether the match can join a batch that has others. */
static bool fits(const struct cmd_context *c, struct es_sort_key match) {
    const struct batch *b = &c->batch;
    const uint64_t gap_max = c->has_archives ? GAP_MAX_WITH_ARCHIVES : GAP_MAX;
    const bool is_same_stream = match.major == b->parts[b->part_count - 1].hash;

    if (b->count == BATCH_MAX)
        return false;
    if (is_same_stream && b->part_count == 1)
        return match.minor - b->highest <= c->request->after + gap_max + c->request->before;
    return c->has_archives && (is_same_stream || b->part_count < PARTS_MAX) &&
           MAX(b->highest, match.minor) - MIN(b->lowest, match.minor) <= SHARED_VERSIONS_MAX;
}

static void add_match(struct cmd_context *c, struct es_sort_key match, struct esdb_text stream) {
    struct batch *b = &c->batch;

    if (b->part_count == 0 || match.major != b->parts[b->part_count - 1].hash) {
        struct part *added = &b->parts[b->part_count];

        assert(stream.len <= sizeof added->name);
        *added = (struct part){.hash = match.major,
                               .first = b->count,
                               .next = b->count,
                               .from_version = match.minor - MIN(match.minor, c->request->before)};
        b->streams[b->part_count++] = (struct esdb_text){memcpy(added->name, stream.at, stream.len), stream.len};
    }
    b->versions[b->count++] = match.minor;
    b->lowest = MIN(b->lowest, match.minor);
    b->highest = MAX(b->highest, match.minor);
    b->parts[b->part_count - 1].end = b->count;
    b->parts[b->part_count - 1].end_version = match.minor + 1 + c->request->after;
}

/* Takes the next matches from `places`. A range ends before the next match of its stream, whose own context covers the rest. */
static int fill_batch(struct cmd_context *c, struct esdb_error *err) {
    struct batch *b = &c->batch;
    int rc = 0;

    for (; rc == 0 && es_sorter_left(c->places) > 0; rc = es_sorter_remove(c->places, err)) {
        struct es_sort_key match;
        struct esdb_text stream;

        if ((rc = es_sorter_first(c->places, &match, &stream, err)) != 0)
            return rc;
        if (b->count > 0 && !fits(c, match)) {
            struct part *last = &b->parts[b->part_count - 1];

            if (match.major == last->hash)
                last->end_version = MIN(last->end_version, match.minor);
            return 0;
        }
        add_match(c, match, stream);
    }
    return rc;
}

static int begin_batch(struct cmd_context *c, struct esdb_error *err) {
    struct batch *b = &c->batch;
    const struct part *last = &b->parts[MAX(b->part_count, 1) - 1];
    const uint64_t earlier_stream = last->hash, earlier_end = last->end_version;
    struct esdb_query q = c->request->around;
    uint64_t from = UINT64_MAX, end = 0;

    while (b->part_count > 0)
        es_buffer_release(&b->parts[--b->part_count].untimed);
    b->count = b->highest = 0;
    b->lowest = UINT64_MAX;

    const int rc = fill_batch(c, err);

    if (rc != 0)
        return rc;
    if (b->parts[0].hash == earlier_stream)
        b->parts[0].from_version = MAX(b->parts[0].from_version, earlier_end);
    for (size_t i = 0; i < b->part_count; i++) {
        from = MIN(from, b->parts[i].from_version);
        end = MAX(end, b->parts[i].end_version);
    }
    q.streams = b->streams;
    q.stream_count = b->part_count;
    q.from_version = MAX(q.from_version, from);
    q.to_version = MIN(q.to_version, end - 1);
    return esdb_cursor_resume(c->db, &q, NULL, ESDB_IGNORE_FAILED_SELECT, &b->cursor, err);
}

/* Call it for the versions of a part in ascending order. */
static bool is_context(const struct cmd_context *c, struct part *p, uint64_t version) {
    const uint64_t *versions = c->batch.versions;

    while (p->next < p->end && versions[p->next] < version)
        p->next++;
    if (p->next < p->end && versions[p->next] - version <= c->request->before)
        return versions[p->next] != version;
    return p->next > p->first && version - versions[p->next - 1] <= c->request->after;
}

static int add_untimed(struct cmd_context *c, struct part *p, struct esdb_error *err) {
    const struct esdb_text copies = es_buffer_text(&p->untimed);
    int rc = 0;

    for (size_t done = 0; rc == 0 && done < copies.len;) {
        struct esdb_event e;

        done = (size_t)(es_event_restore(copies.at + done, &e) - copies.at);
        es_logged_us_note(&e, p->logged_us);
        rc = cmd_timeline_add(&c->events, &e, true, err);
    }
    es_buffer_clear(&p->untimed);
    return rc;
}

/* In the order of time, context without a time must stay beside its match. So it takes the time of the nearest event before it
 * that has one, or else waits for the first. */
static int take_event(struct cmd_context *c, const struct esdb_event *e, struct esdb_error *err) {
    struct batch *b = &c->batch;
    const uint64_t hash = hash_of(e->stream_id);
    struct part *p = bsearch(&hash, b->parts, b->part_count, sizeof *p, es_by_number);

    assert(p);
    if (e->version < p->from_version || e->version >= p->end_version)
        return 0;
    if (c->events.order.by_time) {
        if (es_logged_us(e) > 0)
            p->logged_us = es_logged_us(e);
        if (p->logged_us == 0) {
            if (is_context(c, p, e->version))
                es_event_save(e, &p->untimed);
            return p->untimed.failed ? es_fail(err, -ENOMEM, PURPOSE) : 0;
        }

        const int rc = add_untimed(c, p, err);

        if (rc != 0)
            return rc;
        es_logged_us_note(e, p->logged_us);
    }
    return is_context(c, p, e->version) ? cmd_timeline_add(&c->events, e, true, err) : 0;
}

/* After an error that a cursor can continue from, so can this. */
static int read_batches(struct cmd_context *c, struct esdb_error *err) {
    struct batch *b = &c->batch;
    struct esdb_event e;
    int rc = 0;

    while (rc == 0 && (b->cursor || es_sorter_left(c->places) > 0)) {
        if (!b->cursor) {
            rc = begin_batch(c, err);
        } else if ((rc = esdb_cursor_next(b->cursor, &e, err)) == 0) {
            rc = take_event(c, &e, err);
        } else if (rc == ESDB_END) {
            esdb_cursor_close(b->cursor);
            b->cursor = NULL;
            rc = 0;
        }
    }
    return rc;
}

/* ---- the result ---- */

/* Context raises no doubts about the answer: a neighbour need not have a time, nor the form of --parse. */
static int read_context(struct cmd_context *c, struct esdb_error *err) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    int rc = c->state == TAKING_MATCHES ? es_sorter_finish(c->places, err) : 0;

    c->state = READING_CONTEXT;
    if (rc == 0)
        rc = read_batches(c, err);
    es_audience_swap(user);
    if (rc != 0)
        return rc;
    c->state = GIVING;
    return cmd_timeline_finish(&c->events, err);
}

static void note_given(struct cmd_context *c, const struct esdb_event *e) {
    const uint64_t stream = hash_of(e->stream_id);
    const uint64_t neighbour = c->events.order.reverse ? c->given.version - 1 : c->given.version + 1;

    c->given.follows_gap = c->given.exists && (stream != c->given.stream || e->version != neighbour);
    c->given.exists = true;
    c->given.stream = stream;
    c->given.version = e->version;
}

int cmd_context_next(struct cmd_context *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = c->state == GIVING ? 0 : read_context(c, err);

    if (rc == 0)
        rc = cmd_timeline_next(&c->events, out, err);
    if (rc == 0)
        note_given(c, out);
    return rc;
}

bool cmd_context_gave_context(const struct cmd_context *c) {
    return c->events.is_context;
}

bool cmd_context_gave_gap(const struct cmd_context *c) {
    return c->given.follows_gap;
}
