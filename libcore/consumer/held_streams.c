#include "libcore/consumer/held_streams.h"

#include <errno.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/subscription/parked.h"

#define FOLLOWERS_MAX 256 /* that are marked at once; the last of them brings the next ones */

struct es_held_stream {
    uint64_t *positions;     /* ascending; owned */
    size_t first, end, room; /* `first` moves, because events usually leave in order */
    size_t len;
    char name[] __attribute__((counted_by(len)));
};

static struct es_held_stream **streams_of(const struct es_held_streams *h) {
    return (struct es_held_stream **)(void *)h->streams.at;
}

static uint32_t hash_of(struct esdb_text stream_id) {
    return (uint32_t)fmt_checksum(stream_id.at, stream_id.len);
}

static struct es_held_stream *find_stream(const struct es_held_streams *h, struct esdb_text stream_id) {
    if (h->by_name.count == 0)
        return NULL;

    uint32_t hash = hash_of(stream_id), at = hash, number;

    while (es_hash_index_next(&h->by_name, hash, &at, &number)) {
        struct es_held_stream *s = streams_of(h)[number];

        if (fmt_text_equal((struct esdb_text){s->name, s->len}, stream_id))
            return s;
    }
    return NULL;
}

static struct es_held_stream *add_stream(struct es_held_streams *h, struct esdb_text stream_id) {
    struct es_held_stream *s = calloc(1, sizeof *s + stream_id.len);

    if (!s || es_hash_index_reserve(&h->by_name) != 0 || es_buffer_add(&h->streams, &s, sizeof s) != 0) {
        free(s);
        return NULL;
    }
    s->len = stream_id.len;
    memcpy(s->name, stream_id.at, stream_id.len);
    es_hash_index_add(&h->by_name, hash_of(stream_id), h->by_name.count);
    return s;
}

