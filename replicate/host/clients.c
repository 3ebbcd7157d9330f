/* clients.c: the socket for local tools, esdb.sock in the store. Connecting requires write access to the store.
 *
 * Each client has one request at a time; no more input is read from it until that is answered.
 *
 * Clients beyond the limit get an error that says so and retry. If there are many of these, too, further ones wait in
 * the kernel's queue. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "format/bytes.h"
#include "libcore/append/append_wire.h"
#include "libcore/append/remote.h"
#include "libcore/base/error.h"
#include "replicate/health/health.h"

#define READ_SIZE (256u << 10)
#define CONFIRM_MAX_MS 3600000u
#define SURPLUS_MAX 64u   /* clients beyond the limit that are being rejected */
#define OTHER_FILES 1024u /* file descriptors for the log, the event loop and everything else */

struct client {
    struct rd_clients *all;
    struct client *next;
    uv_pipe_t pipe;
    struct es_buffer in;
    bool asked, closing;
    bool surplus; /* being rejected because there are too many; the rest of its request is ignored */
};

struct rd_clients {
    struct rd_daemon *d;
    uv_pipe_t listener;
    char path[RD_PATH_SIZE + 16];
    struct client *first;
    size_t count, max;
    bool listening, waiting; /* a client has connected and will be accepted later */
    char memory[READ_SIZE];
};

static void accept_next(struct rd_clients *all);

static void client_closed(uv_handle_t *h) {
    struct client *c = h->data;
    struct rd_clients *all = c->all;
    struct client **at = &all->first;
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    all->count--;
    es_buffer_release(&c->in);
    free(c);
    if (all->waiting && all->listening)
        accept_next(all);
}

static void close_client(struct client *c) {
    if (c->closing)
        return;
    c->closing = true;
    if (c->asked)
        rd_requests_forget(c->all->d->requests, c);
    if (c->asked)
        rd_reads_forget(c->all->d->reads, c);
    if (c->asked)
        rd_survey_forget(c->all->d->health, c);
    uv_close((uv_handle_t *)&c->pipe, client_closed);
}

static void allocate(uv_handle_t *h, size_t suggested, uv_buf_t *buf) {
    struct client *c = h->data;
    (void)suggested;
    *buf = uv_buf_init(c->all->memory, sizeof c->all->memory);
}

/* The text follows the head and the code. */
static void answer_text(struct client *c, uint64_t number, int code, struct es_buffer *out) {
    fmt_put16(out->at, ES_WIRE_TEXT);
    fmt_put32(out->at + 4, (uint32_t)out->len);
    fmt_put64(out->at + 8, number);
    fmt_put32(out->at + ES_WIRE_HEAD, (uint32_t)code);
    rd_client_answer(c, out->at, out->len);
}

void rd_client_text(void *client, uint64_t number, int code, const char *text) {
    unsigned char head[ES_WIRE_HEAD + 4] = {0};
    struct es_buffer out = {0};
    if (es_buffer_add(&out, head, sizeof head) == 0 && es_buffer_add(&out, text, strlen(text)) == 0)
        answer_text(client, number, code, &out);
    else
        close_client(client);
    es_buffer_release(&out);
}

/* The complete question is in c->in. */
static void take_question(struct client *c) {
    char question[ES_WIRE_QUESTION_MAX + 1] = {0};
    unsigned char head[ES_WIRE_HEAD + 4] = {0};
    struct es_buffer out = {0};
    memcpy(question, c->in.at + ES_WIRE_HEAD, c->in.len - ES_WIRE_HEAD);
    uint64_t number = fmt_get64(c->in.at + 8);
    c->in.len = 0;
    if (strncmp(question, "confirm ", 8) == 0) {
        uint64_t ms = strtoull(question + 8, NULL, 10);
        c->asked = true;
        rd_reads_add(c->all->d->reads, c, number, ms < CONFIRM_MAX_MS ? ms : CONFIRM_MAX_MS);
        return;
    }
    if (rd_survey_is_question(question)) {
        c->asked = true;
        rd_survey_add(c->all->d->health, c, number, question);
        return;
    }
    es_buffer_add(&out, head, sizeof head);
    int code = rd_status_answer(c->all->d, question, &out);
    if (out.len >= sizeof head)
        answer_text(c, number, code, &out);
    es_buffer_release(&out);
}

