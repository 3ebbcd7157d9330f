/* archive_server.c: serves this node's key list, from memory, and its archives, which a thread reads one chunk at a time.
 * Peers take turns, and together get at most `limits.fetch_rate` bytes of archives per second. */
#include <fcntl.h>
#include <stdlib.h>

#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "replicate/archives/archives_internal.h"

#define WAIT_MS 100 /* under memory pressure */

static void serve_next(struct rd_archive_server *s);

void rd_archive_server_init(struct rd_archive_server *s, struct rd_members *m) {
    s->members = m;
    uv_timer_init(&m->host->loop, &s->later);
    s->later.data = s->work.data = s;
}

static void send_and_release(const struct rd_archive_server *s, size_t peer, struct es_buffer *message) {
    if (es_buffer_check(message) == 0)
        rd_net_send_bytes(s->members->net, peer, message->at, message->len);
    es_buffer_release(message);
}

/* The key is valid, so it leads nowhere but into the store's own folder. */
static int open_archive(const char *store, const char *key, struct stat *out) {
    int dir = es_open_directory(store), folder = dir < 0 ? dir : es_open_trusted(dir, ES_ARCHIVE_FOLDER);
    int fd = folder < 0 ? folder : es_openat_stat(folder, key, O_RDONLY, 0, out);
    es_close(&folder);
    es_close(&dir);
    return fd;
}

static void read_work(uv_work_t *work) {
    struct rd_archive_server *s = work->data;
    assert(s->now.key[0]); /* requests for the key list are never queued */
    struct rd_archive_chunk chunk = {.number = s->now.number};
    struct stat st = {0};
    char *bytes = malloc(RD_ARCHIVE_CHUNK_BYTES);
    int fd = bytes ? open_archive(s->members->host->store, s->now.key, &st) : -ENOMEM;
    ssize_t got = fd < 0 ? fd : es_pread(fd, bytes, RD_ARCHIVE_CHUNK_BYTES, s->now.offset);
    if (got > 0 && got <= st.st_size) {
        chunk.size = (uint64_t)st.st_size;
        chunk.stamp = st.st_ino;
        chunk.bytes = (struct esdb_text){bytes, (size_t)got};
    }
    rd_archive_chunk_encode(&chunk, &s->message);
    es_close(&fd);
    free(bytes);
}

static void read_done(uv_work_t *work, int status) {
    struct rd_archive_server *s = work->data;
    (void)status;
    assert(s->working);
    s->working = false;
    if (s->members->host->stopping)
        return;
    if (s->asked[s->peer].number == s->now.number)
        s->asked[s->peer].number = 0;
    s->bytes += s->message.len;
    s->free_at_us += (uint64_t)s->message.len * 1000000 / s->members->config->fetch_rate_bytes;
    send_and_release(s, s->peer, &s->message);
    serve_next(s);
}

static void later(uv_timer_t *timer) {
    serve_next(timer->data);
}

static void serve_next(struct rd_archive_server *s) {
    const uint64_t now = uv_hrtime() / 1000;
    size_t turn = 1;
    while (turn <= REP_SERVERS_MAX && s->asked[(s->peer + turn) % REP_SERVERS_MAX].number == 0)
        turn++;
    if (s->working || turn > REP_SERVERS_MAX)
        return;
    if (s->free_at_us > now + 1000 || rd_others_must_wait(s->members)) {
        uv_timer_start(&s->later, later, s->free_at_us > now ? (s->free_at_us - now) / 1000 : WAIT_MS, 0);
        return;
    }
    if (s->free_at_us < now)
        s->free_at_us = now;
    s->peer = (s->peer + turn) % REP_SERVERS_MAX;
    s->now = s->asked[s->peer];
    s->working = uv_queue_work(&s->members->host->loop, &s->work, read_work, read_done) == 0;
}

static void serve_list(const struct rd_archive_server *s, size_t peer, const struct rd_ask_archive *request,
                       const struct rd_key_list *own) {
    struct rd_archive_chunk chunk = {.number = request->number, .size = own->keys.len, .stamp = own->digest};
    struct es_buffer message = {0};
    if (request->offset < own->keys.len) {
        const size_t left = own->keys.len - request->offset;
        chunk.bytes.at = own->keys.chars + request->offset;
        chunk.bytes.len = left < RD_ARCHIVE_CHUNK_BYTES ? left : RD_ARCHIVE_CHUNK_BYTES;
    }
    rd_archive_chunk_encode(&chunk, &message);
    send_and_release(s, peer, &message);
}

void rd_archive_server_add(struct rd_archive_server *s, size_t peer, const struct rd_ask_archive *request,
                           const struct rd_key_list *own) {
    assert(peer < REP_SERVERS_MAX);
    if (!request->key[0]) {
        serve_list(s, peer, request, own);
        return;
    }
    s->asked[peer] = *request;
    serve_next(s);
}