/* Returns the index of the first event that is not before the position. */
static size_t find(const struct es_held_stream *s, uint64_t position) {
    size_t from = s->first, to = s->end;

    while (from < to) {
        size_t middle = from + (to - from) / 2;

        if (s->positions[middle] < position)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* Returns the position of that event. UINT64_MAX: there is none. */
static uint64_t first_from(const struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    const struct es_held_stream *s = find_stream(h, stream_id);
    size_t at = s ? find(s, position) : 0;

    return s && at < s->end ? s->positions[at] : UINT64_MAX;
}

int es_held_add(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    struct es_held_stream *s = find_stream(h, stream_id);

    if (!s && !(s = add_stream(h, stream_id)))
        return -ENOMEM;

    size_t at = find(s, position);

    if (at < s->end && s->positions[at] == position)
        return 0;
    if (s->first > 0 && at - s->first <= s->end - at) {
        memmove(s->positions + s->first - 1, s->positions + s->first, (at - s->first) * sizeof position);
        s->first--;
        at--;
    } else {
        if (s->end == s->room) {
            uint64_t *positions = realloc(s->positions, (2 * s->room + 1) * sizeof position);

            if (!positions)
                return -ENOMEM;
            s->positions = positions;
            s->room = 2 * s->room + 1;
        }
        memmove(s->positions + at + 1, s->positions + at, (s->end++ - at) * sizeof position);
    }
    s->positions[at] = position;
    h->count++;
    return 0;
}

void es_held_remove(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    struct es_held_stream *s = find_stream(h, stream_id);
    size_t at = s ? find(s, position) : 0;

    if (!s || at == s->end || s->positions[at] != position)
        return;
    memmove(s->positions + s->first + 1, s->positions + s->first, (at - s->first) * sizeof position);
    if (++s->first == s->end)
        s->first = s->end = 0;
    if (--h->count == 0)
        es_held_release(h);
}

/* The notice of an erasure overtakes parked events, so that the consumer does not keep erased data for as long as those wait.
 * That is safe, because what it concerns can never be delivered again. */
bool es_held_blocks(const struct es_held_streams *h, const struct es_consumer *c, struct esdb_text stream_id,
                    struct esdb_text event_type, uint64_t position) {
    return first_from(h, stream_id, 0) < position &&
           !(es_cursor_gives_notices(c->cursor) && es_is_notice_type(event_type));
}

int es_held_load(struct es_held_streams *h, struct es_consumer *c) {
    struct esdb_text name = es_consumer_name(c);
    struct esdb_parked_entry *list;
    size_t count;
    int rc = es_parked_candidates(c->db, name, &list, &count, &c->err);

    if (rc != 0)
        return rc;
    es_held_release(h);
    for (size_t i = 0; i < count && rc >= 0 && !es_consumer_stopped(c); i++) {
        struct esdb_parked p;
        char *texts;

        es_consumer_show_alive(c, &(int){0});
        if (list[i].retry || es_replay_is_delivering(&c->replay, list[i].position))
            continue;
        rc = esdb_parked_get(c->db, name, &list[i], &p, &texts, &c->err);
        if (rc == 0) {
            rc = es_held_add(h, p.stream_id, p.position);
            free(texts);
        }
    }
    free(list);
    return rc < 0 ? rc : 0;
}

int es_held_find_parked(struct es_held_streams *h, struct es_consumer *c, struct esdb_text stream_id, uint64_t from,
                        uint64_t to, struct esdb_parked_entry *out) {
    uint64_t position;

    while ((position = first_from(h, stream_id, from)) < to) {
        int rc = es_parked_find(c->db, es_consumer_name(c), position, out, &c->err);

        if (rc != ESDB_END)
            return rc;
        es_held_remove(h, stream_id, position);
    }
    return ESDB_END;
}

/* Advances *position to the next parked event of the stream. ESDB_END: there is none, it is marked, or it has failed itself. */
static int find_follower(struct es_held_streams *h, struct es_consumer *c, struct esdb_text stream_id,
                         uint64_t *position) {
    struct esdb_parked_entry entry;
    struct esdb_parked p;
    char *texts;
    int rc = es_held_find_parked(h, c, stream_id, *position + 1, UINT64_MAX, &entry);

    if (rc != 0 || entry.retry)
        return rc != 0 ? rc : ESDB_END;
    if ((rc = esdb_parked_get(c->db, es_consumer_name(c), &entry, &p, &texts, &c->err)) != 0)
        return rc;
    *position = entry.position;
    rc = fmt_text_is(p.reason, ES_PARKED_BEHIND) ? 0 : ESDB_END;
    free(texts);
    return rc;
}

int es_held_first_follower(struct es_held_streams *h, struct es_consumer *c, const struct esdb_parked *p,
                           uint64_t *out) {
    struct esdb_parked_entry earlier;
    int rc = es_held_find_parked(h, c, p->stream_id, 0, p->position, &earlier);

    if (rc != ESDB_END) /* the event is about to be parked again */
        return rc == 0 ? ESDB_END : rc;
    *out = p->position;
    return find_follower(h, c, p->stream_id, out);
}

int es_held_mark_followers(struct es_held_streams *h, struct es_consumer *c, const struct esdb_parked *p) {
    uint64_t followers[FOLLOWERS_MAX], position = 0;
    size_t count = 0;
    int rc = es_held_first_follower(h, c, p, &position);

    for (; rc == 0 && count < FOLLOWERS_MAX; rc = find_follower(h, c, p->stream_id, &position))
        followers[count++] = position;
    if (rc < 0 || count == 0)
        return rc < 0 ? rc : 0;
    return es_parked_mark_all(c->db, es_consumer_name(c), followers, count, ESDB_PARKED_RETRY, &c->err);
}

void es_held_release(struct es_held_streams *h) {
    for (uint32_t i = 0; i < h->by_name.count; i++) {
        free(streams_of(h)[i]->positions);
        free(streams_of(h)[i]);
    }
    es_buffer_release(&h->streams);
    es_hash_index_release(&h->by_name);
    *h = (struct es_held_streams){0};
}
