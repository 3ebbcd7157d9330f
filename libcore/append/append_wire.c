#include "libcore/append/append_wire.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "format/bytes.h"
#include "format/event.h"
#include "format/frame.h"
#include "format/system_streams.h"
#include "format/text/hex.h"
#include "libcore/base/error.h"

#define REQUEST_HEAD 40u
#define ANSWER_HEAD 88u

#define PREFIX_LEN (sizeof ES_WIRE_SEEN_PREFIX - 1)
#define PIECE_SIZE 120u /* bytes of the conditions in one expectation */
static_assert(PREFIX_LEN + 2 * PIECE_SIZE <= FMT_STREAM_NAME_MAX, "a piece must be a valid name");

size_t es_wire_size(const unsigned char head[ES_WIRE_HEAD], unsigned type) {
    uint32_t size = fmt_get32(head + 4);
    return fmt_get16(head) != type || fmt_get16(head + 2) != 0 || size < ES_WIRE_HEAD || size > ES_WIRE_SIZE_MAX ? 0
                                                                                                                 : size;
}

/* ---- writing ---- */

static void add32(struct es_buffer *b, uint32_t v) {
    unsigned char at[4];
    fmt_put32(at, v);
    es_buffer_add(b, at, sizeof at);
}

static void add64(struct es_buffer *b, uint64_t v) {
    unsigned char at[8];
    fmt_put64(at, v);
    es_buffer_add(b, at, sizeof at);
}

/* Completes the message that begins at `start`. */
static int finish(struct es_buffer *out, size_t start, unsigned type, uint64_t number) {
    if (out->failed)
        return -ENOMEM;
    fmt_put16(out->at + start, (uint16_t)type);
    fmt_put32(out->at + start + 4, (uint32_t)(out->len - start));
    fmt_put64(out->at + start + 8, number);
    return 0;
}

static void add_name(struct es_buffer *out, uint64_t version, struct esdb_text name) {
    add64(out, version);
    add32(out, (uint32_t)name.len);
    es_buffer_add_text(out, name);
}

static uint32_t pieces_of(const esdb_batch *b) {
    return b->seen.len > 0 ? (uint32_t)((8 + b->seen.len + PIECE_SIZE - 1) / PIECE_SIZE) : 0;
}

static void add_piece(struct es_buffer *out, const esdb_batch *b, size_t nth) {
    char name[PREFIX_LEN + 2 * PIECE_SIZE + 1] = ES_WIRE_SEEN_PREFIX;
    unsigned char searched[8];
    size_t len = PREFIX_LEN;
    fmt_put64(searched, b->searched);
    for (size_t at = nth * PIECE_SIZE; len < sizeof name - 1 && at < 8 + b->seen.len; at++, len += 2)
        fmt_hex_print(at < 8 ? &searched[at] : &b->seen.at[at - 8], 1, name + len);
    add_name(out, INT64_MAX, (struct esdb_text){name, len});
}

int es_append_encode(const struct es_append_request *r, const esdb_batch *b, struct es_buffer *out) {
    unsigned char head[REQUEST_HEAD] = {0};
    size_t start = out->len, records = b->frame.len - FMT_FRAME_HEADER_SIZE;
    uint32_t count = esdb_batch_count(b), expectations = pieces_of(b);
    bool times = r->ends_segment;
    for (uint32_t i = 0; i < count; i++)
        times |= es_batch_event_at(b, i)->epoch_us != 0;
    for (uint32_t i = 0; i < es_batch_streams(b); i++)
        expectations += es_batch_stream_at(b, i)->expects;
    fmt_put32(head + 16, r->flags);
    fmt_put32(head + 20, r->timeout_ms);
    fmt_put32(head + 24, count);
    fmt_put32(head + 28, expectations);
    fmt_put32(head + 32, (uint32_t)records);
    fmt_put32(head + 36, times);
    es_buffer_add(out, head, sizeof head);
    es_buffer_add(out, b->frame.at + FMT_FRAME_HEADER_SIZE, records);
    for (uint32_t i = 0; times && i < count; i++)
        add64(out, es_batch_event_at(b, i)->epoch_us);
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(b, i);
        if (s->expects)
            add_name(out, (uint64_t)s->expected, es_batch_name(b, s));
    }
    for (uint32_t i = 0; i < pieces_of(b); i++)
        add_piece(out, b, i);
    return finish(out, start, ES_WIRE_APPEND, r->number);
}

