#include "libcore/archive/archive_child.h"

#include <assert.h>
#include <errno.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "libcore/base/buffer.h"
#include "libcore/base/helper.h"
#include "libcore/os/calls.h"

#define HELPER "esdb-tar"
#define INVALID "the helper " HELPER " sent an invalid message"
#define SILENCE_MS 60000 /* maximum time without activity of the helper */
#define ENDING_MS 1000

struct run {
    const char *name;
    bool unpack;
    const struct es_tar_ends *ends;
    struct es_process process;
    /* what is being sent */
    struct es_tar_message out;
    struct iovec unsent[2]; /* of the start, or of `out` and its bytes */
    bool has_ended_input;   /* all was sent, or the helper reads no more; it may still send a message */
    /* what is being received */
    struct es_buffer in;
    size_t data_left; /* of an ES_TAR_DATA, whose bytes are passed on as they arrive */
    bool ready, ended;
};

static int refused(struct run *r, int code, const char *what, struct esdb_error *err) {
    return es_fail(err, code, "%s: %s", r->name, what);
}

/* When unpacking, the file is to blame. */
static int failure_code(const struct run *r) {
    return r->unpack ? ESDB_ECORRUPT : ESDB_EUNAVAILABLE;
}

/* Sends as much as the socket accepts. */
static int push(struct run *r, struct esdb_error *err) {
    struct iovec *parts = r->unsent;
    while (!r->has_ended_input) {
        if (parts[0].iov_len + parts[1].iov_len == 0) {
            const void *bytes = NULL;
            r->out = (struct es_tar_message){ES_TAR_END, 0};
            int rc = r->ended ? 0 : r->ends->next(r->ends->context, &r->out, &bytes, err);
            if (rc < 0)
                return rc;
            assert(r->out.len <= ES_TAR_DATA_MAX);
            parts[0] = (struct iovec){&r->out, sizeof r->out};
            parts[1] = (struct iovec){(void *)(uintptr_t)bytes, r->out.len};
        }
        ssize_t n = es_socket_send(r->process.fd, parts, parts[1].iov_len > 0 ? 2 : 1);
        if (n == -EAGAIN)
            return 0;
        for (int i = 0; n > 0 && i < 2; i++) {
            size_t step = (size_t)n < parts[i].iov_len ? (size_t)n : parts[i].iov_len;
            parts[i] = (struct iovec){(char *)parts[i].iov_base + step, parts[i].iov_len - step};
            n -= (ssize_t)step;
        }
        r->has_ended_input = n < 0 || (r->out.kind == ES_TAR_END && parts[0].iov_len == 0);
    }
    return 0;
}

/* Handles one complete message, or a part of the bytes of an ES_TAR_DATA. */
static int take(struct run *r, const struct es_tar_message *m, const unsigned char *bytes, struct esdb_error *err) {
    if (m->kind == ES_TAR_FAILED)
        return es_fail(err, r->ready ? failure_code(r) : ESDB_EUSAGE, "%s: %.*s", r->name,
                       (int)(m->len < ES_TAR_TEXT_MAX ? m->len : ES_TAR_TEXT_MAX), (const char *)bytes);
    bool first = !r->ready;
    r->ready = true;
    if (first != (m->kind == ES_TAR_READY) || r->ended)
        return refused(r, ESDB_EDENIED, INVALID, err);
    if (first)
        return 0;
    r->ended = m->kind == ES_TAR_END;
    if (r->ended)
        return 0;
    if (m->kind == ES_TAR_DATA || (m->kind == ES_TAR_MEMBER && r->unpack && m->len == sizeof(struct es_tar_member)))
        return r->ends->take(r->ends->context, m->kind, bytes, m->len, err);
    return refused(r, ESDB_EDENIED, INVALID, err);
}

/* Receives available data. *more is false if the helper closed the connection. */
static int pull(struct run *r, bool *more, struct esdb_error *err) {
    struct es_tar_message m;
    *more = true;
    if (es_buffer_reserve(&r->in, sizeof m + ES_TAR_DATA_MAX) < 0)
        return refused(r, -ENOMEM, "reading it", err);
    ssize_t n = es_socket_receive(r->process.fd, r->in.at + r->in.len, r->in.room - r->in.len);
    if (n == -EAGAIN)
        return 0;
    *more = n > 0;
    if (n > 0)
        r->in.len += (size_t)n;
    size_t at = 0;
    int rc = 0;
    while (rc == 0 && r->in.len - at >= (r->data_left > 0 ? 1 : sizeof m)) {
        if (r->data_left > 0) {
            m = (struct es_tar_message){ES_TAR_DATA, (uint32_t)MIN(r->data_left, r->in.len - at)};
            rc = take(r, &m, r->in.at + at, err);
            r->data_left -= m.len;
            at += m.len;
            continue;
        }
        memcpy(&m, r->in.at + at, sizeof m);
        if (m.len > ES_TAR_DATA_MAX)
            return refused(r, ESDB_EDENIED, INVALID, err);
        if (m.kind == ES_TAR_DATA) {
            r->data_left = m.len;
            at += sizeof m;
            continue;
        }
        if (r->in.len - at < sizeof m + m.len)
            break;
        rc = take(r, &m, r->in.at + at + sizeof m, err);
        at += sizeof m + m.len;
    }
    memmove(r->in.at, r->in.at + at, r->in.len - at);
    r->in.len -= at;
    return rc;
}

