/* to_utf8.c: see to_utf8.h. */
#include "libcore/base/to_utf8.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "format/text/encoding.h"
#include "libcore/base/helper.h"
#include "libcore/base/iconv_wire.h"
#include "libcore/os/child.h"

#define HELPER "esdb-iconv"
#define SILENCE_MS 60000 /* maximum time without activity of the helper */

struct es_iconv {
    struct es_process process;
    struct es_iconv_start start;
    uint32_t unit;
};

static bool shares_helper;
static struct es_iconv *idle; /* between two texts */

/* ---- talking to the helper ---- */

static int transfer(struct es_iconv *h, short direction, const void *bytes, size_t len, struct esdb_error *err) {
    for (char *at = (char *)(uintptr_t)bytes; len > 0;) {
        ssize_t n = direction == POLLIN ? es_socket_receive(h->process.fd, at, len)
                                        : es_socket_send(h->process.fd, &(struct iovec){at, len}, 1);

        if (n == -EAGAIN && es_poll(&(struct pollfd){.fd = h->process.fd, .events = direction}, 1, SILENCE_MS) != 0)
            continue;
        if (n <= 0)
            return es_fail(err, ESDB_EUNAVAILABLE, "the helper " HELPER " %s while converting from %s",
                           n == -EAGAIN ? "did not respond" : "ended", h->start.encoding);
        at += n;
        len -= (size_t)n;
    }
    return 0;
}

/* Sends one piece, and adds the answer to `out`. */
static int exchange(struct es_iconv *h, struct esdb_text piece, struct es_buffer *out, struct esdb_error *err) {
    uint32_t len = (uint32_t)piece.len;
    int rc = transfer(h, POLLOUT, &len, sizeof len, err);

    if (rc == 0)
        rc = transfer(h, POLLOUT, piece.at, len, err);
    while (rc == 0 && (rc = transfer(h, POLLIN, &len, sizeof len, err)) == 0 && len > 0) {
        if (len > ES_ICONV_PIECE_MAX)
            return es_fail(err, ESDB_EDENIED, "the helper " HELPER " sent an invalid message");
        if (es_buffer_reserve(out, len) != 0)
            return es_fail(err, -ENOMEM, "converting text");
        if ((rc = transfer(h, POLLIN, out->at + out->len, len, err)) == 0)
            out->len += len;
    }
    return rc;
}

/* ---- starting and ending it ---- */

static void end_helper(struct es_iconv **h) {
    if (*h)
        es_process_release(&(*h)->process);
    free(*h);
    *h = NULL;
}

static int refuse_name(const char *encoding, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "iconv does not know the encoding '%.64s' here (iconv --list prints the names)",
                   encoding);
}

static int start_helper(struct es_iconv *h, const char *encoding, struct esdb_error *err) {
    struct es_iconv_ready ready = {};
    char path[PATH_MAX], whose[sizeof h->start.encoding + 20];

    if (!*encoding || strlen(encoding) >= sizeof h->start.encoding) /* to iconv, "" is the encoding of the locale */
        return refuse_name(encoding, err);
    h->start = (struct es_iconv_start){.magic = ES_ICONV_MAGIC, .parent = (uint32_t)getpid()};
    memcpy(h->start.encoding, encoding, strlen(encoding));
    snprintf(whose, sizeof whose, "text in %s needs", encoding);
    int rc = es_find_helper(HELPER, whose, path, sizeof path, err);

    if (rc != 0)
        return rc;
    if ((rc = es_process_start(path, &h->process)) != 0)
        return es_fail(err, rc, "starting %.300s", path);
    if ((rc = transfer(h, POLLOUT, &h->start, sizeof h->start, err)) != 0 ||
        (rc = transfer(h, POLLIN, &ready, sizeof ready, err)) != 0)
        return rc;
    if (ready.failure[0])
        return es_fail(err, ESDB_EUSAGE, HELPER ": %.*s", (int)sizeof ready.failure, ready.failure);
    h->unit = ready.unit;
    return h->unit > 0 ? 0 : refuse_name(encoding, err);
}

static bool has_ended(const struct es_iconv *h) {
    return es_poll(&(struct pollfd){.fd = h->process.fd, .events = POLLIN}, 1, 0) != 0;
}

static int take_helper(struct es_converter *c, struct esdb_error *err) {
    if (idle && strcmp(idle->start.encoding, c->encoding) == 0 && !has_ended(idle)) {
        c->helper = idle;
        idle = NULL;
        return 0;
    }
    if (!(c->helper = malloc(sizeof *c->helper)))
        return es_fail(err, -ENOMEM, "converting text");
    c->helper->process = (struct es_process){.fd = -1, .pidfd = -1};
    int rc = start_helper(c->helper, c->encoding, err);

    if (rc != 0)
        end_helper(&c->helper);
    return rc;
}

/* Only for a helper that is between two texts. */
static void leave_helper(struct es_converter *c) {
    if (shares_helper) {
        end_helper(&idle);
        idle = c->helper;
        c->helper = NULL;
    }
    end_helper(&c->helper);
}

void es_converters_share_helper(void) {
    shares_helper = true;
}

int es_encoding_check(const char *encoding, struct esdb_error *err) {
    if (!encoding)
        return 1;
    struct es_converter c = {.encoding = encoding};
    const char *first_slash = strchr(encoding, '/'), *second_slash = first_slash ? strchr(first_slash + 1, '/') : NULL;

    if (second_slash && second_slash[1])
        return es_fail(err, ESDB_EUSAGE,
                       "the encoding '%.64s' must have no suffix such as //IGNORE; --on-error=skip leaves out events "
                       "with invalid bytes",
                       encoding);
    int rc = take_helper(&c, err);

    if (rc != 0)
        return rc;
    int unit = (int)c.helper->unit;

    leave_helper(&c);
    return unit;
}