int es_answer_encode(uint64_t number, int code, const struct esdb_receipt *r, const struct esdb_error *err,
                     struct es_buffer *out) {
    static const struct esdb_receipt none;
    static const struct esdb_error no_error;
    unsigned char head[ANSWER_HEAD] = {0};
    size_t start = out->len;
    if (code != 0 || !r)
        r = &none;
    if (!err || code == 0)
        err = &no_error;
    size_t text = strlen(err->text), stream = strlen(err->stream_id);
    fmt_put32(head + 16, (uint32_t)code);
    fmt_put32(head + 20, (uint32_t)text);
    fmt_put64(head + 24, r->frame_index);
    fmt_put64(head + 32, r->first_position);
    fmt_put64(head + 40, r->last_position);
    fmt_put64(head + 48, r->epoch_us);
    fmt_put32(head + 56, r->count);
    fmt_put32(head + 60, r->existed);
    fmt_put64(head + 64, (uint64_t)err->expected);
    fmt_put64(head + 72, (uint64_t)err->actual);
    fmt_put32(head + 80, (uint32_t)r->stream_count);
    fmt_put32(head + 84, (uint32_t)stream);
    es_buffer_add(out, head, sizeof head);
    es_buffer_add(out, err->text, text);
    es_buffer_add(out, err->stream_id, stream);
    for (size_t i = 0; i < r->stream_count; i++) {
        add64(out, r->streams[i].first_version);
        add_name(out, r->streams[i].last_version, r->streams[i].stream_id);
    }
    return finish(out, start, ES_WIRE_ANSWER, number);
}

/* ---- reading ---- */

/* The rest of a message. */
struct rest {
    const unsigned char *at;
    size_t len;
};

static const unsigned char *take(struct rest *r, size_t n) {
    const unsigned char *at = r->at;
    if (n > r->len)
        return NULL;
    r->at += n;
    r->len -= n;
    return at;
}

static struct esdb_text text_of(struct esdb_text t, bool there) {
    return (struct esdb_text){there ? t.at : NULL, t.len};
}

static int malformed(struct esdb_error *err, const char *what) {
    return es_fail(err, ESDB_EINVALID, "a malformed request: %s", what);
}

static int take_events(struct rest *records, const unsigned char *times, uint32_t count, bool is_valid, esdb_batch *b,
                       struct esdb_error *err) {
    for (uint32_t i = 0; i < count; i++) {
        struct fmt_event e;
        const char *wrong = records->len < FMT_EVENT_HEADER_SIZE ? "events are missing"
                                                                 : fmt_event_decode(records->at, records->len, &e);
        if (wrong)
            return malformed(err, wrong);
        struct esdb_new_event n = {.stream_id = e.stream_id,
                                   .event_type = e.event_type,
                                   .event_id = e.event_id,
                                   .data = text_of(e.data, e.flags & FMT_EVENT_HAS_DATA),
                                   .metadata = text_of(e.metadata, e.flags & FMT_EVENT_HAS_METADATA),
                                   .data_content_type = e.data_content_type,
                                   .metadata_content_type = e.metadata_content_type,
                                   .binary = e.flags & FMT_EVENT_BINARY,
                                   .system = true, /* checked by the sender */
                                   .epoch_us = times ? fmt_get64(times + 8 * (size_t)i) : 0};
        int rc = is_valid ? es_batch_add_valid(b, &n, err) : esdb_batch_add(b, &n, err);
        if (rc < 0)
            return rc;
        take(records, e.event_len);
    }
    return records->len == 0 ? 0 : malformed(err, "trailing bytes after the events");
}

static bool is_piece(struct esdb_text name, int64_t version) {
    return version == INT64_MAX && fmt_name_has_prefix(name, ES_WIRE_SEEN_PREFIX);
}

static int take_piece(struct esdb_text name, esdb_batch *b, struct esdb_error *err) {
    for (size_t at = PREFIX_LEN; at < name.len; at += 2) {
        unsigned char byte;
        if (at + 1 == name.len || !fmt_hex_parse(name.at + at, 1, &byte))
            return malformed(err, "its conditions");
        if (es_buffer_add(&b->seen, &byte, 1) < 0)
            return es_fail(err, -ENOMEM, "a request");
    }
    return 0;
}

/* Separates the number from the text. The text is parsed when it is checked, so that an error reaches the client. */
static int join_pieces(esdb_batch *b, struct esdb_error *err) {
    if (b->seen.len == 0)
        return 0;
    if (b->seen.len <= 8 || b->seen.len - 8 > ESDB_SEEN_MAX)
        return malformed(err, "its conditions");
    b->searched = fmt_get64(b->seen.at);
    b->seen.len -= 8;
    memmove(b->seen.at, b->seen.at + 8, b->seen.len);
    return 0;
}

static int take_expectations(struct rest *r, uint32_t count, esdb_batch *b, struct esdb_error *err) {
    for (uint32_t i = 0; i < count; i++) {
        const unsigned char *at = take(r, 12);
        size_t len = at ? fmt_get32(at + 8) : 0;
        const unsigned char *name = at ? take(r, len) : NULL;
        if (!name)
            return malformed(err, "expectations are missing");
        struct esdb_text stream = {(const char *)name, len};
        int64_t version = (int64_t)fmt_get64(at);
        int rc = is_piece(stream, version) ? take_piece(stream, b, err) : esdb_batch_expect(b, stream, version, err);
        if (rc < 0)
            return rc;
    }
    return r->len == 0 ? join_pieces(b, err) : malformed(err, "trailing bytes after its end");
}

