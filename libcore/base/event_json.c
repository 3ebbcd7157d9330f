#include "libcore/base/event_json.h"

#include "format/base64.h"
#include "format/bytes.h"
#include "format/json.h"

#define FIXED_ROOM 256u /* all keys, quotes and digits */

/* The eight digits of a number below 100,000,000, the first in the lowest byte: divides in all halves at once. */
static inline uint64_t digits_of(uint32_t n) {
    uint64_t x = n / 10000 | (uint64_t)(n % 10000) << 32;
    uint64_t hundreds = (x * 10486 >> 20) & 0x0000007f0000007f;
    x = hundreds | (x - hundreds * 100) << 16;
    uint64_t tens = (x * 103 >> 10) & 0x000f000f000f000f;
    return tens | (x - tens * 10) << 8;
}

#define ZEROS 0x3030303030303030u

/* Writes up to 7 bytes behind the number, too. */
static char *put_number(char *p, uint64_t n) {
    if (n >= 100000000) {
        p = put_number(p, n / 100000000);
        fmt_put64((unsigned char *)p, digits_of((uint32_t)(n % 100000000)) | ZEROS);
        return p + 8;
    }
    uint64_t digits = digits_of((uint32_t)n);
    unsigned leading = n ? (unsigned)__builtin_ctzll(digits) / 8 : 7;
    fmt_put64((unsigned char *)p, (digits | ZEROS) >> leading * 8);
    return p + 8 - leading;
}

#define PUT(literal) (memcpy(p, literal, sizeof(literal) - 1), p += sizeof(literal) - 1)

static inline char *put_string(char *p, struct esdb_text text) {
    return p + fmt_json_escape(text.at, text.len, p);
}

static inline char *put_text(char *p, struct esdb_text text) {
    memcpy(p, text.at, text.len);
    return p + text.len;
}

size_t esdb_event_json_room(const struct esdb_event *e) {
    size_t names = e->stream_id.len + e->event_id.len + e->event_type.len + e->data_content_type.len +
                   e->metadata_content_type.len;
    return FIXED_ROOM + 6 * names + (e->binary ? fmt_base64_encoded_size(e->data.len) : e->data.len) + e->metadata.len;
}

size_t esdb_event_json(const struct esdb_event *e, char *out) {
    char *p = out;
    PUT("{\"position\":");
    p = put_number(p, e->position);
    PUT(",\"stream_id\":\"");
    p = put_string(p, e->stream_id);
    PUT("\",\"version\":");
    p = put_number(p, e->version);
    PUT(",\"event_id\":\"");
    p = put_string(p, e->event_id);
    PUT("\",\"event_type\":\"");
    p = put_string(p, e->event_type);
    PUT("\",\"epoch_us\":");
    p = put_number(p, e->epoch_us);
    if (e->data.at && e->binary) {
        PUT(",\"data_base64\":\"");
        p += fmt_base64_encode(e->data.at, e->data.len, p);
        *p++ = '"';
    } else if (e->data.at) {
        PUT(",\"data\":");
        p = put_text(p, e->data);
    }
    if (e->metadata.at) {
        PUT(",\"metadata\":");
        p = put_text(p, e->metadata);
    }
    if (e->data_content_type.len > 0) {
        PUT(",\"data_content_type\":\"");
        p = put_string(p, e->data_content_type);
        *p++ = '"';
    }
    if (e->metadata_content_type.len > 0) {
        PUT(",\"metadata_content_type\":\"");
        p = put_string(p, e->metadata_content_type);
        *p++ = '"';
    }
    *p++ = '}';
    return (size_t)(p - out);
}

int es_event_json(const struct esdb_event *e, struct es_buffer *out) {
    int rc = es_buffer_reserve(out, esdb_event_json_room(e) + 1);
    if (rc < 0)
        return rc;
    out->len += esdb_event_json(e, (char *)out->at + out->len);
    out->at[out->len++] = '\n';
    return 0;
}
