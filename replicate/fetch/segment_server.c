/* segment_server.c: serves segments to peers that lack them. One thread reads one chunk at a time, with a handle of its
 * own, and all peers together get at most `limits.fetch_rate` bytes per second, to leave resources for appends.
 * Requests beyond a peer's limit are ignored, and the peer repeats them. */
#include <stdlib.h>

#include "replicate/fetch/fetch.h"
#include "replicate/fetch/healer.h"

#define ASKED_MAX 64u      /* queued requests of all peers */
#define ASKED_PEER_MAX 20u /* of one peer, which has RD_WINDOW requests in flight */
#define IDLE_MS 5000u      /* without requests, after which a transfer has ended */
#define BURST_MS 2u        /* may be sent in advance */
#define LATE_MS 20u        /* unused bandwidth that can be used later, after a late timer or a slow disk */

struct question {
    size_t peer;
    bool manifest;
    struct rd_ask_manifest ask_manifest;
    struct rd_ask_chunk ask_chunk;
};

struct rd_segment_server {
    struct rd_host *host;
    struct rd_members *members;
    esdb *db; /* of the thread */
    struct question asked[ASKED_MAX];
    size_t first, count;
    bool working;
    uv_work_t work;
    uv_timer_t later;
    uint64_t free_at_us; /* when the data sent so far is within the rate */
    /* of the current request */
    struct question now;
    struct es_outline *outline;
    size_t outline_count;
    ssize_t got; /* bytes, or an error code */
    struct esdb_error err;
    unsigned char bytes[RD_CHUNK_BYTES];
};

static void next_question(struct rd_segment_server *g);

int rd_segment_server_open(struct rd_members *m, struct rd_segment_server **out) {
    struct rd_segment_server *g = calloc(1, sizeof *g);
    if (!g)
        return -ENOMEM;
    g->host = m->host;
    g->members = m;
    uv_timer_init(&m->host->loop, &g->later);
    g->later.data = g->work.data = g;
    *out = g;
    return 0;
}

void rd_segment_server_close(struct rd_segment_server *g) {
    if (g)
        uv_close((uv_handle_t *)&g->later, NULL);
}

void rd_segment_server_free(struct rd_segment_server *g) {
    if (!g)
        return;
    esdb_close(g->db);
    free(g->outline);
    free(g);
}

/* ---- answers ---- */

static void send_manifest(struct rd_segment_server *g) {
    struct rd_manifest m = {.number = g->now.ask_manifest.number, .upto = g->now.ask_manifest.upto};
    unsigned char head[RD_MANIFEST_HEAD], *outlines = NULL;
    if (g->got == 0 && g->outline_count <= RD_MANIFEST_SEGMENTS_MAX)
        outlines = malloc(g->outline_count * RD_OUTLINE_SIZE);
    if (outlines)
        m.count = (uint32_t)g->outline_count;
    for (uint32_t i = 0; i < m.count; i++)
        rd_outline_encode(&g->outline[i], outlines + (size_t)i * RD_OUTLINE_SIZE);
    rd_manifest_head(&m, head);
    const struct rep_bytes parts[] = {{head, sizeof head}, {outlines, (size_t)m.count * RD_OUTLINE_SIZE}};
    rd_net_send(g->members->net, g->now.peer, parts, 2);
    free(outlines);
    free(g->outline);
    g->outline = NULL;
}

static void send_chunk(struct rd_segment_server *g) {
    const struct rd_ask_chunk *a = &g->now.ask_chunk;
    struct rd_chunk m = {
        .number = a->number, .segment = a->segment, .offset = a->offset, .len = g->got > 0 ? (uint32_t)g->got : 0};
    unsigned char head[RD_CHUNK_HEAD];
    rd_chunk_head(&m, head);
    rd_net_send(g->members->net, g->now.peer, (const struct rep_bytes[]){{head, sizeof head}, {g->bytes, m.len}}, 2);
}

/* ---- in the thread ---- */

/* Chunks are sent unchecked. After the last one, the segment is examined while it is still in the page cache. */
static bool is_last_chunk(const struct rd_segment_server *g) {
    const struct rd_ask_chunk *a = &g->now.ask_chunk;
    struct es_segment *seg;
    return g->got < (ssize_t)a->len || es_segment_open(g->db, a->segment, &seg, NULL) < 0 ||
           a->offset + a->len >= seg->size;
}