/* ---- text with invalid parts ---- */

/* Removes each ES_ICONV_REJECTED from what the helper has added to `out`, and notes its place. */
static int note_rejected(struct es_converter *c, struct es_buffer *out, size_t from, struct esdb_error *err) {
    size_t to = from;

    while (from < out->len) {
        const char *at = out->chars + from, *sign = memchr(at, (unsigned char)ES_ICONV_REJECTED, out->len - from);
        size_t len = sign ? (size_t)(sign - at) : out->len - from;

        memmove(out->chars + to, at, len);
        to += len;
        from += len + 1;
        c->made += len;
        if (sign)
            es_buffer_add(&c->rejected, &c->made, sizeof c->made);
    }
    out->len = to;
    return es_buffer_check(&c->rejected) == 0 ? 0 : es_fail(err, -ENOMEM, "converting text");
}

/* The encoding is known. No bytes: the text ends. */
static int convert(struct es_converter *c, struct esdb_text next, struct es_buffer *out, struct esdb_error *err) {
    if (!c->encoding)
        return es_buffer_add_text(out, next) == 0 ? 0 : es_fail(err, -ENOMEM, "the input");
    if (!c->helper && next.len == 0)
        return 0;
    size_t before = out->len;
    int rc = c->helper ? 0 : take_helper(c, err);

    if (rc == 0 && next.len == 0 && (rc = exchange(c->helper, next, out, err)) == 0)
        leave_helper(c);
    for (size_t done = 0; rc == 0 && done < next.len; done += ES_ICONV_PIECE_MAX)
        rc =
            exchange(c->helper, (struct esdb_text){next.at + done, MIN(next.len - done, ES_ICONV_PIECE_MAX)}, out, err);
    if (rc == 0)
        return note_rejected(c, out, before, err);
    out->len = before;
    end_helper(&c->helper);
    return rc;
}

bool es_converter_passes(struct es_converter *c, struct esdb_text next) {
    if (c->may_have_mark && c->start.len == 0)
        c->may_have_mark = !fmt_marked_encoding(next, next.len == 0, &c->encoding);
    return !c->may_have_mark && !c->encoding;
}

int es_convert(struct es_converter *c, struct esdb_text next, struct es_buffer *out, struct esdb_error *err) {
    if (es_converter_passes(c, next) || !c->may_have_mark)
        return convert(c, next, out, err);
    if (es_buffer_add_text(&c->start, next) != 0)
        return es_fail(err, -ENOMEM, "the input");
    if (!fmt_marked_encoding(es_buffer_text(&c->start), next.len == 0, &c->encoding))
        return 0;
    c->may_have_mark = false;
    int rc = convert(c, es_buffer_text(&c->start), out, err);

    es_buffer_release(&c->start);
    return rc == 0 && next.len == 0 ? convert(c, next, out, err) : rc;
}

bool es_converter_stop(struct es_converter *c) {
    struct es_buffer rest = {0};
    bool has_rest = c->start.len > 0 || convert(c, (struct esdb_text){0}, &rest, NULL) != 0 || rest.len > 0;

    es_buffer_release(&rest);
    return has_rest;
}

void es_converter_release(struct es_converter *c) {
    if (shares_helper)
        es_converter_stop(c);
    end_helper(&c->helper);
    es_buffer_release(&c->start);
    es_buffer_release(&c->rejected);
}

/* ---- text that must be valid ---- */

int es_decode_text(struct es_text_decoder *d, struct esdb_text next, struct es_buffer *out, struct esdb_error *err) {
    struct es_converter *c = &d->converter;
    size_t before = out->len;
    bool is_start = c->may_have_mark;
    int rc = es_convert(c, next, out, err);

    if (rc != 0 || out->len == before)
        return rc;
    const char *wide = is_start ? fmt_wide_encoding(out->chars + before, out->len - before) : NULL;

    if (wide) {
        out->len = before;
        return es_fail(err, ESDB_EINVALID, FMT_WIDE_TEXT, wide, wide);
    }
    if (c->rejected.len > 0)
        out->len -= (size_t)(c->made - *(const uint64_t *)(const void *)c->rejected.at);
    for (size_t i = before; c->encoding && i < out->len; i++) {
        d->newlines += out->at[i] == '\n';
        d->column = out->at[i] == '\n' ? 0 : d->column + 1;
    }
    if (c->rejected.len == 0)
        return 0;
    return es_fail(err, ESDB_EINVALID, "line %llu, byte %llu: " ES_REJECTED_BYTES, (unsigned long long)d->newlines + 1,
                   (unsigned long long)d->column + 1, c->encoding);
}

int es_decode_file(struct es_buffer *file, struct esdb_error *err) {
    struct es_text_decoder d = ES_TEXT_DECODER;
    struct es_buffer text = {0};
    int rc = es_decode_text(&d, es_buffer_text(file), &text, err);

    if (rc == 0)
        rc = es_decode_text(&d, (struct esdb_text){0}, &text, err);
    if (rc == 0 && es_buffer_reserve(&text, 1) != 0)
        rc = es_fail(err, -ENOMEM, "the input");
    es_converter_release(&d.converter);
    es_buffer_release(file);
    *file = text;
    return rc;
}
