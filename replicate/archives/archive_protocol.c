#include "replicate/archives/archive_protocol.h"

#include <assert.h>

#include "format/event.h"

#define STATUS_HEAD 36u
#define ASK_HEAD 24u
#define CHUNK_HEAD 32u
#define FLAGS (RD_ARCHIVES_LISTED | RD_ARCHIVES_FAILING | RD_ARCHIVES_OFFERED | RD_ARCHIVES_ONLY_COPY)

size_t rd_archive_message_size_max(unsigned type) {
    switch (type) {
    case RD_ARCHIVE_STATUS:
        return STATUS_HEAD + RD_ARCHIVE_TROUBLE_SIZE - 1;
    case RD_ASK_ARCHIVE:
        return ASK_HEAD + FMT_ARCHIVE_KEY_ROOM - 1;
    case RD_ARCHIVE_CHUNK:
        return CHUNK_HEAD + RD_ARCHIVE_CHUNK_BYTES;
    }
    return 0;
}

static void join(const unsigned char *head, size_t len, struct esdb_text rest, struct es_buffer *out) {
    es_buffer_clear(out);
    es_buffer_add(out, head, len);
    es_buffer_add_text(out, rest);
}

static bool fits(size_t len, size_t head, enum rd_message_type type) {
    return len >= head && len <= rd_archive_message_size_max(type);
}

void rd_archive_status_encode(const struct rd_archive_status *m, struct es_buffer *out) {
    const struct esdb_text trouble = {m->trouble, strlen(m->trouble)};
    unsigned char head[STATUS_HEAD];
    rd_put_head(head, RD_ARCHIVE_STATUS, sizeof head + trouble.len, m->digest);
    fmt_put64(head + 16, m->request);
    fmt_put64(head + 24, m->answered);
    fmt_put32(head + 32, m->flags);
    join(head, sizeof head, trouble, out);
}

const char *rd_archive_status_decode(const unsigned char *bytes, size_t len, struct rd_archive_status *out) {
    static const char invalid[] = "sent an invalid status of its archives";
    if (!fits(len, STATUS_HEAD, RD_ARCHIVE_STATUS) || (fmt_get32(bytes + 32) & ~(uint32_t)FLAGS))
        return invalid;
    for (size_t i = STATUS_HEAD; i < len; i++)
        if (bytes[i] < ' ')
            return invalid;
    *out = (struct rd_archive_status){.digest = fmt_get64(bytes + 8),
                                      .request = fmt_get64(bytes + 16),
                                      .answered = fmt_get64(bytes + 24),
                                      .flags = fmt_get32(bytes + 32)};
    memcpy(out->trouble, bytes + STATUS_HEAD, len - STATUS_HEAD);
    return NULL;
}

void rd_ask_archive_encode(const struct rd_ask_archive *m, struct es_buffer *out) {
    const struct esdb_text key = {m->key, strlen(m->key)};
    unsigned char head[ASK_HEAD];
    rd_put_head(head, RD_ASK_ARCHIVE, sizeof head + key.len, m->number);
    fmt_put64(head + 16, m->offset);
    join(head, sizeof head, key, out);
}

const char *rd_ask_archive_decode(const unsigned char *bytes, size_t len, struct rd_ask_archive *out) {
    static const char invalid[] = "sent an invalid request for an archive";
    char stream[FMT_STREAM_NAME_MAX];
    size_t stream_len;
    uint64_t from, to;
    if (!fits(len, ASK_HEAD, RD_ASK_ARCHIVE) || fmt_get64(bytes + 16) > INT64_MAX)
        return invalid;
    const struct esdb_text key = {(const char *)bytes + ASK_HEAD, len - ASK_HEAD};
    if (key.len > 0 && !fmt_archive_key_parse(key, stream, &stream_len, &from, &to))
        return invalid;
    *out = (struct rd_ask_archive){.number = fmt_get64(bytes + 8), .offset = fmt_get64(bytes + 16)};
    memcpy(out->key, key.at, key.len);
    return NULL;
}

void rd_archive_chunk_encode(const struct rd_archive_chunk *m, struct es_buffer *out) {
    assert(m->bytes.len <= RD_ARCHIVE_CHUNK_BYTES && m->bytes.len <= m->size); /* or the peer would refuse it */
    unsigned char head[CHUNK_HEAD];
    rd_put_head(head, RD_ARCHIVE_CHUNK, sizeof head + m->bytes.len, m->number);
    fmt_put64(head + 16, m->size);
    fmt_put64(head + 24, m->stamp);
    join(head, sizeof head, m->bytes, out);
}

const char *rd_archive_chunk_decode(const unsigned char *bytes, size_t len, struct rd_archive_chunk *out) {
    if (!fits(len, CHUNK_HEAD, RD_ARCHIVE_CHUNK) || len - CHUNK_HEAD > fmt_get64(bytes + 16))
        return "sent an invalid part of an archive";
    *out = (struct rd_archive_chunk){.number = fmt_get64(bytes + 8),
                                     .size = fmt_get64(bytes + 16),
                                     .stamp = fmt_get64(bytes + 24),
                                     .bytes = {(const char *)bytes + CHUNK_HEAD, len - CHUNK_HEAD}};
    return NULL;
}
