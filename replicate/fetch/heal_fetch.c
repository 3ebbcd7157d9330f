/* heal_fetch.c: asks a peer for the manifest of one frame, the last of the segment, and then for that segment's chunks.
 * A peer lists it only if it has committed that frame. Peers of every version know these messages. */
#include <errno.h>
#include <string.h>

#include "libcore/files/splice.h"
#include "libcore/os/calls.h"
#include "replicate/fetch/healer_internal.h"

#define WINDOW 4u        /* chunks requested at a time: a peer queues that many beside those of catching up */
#define TIMEOUT_MS 5000u /* for an answer */
#define RESEND_MS 100u   /* an answer is dropped if the connection in its direction is not up yet */
#define MANIFEST_MS 2000u

struct transfer {
    struct rd_healer *h;
    size_t peer;
    uint64_t number;
    struct es_buffer answers; /* taken from the event loop */
    size_t at;                /* of the next one in them */
    struct esdb_error *err;
};

/* Number 0: no answers are wanted. */
static void expect(struct transfer *t, uint64_t number) {
    struct rd_heal_shared *s = &t->h->shared;
    uv_mutex_lock(&t->h->mutex);
    s->number = t->number = number;
    s->peer = t->peer;
    es_buffer_release(&s->answers);
    uv_mutex_unlock(&t->h->mutex);
    t->answers.len = t->at = 0;
}

static void send_request(struct transfer *t, const struct rd_heal_request *r) {
    uv_mutex_lock(&t->h->mutex);
    es_buffer_add(&t->h->shared.requests, r, sizeof *r); /* or else the answer does not come in time */
    if (!t->h->shared.stopping)
        uv_async_send(&t->h->wake_loop);
    uv_mutex_unlock(&t->h->mutex);
}

static bool is_source(const struct rd_heal_sources *sources, size_t peer) {
    for (size_t i = 0; i < sources->count; i++)
        if (sources->at[i].peer == peer)
            return true;
    return false;
}

/* Waits for the next answer, which is valid until the next call. -ETIMEDOUT; -ENOTCONN; -ECANCELED. */
static int receive(struct transfer *t, uint64_t timeout_ms, const unsigned char **bytes, size_t *len) {
    struct rd_heal_shared *s = &t->h->shared;
    uint64_t deadline = es_monotonic_ms() + timeout_ms;
    int rc = 0;
    uv_mutex_lock(&t->h->mutex);
    while (rc == 0 && t->at == t->answers.len) {
        if (s->stopping) {
            rc = -ECANCELED;
        } else if (s->answers.len > 0) {
            struct es_buffer used = t->answers;
            t->answers = s->answers;
            t->at = 0;
            s->answers = used;
            es_buffer_clear(&s->answers);
        } else if (!is_source(&s->sources, t->peer)) {
            rc = -ENOTCONN;
        } else if (es_monotonic_ms() >= deadline) {
            rc = -ETIMEDOUT;
        } else {
            rd_healer_wait(t->h, deadline);
        }
    }
    uv_mutex_unlock(&t->h->mutex);
    if (rc < 0)
        return rc;
    *bytes = t->answers.at + t->at;
    *len = fmt_get32(*bytes + 4);
    t->at += *len;
    return 0;
}

static int no_answer(const struct transfer *t, int rc) {
    return rc == -ECANCELED ? rc : es_fail(t->err, ESDB_EINVALID, "did not answer");
}

/* Finds the peer's segment that holds the frame `first`, which lies before `next`. */
static int fetch_outline(struct transfer *t, uint64_t first, const struct fmt_segment *next, struct es_outline *out) {
    struct rd_heal_request r = {.peer = t->peer};
    struct rd_manifest m;
    const unsigned char *bytes;
    size_t len;
    uint64_t last = next->first_index - 1;
    int rc = -ETIMEDOUT;
    expect(t, RD_HEAL_NUMBER | ++t->h->number);
    rd_ask_manifest_encode(&(struct rd_ask_manifest){t->number, first, last, next->prev_checksum}, r.bytes);
    for (unsigned waited = 0; rc == -ETIMEDOUT && waited < MANIFEST_MS; waited += RESEND_MS) {
        if (waited < WINDOW * RESEND_MS)
            send_request(t, &r);
        rc = receive(t, RESEND_MS, &bytes, &len);
    }
    if (rc < 0)
        return no_answer(t, rc);
    if (rd_manifest_decode(bytes, len, &m) || m.count == 0)
        return es_fail(t->err, ESDB_EINVALID, "has no copy of it to give");
    rd_outline_decode(&m, 0, out);
    if (out->first_index > first || out->size > FMT_SEGMENT_FILE_MAX)
        return es_fail(t->err, ESDB_EINVALID, "has no copy of it to give");
    return 0;
}