static int decode(const unsigned char *at, size_t len, bool is_valid, struct es_append_request *out, esdb_batch *b,
                  struct esdb_error *err) {
    if (len < REQUEST_HEAD || es_wire_size(at, ES_WIRE_APPEND) != len)
        return malformed(err, "its size");
    *out = (struct es_append_request){
        .number = fmt_get64(at + 8), .flags = fmt_get32(at + 16), .timeout_ms = fmt_get32(at + 20)};
    uint32_t count = fmt_get32(at + 24), expectations = fmt_get32(at + 28), times = fmt_get32(at + 36);
    if ((out->flags & ~(unsigned)(ESDB_IDEMPOTENT | ESDB_USE_RESERVE | ESDB_IDEMPOTENT_ANYWHERE)) || times > 1)
        return malformed(err, "its flags");
    out->ends_segment = times && count == 0;
    if (count > FMT_FRAME_EVENTS_MAX)
        return malformed(err, "too many events");
    struct rest rest = {at + REQUEST_HEAD, len - REQUEST_HEAD};
    struct rest records = {rest.at, fmt_get32(at + 32)};
    if (!take(&rest, records.len))
        return malformed(err, "its parts do not add up to its size");
    const unsigned char *time = times ? take(&rest, 8 * (size_t)count) : NULL;
    if (times && !time)
        return malformed(err, "times are missing");
    int rc = take_events(&records, time, count, is_valid, b, err);
    return rc == 0 ? take_expectations(&rest, expectations, b, err) : rc;
}

int es_append_decode(const unsigned char *at, size_t len, struct es_append_request *out, esdb_batch *b,
                     struct esdb_error *err) {
    return decode(at, len, false, out, b, err);
}

int es_append_decode_forwarded(const unsigned char *at, size_t len, struct es_append_request *out, esdb_batch *b,
                               struct esdb_error *err) {
    return decode(at, len, true, out, b, err);
}

/* Stores the streams in the batch's buffer for receipts, and the names after them. */
static int take_streams(struct rest *rest, size_t count, esdb_batch *b) {
    size_t names = rest->len;
    b->receipt.len = 0;
    if (count == 0)
        return names == 0 ? 0 : -1;
    if (count > rest->len / 20 ||
        es_buffer_reserve(&b->receipt, count * sizeof(struct esdb_receipt_stream) + names) < 0)
        return -1;
    struct esdb_receipt_stream *s = (struct esdb_receipt_stream *)(void *)b->receipt.at;
    char *name = (char *)(s + count);
    for (size_t i = 0; i < count; i++) {
        const unsigned char *at = take(rest, 20);
        size_t len = at ? fmt_get32(at + 16) : 0;
        const unsigned char *from = at ? take(rest, len) : NULL;
        if (!from)
            return -1;
        memcpy(name, from, len);
        s[i] = (struct esdb_receipt_stream){{name, len}, fmt_get64(at), fmt_get64(at + 8)};
        name += len;
    }
    b->receipt.len = count * sizeof *s;
    return rest->len == 0 ? 0 : -1;
}

int es_answer_decode(const unsigned char *at, size_t len, esdb_batch *b, struct esdb_receipt *out,
                     struct esdb_error *err) {
    static const char bad[] = "the daemon's answer is malformed: whether the event was stored is unknown";
    if (len < ANSWER_HEAD || es_wire_size(at, ES_WIRE_ANSWER) != len)
        return es_fail(err, ESDB_EUNKNOWN, "%s", bad);
    struct rest rest = {at + ANSWER_HEAD, len - ANSWER_HEAD};
    size_t text_len = fmt_get32(at + 20), stream_len = fmt_get32(at + 84), streams = fmt_get32(at + 80);
    const unsigned char *text = take(&rest, text_len), *stream = text ? take(&rest, stream_len) : NULL;
    int code = (int)(int32_t)fmt_get32(at + 16);
    if (code > 0 || !stream || text_len >= sizeof err->text || stream_len >= sizeof err->stream_id ||
        take_streams(&rest, streams, b) < 0)
        return es_fail(err, ESDB_EUNKNOWN, "%s", bad);
    if (code < 0) {
        if (err && err->code == 0) {
            *err = (struct esdb_error){
                .code = code, .expected = (int64_t)fmt_get64(at + 64), .actual = (int64_t)fmt_get64(at + 72)};
            memcpy(err->text, text, text_len);
            memcpy(err->stream_id, stream, stream_len);
        }
        return code;
    }
    *out = (struct esdb_receipt){.frame_index = fmt_get64(at + 24),
                                 .first_position = fmt_get64(at + 32),
                                 .last_position = fmt_get64(at + 40),
                                 .epoch_us = fmt_get64(at + 48),
                                 .count = fmt_get32(at + 56),
                                 .existed = fmt_get32(at + 60) == 1,
                                 .stream_count = streams,
                                 .streams = (const struct esdb_receipt_stream *)(const void *)b->receipt.at};
    return 0;
}
