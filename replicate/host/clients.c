#include "replicate/host/clients.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "format/bytes.h"
#include "format/text/compare.h"
#include "libcore/append/append_wire.h"
#include "libcore/append/remote.h"
#include "libcore/base/error.h"

#define READ_SIZE (256u << 10)
#define SURPLUS_MAX 64u   /* clients beyond the limit that are being rejected */
#define OTHER_FILES 1024u /* file descriptors for the log, the event loop and everything else */

struct rd_client {
    struct rd_clients *all;
    struct rd_client *next;
    uv_pipe_t pipe;
    struct es_buffer in;
    uint64_t number; /* of its request */
    bool asked, closing;
    bool surplus; /* being rejected because there are too many; the rest of its request is ignored */
};

struct rd_clients {
    struct rd_host *host;
    struct rd_client_events events;
    uv_pipe_t listener;
    char path[RD_PATH_SIZE + 16];
    struct rd_client *first;
    size_t count, max;
    bool listening, waiting; /* a client has connected and will be accepted later */
    char memory[READ_SIZE];
};

static void accept_next(struct rd_clients *all);

static void client_closed(uv_handle_t *h) {
    struct rd_client *c = h->data;
    struct rd_clients *all = c->all;
    struct rd_client **at = &all->first;
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    all->count--;
    es_buffer_release(&c->in);
    free(c);
    if (all->waiting && all->listening)
        accept_next(all);
}

static void close_client(struct rd_client *c) {
    if (c->closing)
        return;
    c->closing = true;
    if (c->asked)
        c->all->events.forget(c->all->events.context, c);
    uv_close((uv_handle_t *)&c->pipe, client_closed);
}

static void allocate(uv_handle_t *h, size_t suggested, uv_buf_t *buf) {
    struct rd_client *c = h->data;
    (void)suggested;
    *buf = uv_buf_init(c->all->memory, sizeof c->all->memory);
}

static void send_text(struct rd_client *c, int code, struct esdb_text text) {
    unsigned char head[ES_WIRE_HEAD + 4] = {0};
    struct es_buffer out = {0};
    fmt_put16(head, ES_WIRE_TEXT);
    fmt_put32(head + 4, (uint32_t)(sizeof head + text.len));
    fmt_put64(head + 8, c->number);
    fmt_put32(head + ES_WIRE_HEAD, (uint32_t)code);
    es_buffer_add(&out, head, sizeof head);
    es_buffer_add_text(&out, text);
    c->asked = false;
    if (es_buffer_check(&out) == 0)
        rd_client_answer(c, out.at, out.len);
    else
        close_client(c);
    es_buffer_release(&out);
}

void rd_client_text(struct rd_client *c, int code, const char *text) {
    send_text(c, code, fmt_text(text));
}

void rd_client_reply(struct rd_client *c, int code, struct es_buffer *text) {
    if (es_buffer_check(text) == 0)
        send_text(c, code, es_buffer_text(text));
    else
        rd_client_text(c, ESDB_EUNAVAILABLE, "out of memory");
    es_buffer_release(text);
}

void rd_client_refuse(struct rd_client *c, const struct esdb_error *err) {
    struct es_buffer out = {0};
    if (es_answer_encode(c->number, err->code, NULL, err, &out) == 0)
        rd_client_answer(c, out.at, out.len);
    else
        close_client(c);
    es_buffer_release(&out);
}

/* The complete request is in c->in. */
static void take_request(struct rd_client *c, bool is_question) {
    const struct rd_client_events *e = &c->all->events;
    c->number = fmt_get64(c->in.at + 8);
    c->asked = true; /* a closed connection is noticed when answering, or when reading */
    if (is_question) {
        char question[ES_WIRE_QUESTION_MAX + 1] = {0};
        memcpy(question, c->in.at + ES_WIRE_HEAD, c->in.len - ES_WIRE_HEAD);
        e->question(e->context, c, question);
    } else {
        e->append(e->context, c, c->in.at, c->in.len);
    }
    if (c->in.room > READ_SIZE * 4)
        es_buffer_release(&c->in);
    c->in.len = 0;
}