static uint32_t chunk_at(const struct es_outline *o, uint64_t offset) {
    return o->size - offset < RD_CHUNK_BYTES ? (uint32_t)(o->size - offset) : RD_CHUNK_BYTES;
}

static int fetch_chunks(struct transfer *t, const struct es_outline *o, int fd) {
    struct rd_heal_request r = {.peer = t->peer};
    struct rd_chunk c;
    expect(t, RD_HEAL_NUMBER | ++t->h->number);
    for (uint64_t came = 0, asked = 0; came < o->size; came += c.len) {
        const unsigned char *bytes;
        size_t len;
        for (; asked < o->size && asked - came < WINDOW * RD_CHUNK_BYTES; asked += chunk_at(o, asked)) {
            rd_ask_chunk_encode(&(struct rd_ask_chunk){t->number, o->first_index, asked, chunk_at(o, asked)}, r.bytes);
            send_request(t, &r);
        }
        int rc = receive(t, TIMEOUT_MS, &bytes, &len);
        if (rc < 0)
            return no_answer(t, rc);
        if (rd_chunk_decode(bytes, len, &c) || c.segment != o->first_index || c.offset != came ||
            c.len != chunk_at(o, came))
            return es_fail(t->err, ESDB_EINVALID, "could not send all of its copy");
        rc = es_pwrite(fd, c.at, c.len, came);
        if (rc == 0) /* in steps, which bounds the delay of an append's sync */
            rc = es_write_through(fd, came, c.len);
        if (rc < 0)
            return es_fail(t->err, rc, "writing the copy");
    }
    return 0;
}

int rd_heal_fetch(struct rd_healer *h, size_t peer, const struct fmt_segment *next, int fd, uint64_t *name,
                  struct esdb_error *err) {
    struct transfer t = {.h = h, .peer = peer, .err = err};
    struct es_outline o = {0};
    int rc = fetch_outline(&t, next->first_index - 1, next, &o);
    if (rc == 0)
        rc = fetch_chunks(&t, &o, fd);
    expect(&t, 0);
    es_buffer_release(&t.answers);
    *name = o.first_index;
    return rc;
}

/* ---- a peer whose segments begin or end elsewhere ---- */

/* Replaces the contents of fd with the peer's segment that holds a frame. */
static int fetch_holder(struct transfer *t, uint64_t index, const struct fmt_segment *next, int fd,
                        struct es_outline *o) {
    int rc = es_ftruncate(fd, 0);
    if (rc == 0)
        rc = fetch_outline(t, index, next, o);
    return rc == 0 ? fetch_chunks(t, o, fd) : rc;
}

/* `piece` holds the first of the peer's segments, and is used for the others. */
static int splice_all(struct transfer *t, int piece, struct fmt_segment first, const struct fmt_segment *next, int fd) {
    struct es_splice s;
    first.rewritten_us = es_clock_us();
    es_splice_init(&s, fd, &first, next);
    int rc = es_splice_add(&s, piece);
    for (uint64_t asked = first.first_index; rc == 0 && s.at.index > asked && s.at.index < next->first_index;) {
        asked = s.at.index;
        rc = fetch_holder(t, asked, next, piece, &(struct es_outline){0});
        if (rc == 0)
            rc = es_splice_add(&s, piece);
    }
    if (rc == 0)
        rc = es_splice_finish(&s);
    es_splice_release(&s);
    return s.fault ? es_fail(t->err, ESDB_EINVALID, "has segments that cannot replace it: %s", s.fault) : rc;
}

int rd_heal_fetch_spliced(struct rd_healer *h, size_t peer, const esdb *db, const struct es_healing *healing,
                          const struct fmt_segment *next, struct esdb_error *err) {
    struct transfer t = {.h = h, .peer = peer, .err = err};
    struct es_outline o = {0};
    struct fmt_segment first = {0};
    int piece = es_heal_open_copy(db, err);
    int rc = piece < 0 ? piece : es_ftruncate(healing->fd, 0);
    if (rc == 0)
        rc = fetch_holder(&t, healing->name, next, piece, &o);
    if (rc == 0 && es_segment_read_header(db, piece, o.first_index, &first, NULL) < 0)
        rc = es_fail(err, ESDB_EINVALID, "has a damaged copy, too");
    if (rc == 0 && o.first_index != healing->name && !es_heal_find_header(db, healing->name, healing->pace, &first))
        rc = es_fail(err, ESDB_EINVALID, "has no segment that begins there, and the previous one is damaged here, too");
    if (rc == 0)
        rc = splice_all(&t, piece, first, next, healing->fd);
    expect(&t, 0);
    es_buffer_release(&t.answers);
    es_close(&piece);
    return rc < 0 ? es_fail(err, rc, "writing the copy") : 0;
}