/* Only the head of the request is kept. */
static void refuse_surplus(struct client *c, const char *bytes, size_t n) {
    size_t had = c->in.len, lacks = had < ES_WIRE_HEAD ? ES_WIRE_HEAD - had : 0;
    if (es_buffer_add(&c->in, bytes, n < lacks ? n : lacks) < 0) {
        close_client(c);
        return;
    }
    if (had >= ES_WIRE_HEAD || c->in.len < ES_WIRE_HEAD)
        return;
    struct esdb_error err = {.code = ES_WIRE_BUSY};
    struct es_buffer out = {0};
    uint64_t number = fmt_get64(c->in.at + 8);
    bool asks = fmt_get16(c->in.at) == ES_WIRE_QUESTION;
    snprintf(err.text, sizeof err.text, "%s: esdb-raftd already has %zu clients%s", c->all->d->options->store,
             c->all->max, asks ? "" : "; nothing was written");
    if (asks)
        rd_client_text(c, number, err.code, err.text);
    else if (es_answer_encode(number, err.code, NULL, &err, &out) == 0)
        rd_client_answer(c, out.at, out.len);
    else
        close_client(c);
    es_buffer_release(&out);
}

static void got_bytes(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
    struct client *c = stream->data;
    if (n == 0 || c->closing)
        return;
    if (n > 0 && c->surplus) {
        refuse_surplus(c, buf->base, (size_t)n);
        return;
    }
    if (n < 0 || c->asked || es_buffer_add(&c->in, buf->base, (size_t)n) < 0) {
        close_client(c);
        return;
    }
    if (c->in.len < ES_WIRE_HEAD)
        return;
    bool question = fmt_get16(c->in.at) == ES_WIRE_QUESTION;
    size_t size = es_wire_size(c->in.at, question ? ES_WIRE_QUESTION : ES_WIRE_APPEND);
    if (size == 0 || (question && size > ES_WIRE_HEAD + ES_WIRE_QUESTION_MAX) || c->in.len > size) {
        rd_say(c->all->d, "a client of %s sent an invalid request", ES_SOCKET);
        close_client(c);
        return;
    }
    if (c->in.len < size)
        return;
    if (question) {
        take_question(c);
        return;
    }
    c->asked = true; /* a closed connection is noticed when answering, or here */
    rd_requests_add(c->all->d->requests, c, c->in.at, c->in.len);
    if (c->in.room > READ_SIZE * 4)
        es_buffer_release(&c->in);
    c->in.len = 0;
}

struct write {
    uv_write_t request;
    char bytes[];
};

static void written(uv_write_t *request, int status) {
    struct client *c = request->handle->data;
    if (status < 0)
        close_client(c);
    free(request);
}

void rd_client_answer(void *client, const unsigned char *bytes, size_t len) {
    struct client *c = client;
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)bytes, (unsigned)len);
    c->asked = false;
    /* usually the socket accepts everything without waiting for epoll; errors are reported again to written() */
    int n = uv_try_write((uv_stream_t *)&c->pipe, &buf, 1);
    size_t done = n > 0 ? (size_t)n : 0;
    if (done == len)
        return;
    struct write *w = malloc(sizeof *w + len - done);
    if (!w) {
        close_client(c);
        return;
    }
    memcpy(w->bytes, bytes + done, len - done);
    buf = uv_buf_init(w->bytes, (unsigned)(len - done));
    if (uv_write(&w->request, (uv_stream_t *)&c->pipe, &buf, 1, written) < 0) {
        free(w);
        close_client(c);
    }
}