/* Only the head of the request is kept. */
static void refuse_surplus(struct rd_client *c, const char *bytes, size_t n) {
    size_t had = c->in.len, lacks = had < ES_WIRE_HEAD ? ES_WIRE_HEAD - had : 0;
    if (es_buffer_add(&c->in, bytes, n < lacks ? n : lacks) < 0) {
        close_client(c);
        return;
    }
    if (had >= ES_WIRE_HEAD || c->in.len < ES_WIRE_HEAD)
        return;
    struct esdb_error err = {.code = ES_WIRE_BUSY};
    c->number = fmt_get64(c->in.at + 8);
    bool asks = fmt_get16(c->in.at) == ES_WIRE_QUESTION;
    snprintf(err.text, sizeof err.text, "%s: esdb-raftd already has %zu clients%s", c->all->host->store, c->all->max,
             asks ? "" : "; nothing was written");
    if (asks)
        rd_client_text(c, err.code, err.text);
    else
        rd_client_refuse(c, &err);
}

static void got_bytes(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
    struct rd_client *c = stream->data;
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
        rd_say(c->all->host, "a client of %s sent an invalid request", ES_SOCKET);
        close_client(c);
        return;
    }
    if (c->in.len == size)
        take_request(c, question);
}

struct write {
    uv_write_t request;
    char bytes[];
};

static void written(uv_write_t *request, int status) {
    struct rd_client *c = request->handle->data;
    if (status < 0)
        close_client(c);
    free(request);
}

void rd_client_answer(struct rd_client *c, const unsigned char *bytes, size_t len) {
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
    struct rd_client *c = calloc(1, sizeof *c);
    all->waiting = !c;
    if (!c)
        return;
    c->all = all;
    uv_pipe_init(&all->host->loop, &c->pipe, 0);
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
static size_t clients_possible(struct rd_host *host) {
    size_t wanted = host->config->clients_max, others = host->config->connections_max + SURPLUS_MAX + OTHER_FILES;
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
    rd_say(host, "limit of %llu open files: serving at most %zu clients instead of %zu",
           (unsigned long long)files.rlim_cur, possible, wanted);
    return possible;
}

/* Gives the socket owner, group and write permission of the store's directory. */
static int set_permissions(const struct rd_clients *c, struct esdb_error *err) {
    struct stat st;
    if (stat(c->host->store, &st) < 0)
        return es_fail(err, -errno, "%s", c->host->store);
    bool is_shared = st.st_mode & S_IWGRP;
    if (geteuid() == 0 && lchown(c->path, st.st_uid, st.st_gid) < 0) {
        if (errno != EINVAL || lchown(c->path, st.st_uid, (gid_t)-1) < 0)
            return es_fail(err, -errno, "%s", c->path);
        if (!(st.st_mode & S_ISGID)) /* a group that the container does not map can only be inherited */
            is_shared = false;
    }
    if (chmod(c->path, is_shared ? 0660 : 0600) < 0)
        return es_fail(err, -errno, "%s", c->path);
    return 0;
}

int rd_clients_open(struct rd_host *host, const struct rd_client_events *events, struct rd_clients **out) {
    struct esdb_error *err = host->err;
    struct rd_clients *c = calloc(1, sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "clients");
    c->host = host;
    c->events = *events;
    c->max = clients_possible(host);
    *out = c;
    snprintf(c->path, sizeof c->path, "%s/" ES_SOCKET, host->store);
    if (strlen(c->path) >= 108)
        return es_fail(err, ESDB_EUSAGE,
                       "%s: the path is too long for a socket (107 bytes); use a shorter or a relative path", c->path);
    unlink(c->path); /* left by a daemon that died; this process has locked the store */
    uv_pipe_init(&host->loop, &c->listener, 0);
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

void rd_clients_close(struct rd_clients *c) {
    if (!c)
        return;
    if (c->listening)
        uv_close((uv_handle_t *)&c->listener, NULL); /* removes the socket, too */
    c->listening = false;
    for (struct rd_client *k = c->first; k; k = k->next)
        close_client(k);
}
