/* archive_download.c: lets the thread of a round get a file from a peer, one chunk at a time, so that the messages of
 * consensus never queue behind more than that. */
#include <stdio.h>

#include "replicate/archives/archives_internal.h"

#define ANSWER_MS 30000u /* a peer that serves at a low rate takes its time */
#define AGAIN_MS 3000u

int rd_download_init(struct rd_download *d, uv_loop_t *loop, uv_async_cb woken, void *context) {
    if (uv_mutex_init(&d->lock) < 0 || uv_cond_init(&d->answered) < 0 || uv_async_init(loop, &d->wake, woken) < 0)
        return -ENOMEM;
    d->wake.data = context;
    d->request.number = es_clock_us(); /* unlike those of an earlier process, whose answers may still arrive */
    return 0;
}

void rd_download_close(struct rd_download *d) {
    uv_mutex_lock(&d->lock);
    d->stops = true;
    uv_cond_signal(&d->answered);
    uv_mutex_unlock(&d->lock);
    uv_close((uv_handle_t *)&d->wake, NULL);
}

void rd_download_release(struct rd_download *d) {
    assert(d->state == RD_DOWNLOAD_IDLE); /* no thread is waiting for an answer */
    uv_cond_destroy(&d->answered);
    uv_mutex_destroy(&d->lock);
    es_buffer_release(&d->bytes);
}

/* ---- on the event loop ---- */

static bool send_request(const struct rd_download *d, struct rd_net *net) {
    struct es_buffer message = {0};
    rd_ask_archive_encode(&d->request, &message);
    bool sent = es_buffer_check(&message) == 0 && rd_net_send_bytes(net, d->peer, message.at, message.len);
    es_buffer_release(&message);
    return sent;
}

bool rd_download_serve(struct rd_download *d, const struct rd_members *m) {
    uv_mutex_lock(&d->lock);
    if (d->state == RD_DOWNLOAD_WANTED || d->state == RD_DOWNLOAD_ASKED) {
        bool waits = rd_peer_responds(m, d->peer) && (d->state == RD_DOWNLOAD_ASKED || send_request(d, m->net));
        d->state = waits ? RD_DOWNLOAD_ASKED : RD_DOWNLOAD_FAILED;
        if (!waits)
            uv_cond_signal(&d->answered);
    }
    const bool has_ended = d->has_ended;
    d->has_ended = false;
    uv_mutex_unlock(&d->lock);
    return has_ended;
}

void rd_download_take(struct rd_download *d, size_t peer, const struct rd_archive_chunk *chunk) {
    uv_mutex_lock(&d->lock);
    if (d->state == RD_DOWNLOAD_ASKED && peer == d->peer && chunk->number == d->request.number) {
        es_buffer_clear(&d->bytes);
        d->state = es_buffer_add_text(&d->bytes, chunk->bytes) == 0 ? RD_DOWNLOAD_ANSWERED : RD_DOWNLOAD_FAILED;
        d->size = chunk->size;
        d->stamp = chunk->stamp;
        uv_cond_signal(&d->answered);
    }
    uv_mutex_unlock(&d->lock);
}

/* ---- in the thread ---- */

/* Afterwards the state is idle, so the event loop leaves the answer alone. A request may get lost, and is repeated. */
static bool get_chunk(struct rd_download *d, size_t peer, const char *key, uint64_t offset) {
    const uint64_t deadline = es_monotonic_ms() + ANSWER_MS;
    uv_mutex_lock(&d->lock);
    assert(d->state == RD_DOWNLOAD_IDLE); /* there is one request at a time */
    d->peer = peer;
    d->request.number++;
    d->request.offset = offset;
    snprintf(d->request.key, sizeof d->request.key, "%s", key);
    while (!d->stops && d->state < RD_DOWNLOAD_ANSWERED && es_monotonic_ms() < deadline) {
        d->state = RD_DOWNLOAD_WANTED;
        uv_async_send(&d->wake);
        uv_cond_timedwait(&d->answered, &d->lock, AGAIN_MS * UINT64_C(1000000));
    }
    const bool answered = d->state == RD_DOWNLOAD_ANSWERED;
    d->state = RD_DOWNLOAD_IDLE;
    uv_mutex_unlock(&d->lock);
    return answered;
}

int rd_download(struct rd_download *d, size_t peer, const char *key, rd_download_part *fn, void *context,
                struct esdb_error *err) {
    uint64_t offset = 0, size = 0, stamp = 0;
    int rc = 0;
    do {
        if (!get_chunk(d, peer, key, offset))
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: no answer", key);
        if (offset == 0) {
            size = d->size;
            stamp = d->stamp;
        }
        if (d->bytes.len == 0 || d->bytes.len > size - offset || d->size != size || d->stamp != stamp)
            return es_fail(err, ESDB_ENOTFOUND, "%s: has changed, or cannot be read there", key);
        rc = fn(context, es_buffer_text(&d->bytes), size, err);
        offset += d->bytes.len;
    } while (rc == 0 && offset < size);
    return rc;
}

bool rd_download_stops(struct rd_download *d) {
    uv_mutex_lock(&d->lock);
    const bool stops = d->stops;
    uv_mutex_unlock(&d->lock);
    return stops;
}

void rd_download_end_round(struct rd_download *d) {
    uv_mutex_lock(&d->lock);
    assert(d->state == RD_DOWNLOAD_IDLE);
    assert(!d->has_ended); /* the event loop saw the previous round end before it began this one */
    es_buffer_release(&d->bytes);
    d->has_ended = true;
    if (!d->stops)
        uv_async_send(&d->wake);
    uv_mutex_unlock(&d->lock);
}