static void accept_next(struct rd_clients *all) {
    struct client *c = calloc(1, sizeof *c);
    all->waiting = !c;
    if (!c)
        return;
    c->all = all;
    uv_pipe_init(&all->d->loop, &c->pipe, 0);
    c->pipe.data = c;
    c->next = all->first;
    all->first = c;
    c->surplus = ++all->count > all->max;
    if (uv_accept((uv_stream_t *)&all->listener, (uv_stream_t *)&c->pipe) < 0 ||
        uv_read_start((uv_stream_t *)&c->pipe, allocate, got_bytes) < 0)
        close_client(c);
}

static void accept_client(uv_stream_t *listener, int status) {
    struct rd_clients *all = listener->data;
    all->waiting = status == 0; /* until it is accepted, no other client is */
    if (status == 0 && all->count < all->max + SURPLUS_MAX)
        accept_next(all);
}

/* Uses the configured number, unless the limit on open files is lower. */
static size_t clients_possible(struct rd_daemon *d) {
    size_t wanted = d->config->clients_max, others = d->config->connections_max + SURPLUS_MAX + OTHER_FILES;
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) < 0 || files.rlim_cur >= wanted + others)
        return wanted;
    files.rlim_cur = files.rlim_max < wanted + others ? files.rlim_max : wanted + others;
    setrlimit(RLIMIT_NOFILE, &files);
    if (files.rlim_cur >= wanted + others)
        return wanted;
    size_t possible = files.rlim_cur > 2 * others ? files.rlim_cur - others : files.rlim_cur / 4 + 1;
    if (possible >= wanted)
        return wanted;
    rd_say(d, "limit of %llu open files: serving at most %zu clients instead of %zu",
           (unsigned long long)files.rlim_cur, possible, wanted);
    return possible;
}

/* Gives the socket owner, group and write permission of the store's directory. */
static int set_permissions(const struct rd_clients *c, struct esdb_error *err) {
    struct stat st;
    if (stat(c->d->options->store, &st) < 0)
        return es_fail(err, -errno, "%s", c->d->options->store);
    if (geteuid() == 0 && lchown(c->path, st.st_uid, st.st_gid) < 0)
        return es_fail(err, -errno, "%s", c->path);
    if (chmod(c->path, 0600 | (st.st_mode & 0020 ? 0060 : 0)) < 0)
        return es_fail(err, -errno, "%s", c->path);
    return 0;
}

int rd_clients_open(struct rd_daemon *d, struct rd_clients **out, struct esdb_error *err) {
    struct rd_clients *c = calloc(1, sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "clients");
    c->d = d;
    c->max = clients_possible(d);
    *out = c;
    snprintf(c->path, sizeof c->path, "%s/" ES_SOCKET, d->options->store);
    if (strlen(c->path) >= 108)
        return es_fail(err, ESDB_EUSAGE,
                       "%s: the path is too long for a socket (107 bytes); use a shorter or a relative path", c->path);
    unlink(c->path); /* left by a daemon that died; this process has locked the store */
    uv_pipe_init(&d->loop, &c->listener, 0);
    c->listener.data = c;
    c->listening = true;
    mode_t mask = umask(0177);
    int rc = uv_pipe_bind(&c->listener, c->path);
    umask(mask);
    if (rc < 0)
        return es_fail(err, rc, "%s", c->path);
    rc = set_permissions(c, err);
    if (rc < 0)
        return rc;
    rc = uv_listen((uv_stream_t *)&c->listener, 128, accept_client);
    return rc < 0 ? es_fail(err, rc, "%s", c->path) : 0;
}

static void listener_closed(uv_handle_t *h) {
    (void)h;
}

void rd_clients_close(struct rd_clients *c) {
    if (!c)
        return;
    if (c->listening)
        uv_close((uv_handle_t *)&c->listener, listener_closed); /* removes the socket, too */
    c->listening = false;
    for (struct client *k = c->first; k; k = k->next)
        close_client(k);
}