/* Reports why the helper closed the connection too early. */
static int hung_up(struct run *r, struct esdb_error *err) {
    int status = 0;
    es_close(&r->process.fd);
    int rc = es_process_wait(&r->process, ENDING_MS, &status);
    if (rc == 0 && WIFEXITED(status) && WEXITSTATUS(status) == 127)
        return refused(r, ESDB_EUSAGE, "the helper " HELPER " cannot be started: is libarchive installed?", err);
    if (rc == 0 && WIFEXITED(status) && WEXITSTATUS(status) == ES_TAR_EXIT_PROTOCOL)
        return refused(r, ESDB_EUSAGE, "the helper " HELPER " is from a different release", err);
    if (rc == 0 && WIFEXITED(status) && WEXITSTATUS(status) == ES_TAR_EXIT_TIMEOUT)
        return refused(r, failure_code(r), "takes more than 300 s of processor time", err);
    if (rc == 0 && WIFSIGNALED(status) && WTERMSIG(status) != 9 && WTERMSIG(status) != 15)
        return refused(r, failure_code(r), "libarchive crashed or made a forbidden system call", err);
    return refused(r, ESDB_EUNAVAILABLE, "the helper " HELPER " was killed", err);
}

static int converse(struct run *r, struct esdb_error *err) {
    uint64_t heard = es_monotonic_ms();
    bool more = true;
    int rc = 0;
    while (rc == 0 && more) {
        rc = push(r, err);
        if (rc < 0 || (r->ended && r->has_ended_input))
            break;
        struct pollfd p = {.fd = r->process.fd, .events = POLLIN};
        if (!r->has_ended_input)
            p.events |= POLLOUT;
        int n = es_poll(&p, 1, 1000);
        if (n < 0 && n != -EINTR)
            return refused(r, n, "waiting for the helper " HELPER, err);
        if (n > 0 && p.revents & (POLLIN | POLLHUP | POLLERR))
            rc = pull(r, &more, err);
        if (n > 0) /* only now, because the receiver of the output may have waited */
            heard = es_monotonic_ms();
        else if (es_monotonic_ms() - heard > SILENCE_MS)
            return refused(r, ESDB_EUNAVAILABLE, "the helper " HELPER " has not responded for 60 s", err);
    }
    return rc < 0 || r->ended ? rc : hung_up(r, err);
}

void es_tar_helper_release(struct es_tar_helper *h) {
    if (h->process.pid > 0)
        es_process_release(&h->process);
}

/* A waiting helper says nothing, unless it was killed. One that was inherited through fork() serves its own parent. */
static bool is_waiting(const struct es_process *p) {
    struct pollfd news = {.fd = p->fd, .events = POLLIN};
    return es_process_is_ours(p) && es_poll(&news, 1, 0) == 0;
}

/* Takes the process out of `h`, or starts one. */
static int take_helper(struct es_tar_helper *h, struct es_process *out, struct esdb_error *err) {
    char path[4096];
    if (is_waiting(&h->process)) {
        *out = h->process;
        h->process.pid = 0;
        return 0;
    }
    es_tar_helper_release(h);
    int rc = es_find_helper(HELPER, "archives need", path, sizeof path, err);
    if (rc < 0)
        return rc;
    rc = es_process_start(path, out);
    return rc < 0 ? es_fail(err, rc, "%s", path) : 0;
}

int es_tar_run(struct es_tar_helper *h, enum es_tar_task task, const struct esdb_codec *codec, const char *name,
               const struct es_tar_ends *ends, struct esdb_error *err) {
    struct es_tar_start start = {ES_TAR_MAGIC,
                                 ES_TAR_VERSION,
                                 .task = task,
                                 .parent = (uint32_t)es_pid(),
                                 .lz4 = codec && codec->kind == ESDB_LZ4,
                                 .level = codec ? codec->level : 0};
    struct run r = {.name = name, .unpack = task != ES_TAR_PACK, .ends = ends, .unsent = {{&start, sizeof start}}};
    int rc = take_helper(h, &r.process, err);
    if (rc < 0)
        return rc;
    rc = converse(&r, err);
    if (rc == 0 && h->process.pid == 0)
        h->process = r.process;
    else
        es_process_release(&r.process);
    es_buffer_release(&r.in);
    return rc;
}
