/* event_layout.h: the offsets in the header of an event (event.h), and a quick way to decode many similar events in a loop. */
#ifndef FMT_EVENT_LAYOUT_H
#define FMT_EVENT_LAYOUT_H

#include <assert.h>
#include <string.h>

#include "format/bytes.h"
#include "format/event.h"

enum {
    AT_CHECKSUM = 0,
    AT_SALT = 8,
    AT_VERSION = 24,
    AT_EPOCH = 32,
    AT_EVENT_LEN = 40,
    AT_DATA_LEN = 44,
    AT_METADATA_LEN = 48,
    AT_HEADER_LEN = 52,
    AT_FLAGS = 54,
    AT_STREAM_ID_LEN = 56,
    AT_EVENT_TYPE_LEN = 58,
    AT_EVENT_ID_LEN = 60,
    AT_DATA_CONTENT_TYPE_LEN = 61,
    AT_METADATA_CONTENT_TYPE_LEN = 62,
    AT_ZERO = 63,
};
static_assert(AT_SALT + FMT_SALT_SIZE == AT_VERSION, "salt fills the gap");
static_assert(AT_ZERO + 1 == FMT_EVENT_HEADER_SIZE, "event header is 64 bytes");

/* The flags of an event and the lengths of its names, which its neighbours usually share, so that they need only one check.
 * All zero: none. */
struct fmt_event_shape {
    unsigned char bytes[FMT_EVENT_HEADER_SIZE - AT_HEADER_LEN]; /* the end of the header */
    uint16_t flags;
    size_t stream_at, stream_len, data_at;
};

/* False: fmt_event_decode() fails. */
bool fmt_event_take_shape(const unsigned char *at, size_t room, struct fmt_event_shape *out);

/* Succeeds exactly when fmt_event_decode() does, but sets only the checksum, length, flags, stream, data and metadata.
 * *shape is that of the previous event, and becomes that of this one. */
__attribute__((always_inline)) static inline bool
fmt_event_decode_briefly(const unsigned char *at, size_t room, struct fmt_event_shape *shape, struct fmt_event *out) {
    if (room < FMT_EVENT_HEADER_SIZE)
        return false;
    const bool has_shape = shape->data_at > 0 && memcmp(at + AT_HEADER_LEN, shape->bytes, sizeof shape->bytes) == 0;
    if (!has_shape && !fmt_event_take_shape(at, room, shape))
        return false;
    const uint32_t event_len = fmt_get32(at + AT_EVENT_LEN);
    const uint32_t data_len = fmt_get32(at + AT_DATA_LEN), metadata_len = fmt_get32(at + AT_METADATA_LEN);
    if (event_len > room || event_len > FMT_EVENT_SIZE_MAX ||
        fmt_align8((uint64_t)shape->data_at + data_len + metadata_len) != event_len)
        return false;
    out->checksum = fmt_get64(at + AT_CHECKSUM);
    out->event_len = event_len;
    out->flags = shape->flags;
    out->stream_id = (struct esdb_text){(const char *)at + shape->stream_at, shape->stream_len};
    out->data = (struct esdb_text){(const char *)at + shape->data_at, data_len};
    out->metadata = (struct esdb_text){out->data.at + data_len, metadata_len};
    return true;
}

#endif