static void read_work(uv_work_t *work) {
    struct rd_segment_server *g = work->data;
    const struct question *q = &g->now;
    g->err = (struct esdb_error){0};
    int rc = g->db ? 0 : esdb_open(g->host->store, ESDB_READ, &g->db, &g->err);
    if (rc == 0 && q->manifest)
        rc = es_outline(g->db, q->ask_manifest.first, q->ask_manifest.upto, q->ask_manifest.checksum, &g->outline,
                        &g->outline_count, &g->err);
    g->got = rc;
    if (rc == 0 && !q->manifest)
        g->got = es_outline_read(g->db, q->ask_chunk.segment, q->ask_chunk.offset, g->bytes, q->ask_chunk.len, &g->err);
    if (rc == 0 && !q->manifest && is_last_chunk(g))
        rd_healer_examine(q->ask_chunk.segment);
}

static void read_done(uv_work_t *work, int status) {
    struct rd_segment_server *g = work->data;
    (void)status;
    g->working = false;
    if (g->host->stopping)
        return;
    if (g->got < 0 && g->got != ESDB_ENOTFOUND)
        rd_say(g->host, "cannot send missing segments to %s: %s", g->members->book.nodes[g->now.peer].name,
               g->err.text);
    if (g->now.manifest)
        send_manifest(g);
    else
        send_chunk(g);
    next_question(g);
}

static void later(uv_timer_t *timer) {
    next_question(timer->data);
}

/* Closes the store, so that files that esdb-scavenge replaces do not stay open. */
static void idle(uv_timer_t *timer) {
    struct rd_segment_server *g = timer->data;
    if (g->working)
        return;
    esdb_close(g->db);
    g->db = NULL;
}

static void next_question(struct rd_segment_server *g) {
    uint64_t now = uv_hrtime() / 1000, burst = BURST_MS * 1000;
    if (g->working || g->host->stopping)
        return;
    if (g->count == 0) {
        uv_timer_start(&g->later, idle, IDLE_MS, 0);
        return;
    }
    if (rd_others_must_wait(g->members)) { /* the peer asks another node meanwhile */
        uv_timer_start(&g->later, later, 100, 0);
        return;
    }
    if (g->free_at_us > now + burst) {
        uv_timer_start(&g->later, later, (g->free_at_us - now - burst) / 1000 + 1, 0);
        return;
    }
    g->now = g->asked[g->first];
    g->first = (g->first + 1) % ASKED_MAX;
    g->count--;
    if (g->free_at_us + LATE_MS * 1000 < now)
        g->free_at_us = now - LATE_MS * 1000;
    if (!g->now.manifest)
        g->free_at_us += (uint64_t)g->now.ask_chunk.len * 1000000 / g->host->config->fetch_rate_bytes;
    g->working = uv_queue_work(&g->host->loop, &g->work, read_work, read_done) == 0;
}

/* ---- requests ---- */

const char *rd_segment_server_take(struct rd_segment_server *g, const struct rd_message *in) {
    struct question q = {.peer = in->peer, .manifest = in->type == RD_ASK_MANIFEST};
    const char *why = q.manifest ? rd_ask_manifest_decode(in->bytes, in->len, &q.ask_manifest)
                                 : rd_ask_chunk_decode(in->bytes, in->len, &q.ask_chunk);
    if (why)
        return why;
    size_t of_peer = 0;
    for (size_t i = 0; i < g->count; i++)
        of_peer += g->asked[(g->first + i) % ASKED_MAX].peer == in->peer;
    if (g->count == ASKED_MAX || of_peer >= ASKED_PEER_MAX)
        return NULL;                                                          /* it will repeat the request */
    if (q.manifest && q.ask_manifest.upto > rep_committed(g->host->driver)) { /* uncommitted frames are not served */
        unsigned char head[RD_MANIFEST_HEAD];
        rd_manifest_head(&(struct rd_manifest){.number = q.ask_manifest.number, .upto = q.ask_manifest.upto}, head);
        rd_net_send_bytes(g->members->net, in->peer, head, sizeof head);
        return NULL;
    }
    g->asked[(g->first + g->count++) % ASKED_MAX] = q;
    next_question(g);
    return NULL;
}
