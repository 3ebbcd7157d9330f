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

/* Matches of one stream, and the cursor over their range. */
struct batch {
    esdb_cursor *cursor; /* NULL: the batch is done */
    char name[FMT_STREAM_ID_MAX];
    struct esdb_text stream;      /* in `name` */
    uint64_t versions[BATCH_MAX]; /* ascending */
    size_t count;
    size_t next;              /* the first match that the cursor has not passed */
    uint64_t end_version;     /* of its range, exclusive */
    uint64_t logged_us;       /* the last time that the cursor has met; 0: none */
    struct es_buffer untimed; /* copies of the context that it has met before any time */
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
    es_buffer_release(&c->batch.untimed);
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

/* Takes the next matches from `places`. The range ends before the next match of the stream, whose own context covers the rest. */
static int fill_batch(struct cmd_context *c, struct esdb_error *err) {
    const uint64_t gap_max = c->has_archives ? GAP_MAX_WITH_ARCHIVES : GAP_MAX;
    const uint64_t distance_max = c->request->after + gap_max + c->request->before;
    struct batch *b = &c->batch;
    int rc = 0;

    for (b->count = 0; rc == 0 && es_sorter_left(c->places) > 0; rc = es_sorter_remove(c->places, err)) {
        struct es_sort_key key;
        struct esdb_text stream;

        if ((rc = es_sorter_first(c->places, &key, &stream, err)) != 0)
            return rc;

        const bool is_same_stream = fmt_text_equal(stream, b->stream);
        const uint64_t version = key.minor;

        if (b->count > 0 && !is_same_stream)
            return 0;
        if (b->count > 0 && (b->count == BATCH_MAX || version - b->versions[b->count - 1] > distance_max)) {
            b->end_version = MIN(b->end_version, version);
            return 0;
        }
        assert(stream.len <= sizeof b->name);
        if (!is_same_stream)
            b->stream = (struct esdb_text){memcpy(b->name, stream.at, stream.len), stream.len};
        b->versions[b->count++] = version;
        b->end_version = version + 1 + c->request->after;
    }
    return rc;
}

/* Its range does not overlap that of the batch before it. */
static int begin_batch(struct cmd_context *c, struct esdb_error *err) {
    struct batch *b = &c->batch;
    const uint64_t earlier_stream = hash_of(b->stream), earlier_end = b->end_version;
    struct esdb_query q = c->request->around;
    int rc = fill_batch(c, err);

    if (rc != 0)
        return rc;
    q.streams = &b->stream;
    q.stream_count = 1;
    q.from_version = MAX(q.from_version, b->versions[0] - MIN(b->versions[0], c->request->before));
    q.to_version = MIN(q.to_version, b->end_version - 1);
    if (hash_of(b->stream) == earlier_stream)
        q.from_version = MAX(q.from_version, earlier_end);
    b->next = 0;
    b->logged_us = 0;
    es_buffer_clear(&b->untimed);
    return esdb_cursor_resume(c->db, &q, NULL, ESDB_IGNORE_FAILED_SELECT, &b->cursor, err);
}

/* Call it for the versions of a batch in ascending order. */
static bool is_context(struct cmd_context *c, uint64_t version) {
    struct batch *b = &c->batch;

    while (b->next < b->count && b->versions[b->next] < version)
        b->next++;
    if (b->next < b->count && b->versions[b->next] - version <= c->request->before)
        return b->versions[b->next] != version;
    return b->next > 0 && version - b->versions[b->next - 1] <= c->request->after;
}

static int add_untimed(struct cmd_context *c, struct esdb_error *err) {
    struct batch *b = &c->batch;
    const struct esdb_text copies = es_buffer_text(&b->untimed);
    int rc = 0;

    for (size_t done = 0; rc == 0 && done < copies.len;) {
        struct esdb_event e;

        done = (size_t)(es_event_restore(copies.at + done, &e) - copies.at);
        es_logged_us_note(&e, b->logged_us);
        rc = cmd_timeline_add(&c->events, &e, true, err);
    }
    es_buffer_clear(&b->untimed);
    return rc;
}

/* In the order of time, context without a time must stay beside its match. So it takes the time of the nearest event before it
 * that has one, or else waits for the first. */
static int take_event(struct cmd_context *c, const struct esdb_event *e, struct esdb_error *err) {
    struct batch *b = &c->batch;

    if (c->events.order.by_time) {
        if (es_logged_us(e) > 0)
            b->logged_us = es_logged_us(e);
        if (b->logged_us == 0) {
            if (is_context(c, e->version))
                es_event_save(e, &b->untimed);
            return b->untimed.failed ? es_fail(err, -ENOMEM, PURPOSE) : 0;
        }

        const int rc = add_untimed(c, err);

        if (rc != 0)
            return rc;
        es_logged_us_note(e, b->logged_us);
    }
    return is_context(c, e->version) ? cmd_timeline_add(&c->events, e, true, err) : 0;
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
