#include "replicate/net/call.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "replicate/net/inbox.h"
#include "replicate/net/resolve.h"

struct call {
    int fd;
    uint64_t deadline;
    struct rd_handshake handshake;
};

/* The functions here return 0 or -errno. */
static int connect_to(struct call *c, const struct addrinfo *a, int timeout_ms) {
    int error = 0;
    socklen_t len = sizeof error;
    c->fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0 || (connect(c->fd, a->ai_addr, a->ai_addrlen) < 0 && errno != EINPROGRESS))
        return -errno;
    if (poll(&(struct pollfd){.fd = c->fd, .events = POLLOUT}, 1, timeout_ms) != 1)
        return -ETIMEDOUT;
    return getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 ? -errno : -error;
}

static int shake_hands(struct call *c) {
    static const size_t sizes[] = {RD_ANSWER_SIZE, RD_READY_SIZE};
    unsigned char in[RD_ANSWER_SIZE];
    int rc = 0;
    for (size_t i = 0, used; rc == 0 && i < sizeof sizes / sizeof *sizes; i++) {
        rc = es_send_all(c->fd, c->handshake.out, c->handshake.out_len, c->deadline);
        if (rc == 0)
            rc = es_receive_all(c->fd, in, sizes[i], c->deadline);
        if (rc == 0 && rd_handshake_feed(&c->handshake, in, sizes[i], &used, NULL) < 0)
            rc = -EPROTO;
    }
    return rc;
}

static int send_message(struct call *c, struct rep_bytes message) {
    unsigned char record[REP_MESSAGE_HEAD + RD_CALL_MAX + RD_RECORD_HEADER + RD_RECORD_OVERHEAD];
    assert(message.len <= REP_MESSAGE_HEAD + RD_CALL_MAX);
    size_t len = rd_channel_seal(&c->handshake.channel, message.at, message.len, true, record);
    return es_send_all(c->fd, record, len, c->deadline);
}

static int send_request(struct call *c, const char *request) {
    unsigned char plain[REP_MESSAGE_HEAD + RD_CALL_MAX] = {0};
    size_t len = REP_MESSAGE_HEAD + strnlen(request, RD_CALL_MAX);
    rd_put_head(plain, RD_CALL, len, 0);
    memcpy(plain + REP_MESSAGE_HEAD, request, len - REP_MESSAGE_HEAD);
    return send_message(c, (struct rep_bytes){plain, len});
}

static size_t size_max(void *context, unsigned type) {
    (void)context;
    return type == RD_REPLY ? RD_REPLY_HEAD + RD_ROSTER_TEXT_MAX : 0;
}

static int receive_reply(struct call *c, int *code, struct rd_reply *out) {
    unsigned char plain[RD_RECORD_DATA_MAX], bytes[4096];
    struct rd_inbox in = {.plain = plain};
    int rc = 0;
    while (rc == 0) {
        ssize_t n = es_receive_some(c->fd, bytes, sizeof bytes, c->deadline);
        const unsigned char *at = bytes;
        size_t len = (size_t)n;
        if (n > 0)
            rc = rd_inbox_take(&in, &c->handshake.channel, &at, &len, size_max, NULL, NULL);
        else
            rc = n == 0 ? -ECONNRESET : (int)n;
    }
    if (rc > 0 && in.message.len < RD_REPLY_HEAD)
        rc = -EPROTO;
    if (rc > 0) {
        *code = (int)(int32_t)fmt_get32(in.message.at + REP_MESSAGE_HEAD);
        snprintf(out->text, sizeof out->text, "%.*s", (int)(in.message.len - RD_REPLY_HEAD),
                 (const char *)in.message.at + RD_REPLY_HEAD);
    }
    rd_inbox_release(&in);
    return rc < 0 ? rc : 0;
}

/* Returns NULL after a reply, or else the reason. */
static const char *converse(struct call *c, const char *request, int *code, struct rd_reply *out) {
    out->accepted = true;
    int rc = shake_hands(c);
    if (rc < 0)
        return rc == -ETIMEDOUT ? "no answer" : RD_KEY_REFUSED;
    out->reached = true;
    rc = send_request(c, request);
    if (rc == 0)
        rc = receive_reply(c, code, out);
    if (rc == 0 && *code == RD_ESTRANGER) {
        *code = ESDB_EUNAVAILABLE;
        out->reached = false;
        return RD_KEY_REFUSED;
    }
    return rc < 0 ? "no answer" : NULL;
}

int rd_call(const struct rd_identity *self, const unsigned char store_id[16], const unsigned char key[RD_KEY_SIZE],
            const struct rd_address *address, const char *request, uint64_t timeout_ms, struct rd_reply *out) {
    struct addrinfo *found = NULL;
    int code = ESDB_EUNAVAILABLE;
    *out = (struct rd_reply){0};
    const char *why = gai_strerror(rd_resolve(address, SOCK_STREAM, 0, &found));
    for (const struct addrinfo *a = found; a && !out->reached; a = a->ai_next) {
        struct call c = {.deadline = es_monotonic_ms() + timeout_ms};
        rd_handshake_start(&c.handshake, self, store_id, key);
        int rc = connect_to(&c, a, (int)timeout_ms);
        why = rc < 0 ? esdb_strerror(rc) : converse(&c, request, &code, out);
        rd_handshake_release(&c.handshake);
        es_close(&c.fd);
    }
    if (found)
        freeaddrinfo(found);
    if (why)
        snprintf(out->text, sizeof out->text, "%s", why);
    return code;
}

void rd_send_once(const struct rd_identity *self, const unsigned char store_id[16],
                  const unsigned char key[RD_KEY_SIZE], const struct rd_address *address, struct rep_bytes message,
                  uint64_t timeout_ms) {
    struct addrinfo *found;
    struct call c = {.deadline = es_monotonic_ms() + timeout_ms};
    if (rd_resolve(address, SOCK_STREAM, 0, &found) != 0)
        return;
    rd_handshake_start(&c.handshake, self, store_id, key);
    if (connect_to(&c, found, (int)timeout_ms) == 0 && shake_hands(&c) == 0)
        (void)send_message(&c, message); /* no answer is awaited */
    rd_handshake_release(&c.handshake);
    es_close(&c.fd);
    freeaddrinfo(found);
}
