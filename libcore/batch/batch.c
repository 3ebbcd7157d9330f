#include "libcore/batch/batch.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/event.h"
#include "format/frame.h"
#include "format/system_streams.h"
#include "format/text/utf8.h"
#include "format/tombstone_record.h"
#include "libcore/base/error.h"
#include "libcore/base/event_json.h"
#include "libcore/os/calls.h"

#define UUID_TEXT 36u

int esdb_batch_open(esdb_batch **out) {
    esdb_batch *b = calloc(1, sizeof *b);
    if (!b)
        return -ENOMEM;
    if (es_buffer_reserve(&b->frame, FMT_FRAME_HEADER_SIZE) < 0) {
        free(b);
        return -ENOMEM;
    }
    b->frame.len = FMT_FRAME_HEADER_SIZE;
    *out = b;
    return 0;
}

void esdb_batch_close(esdb_batch *b) {
    if (!b)
        return;
    es_buffer_release(&b->frame);
    es_buffer_release(&b->events);
    es_buffer_release(&b->streams);
    es_buffer_release(&b->names);
    es_buffer_release(&b->receipt);
    es_buffer_release(&b->parts);
    es_buffer_release(&b->seen);
    es_hash_index_release(&b->by_name);
    free(b);
}

void esdb_batch_clear(esdb_batch *b) {
    b->frame.len = FMT_FRAME_HEADER_SIZE;
    b->last_id.high = 0; /* the next events may be another client's, who must not learn these ids */
    b->events.len = b->streams.len = b->names.len = b->receipt.len = b->parts.len = b->seen.len = 0;
    b->names_meta = b->is_whole = b->keeps = false;
    b->none_below = b->schemas = 0;
    es_hash_index_clear(&b->by_name);
}

uint32_t esdb_batch_count(const esdb_batch *b) {
    return (uint32_t)(b->events.len / sizeof(struct es_batch_event));
}

size_t esdb_batch_size(const esdb_batch *b) {
    return b->frame.len;
}

/* ---- random bytes and ids ---- */

enum { CHANCE_FIRST = 256 };

/* One more in each forked child, which must not use the random bytes that its parent has, too. */
static unsigned generation = 1;
static int watch_error;

static void count_fork(void) {
    generation++;
}

static void watch_forks(void) {
    watch_error = pthread_atfork(NULL, NULL, count_fork);
}

static int draw_chance(esdb_batch *b) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    if (watch_error != 0)
        return -watch_error;
    size_t n = b->drawn_in ? sizeof b->chance : CHANCE_FIRST; /* enough for a process that appends one event */
    int rc = es_random(b->chance + sizeof b->chance - n, n);
    if (rc < 0)
        return rc;
    if (b->drawn_in != generation)
        b->last_id.high = 0; /* the parent goes on counting from this id */
    b->chance_left = n;
    b->drawn_in = generation;
    return 0;
}

/* Inline, because a length that the compiler does not know is copied byte by byte. */
__attribute__((always_inline)) static inline int take_chance(esdb_batch *b, void *out, size_t len) {
    int rc = b->chance_left < len || b->drawn_in != generation ? draw_chance(b) : 0;
    if (rc < 0)
        return rc;
    unsigned char *at = b->chance + sizeof b->chance - b->chance_left;
    memcpy(out, at, len);
    memset(at, 0, len); /* a salt must not remain anywhere but in its event */
    b->chance_left -= len;
    return 0;
}

/* Writes v as 8 hexadecimal digits, all at once, because every event needs four such numbers. */
static void put_hex(uint32_t v, char *out) {
    uint64_t x = v;
    x = ((x & 0x00000000ffff0000) << 16 | (x & 0xffff)); /* spread to one half-byte per byte */
    x = (x << 8 | x) & 0x00ff00ff00ff00ff;
    x = (x << 4 | x) & 0x0f0f0f0f0f0f0f0f;
    uint64_t letters = ((x + 0x0606060606060606) >> 4) & 0x0101010101010101; /* 1 where the digit is above 9 */
    x = htobe64(x + 0x3030303030303030 + letters * ('a' - '0' - 10));
    memcpy(out, &x, sizeof x);
}

/* The ids of a batch count upwards from a random start (RFC 9562, section 6.2), because random ids cannot be compressed.
 *
 * They count in steps of a prime, so all leave the same remainder, and the last two digits are check digits for the others.
 * A wrong digit changes an id by d * 16^k, and two swapped neighbours by d * 15 * 16^k, where 0 < |d| < 16. The prime divides
 * neither, so such a mistake never names another event of the batch. Other batches are as far away as random ids are. */
enum { ID_STEP = 251 };

/* Chooses where the ids start, at a UUID of version 7: 48 bits of milliseconds, then 73 random bits. The bit after the variant
 * is 0, which leaves room for 2^53 steps before a carry could reach the variant. */
static int start_ids(esdb_batch *b) {
    unsigned char chance[10];
    int rc = take_chance(b, chance, sizeof chance);
    if (rc < 0)
        return rc;
    b->last_id.high = (es_clock_us() / 1000) << 16 | 0x7000 | (fmt_get16(chance) & 0x0fff);
    b->last_id.low = UINT64_C(1) << 63 | fmt_get64(chance + 2) >> 3;
    return 0;
}

/* Generates the next id. The event's salt must be taken first, since that is where a fork is noticed. */
static int make_uuid(esdb_batch *b, char out[UUID_TEXT]) {
    assert(b->drawn_in == generation);
    int rc = b->last_id.high ? 0 : start_ids(b);
    if (rc < 0)
        return rc;
    b->last_id.low += ID_STEP;
    assert(b->last_id.low >> 62 == 2);
    char digits[32];
    put_hex((uint32_t)(b->last_id.high >> 32), digits);
    put_hex((uint32_t)b->last_id.high, digits + 8);
    put_hex((uint32_t)(b->last_id.low >> 32), digits + 16);
    put_hex((uint32_t)b->last_id.low, digits + 24);
    memcpy(out, digits, 8); /* fixed lengths: a loop over the five parts would take longer than everything else */
    memcpy(out + 9, digits + 8, 4);
    memcpy(out + 14, digits + 12, 4);
    memcpy(out + 19, digits + 16, 4);
    memcpy(out + 24, digits + 20, 12);
    out[8] = out[13] = out[18] = out[23] = '-';
    return 0;
}

/* ---- checks ---- */

/* Returns whether a name is printable ASCII, as nearly all are. Checks eight bytes at a time. */
static bool is_plain(struct esdb_text t) {
    const uint64_t high = 0x8080808080808080;
    uint64_t odd = 0;
    size_t i = 0;
    for (; i + 8 <= t.len; i += 8) {
        uint64_t x = fmt_get64(t.at + i);
        odd |= x | (x - 0x2020202020202020) | (x + 0x0101010101010101); /* high bits: >= 0x80, < 0x20, == 0x7f */
    }
    bool plain = (odd & high) == 0;
    for (; i < t.len; i++)
        plain &= (unsigned char)t.at[i] >= 0x20 && (unsigned char)t.at[i] < 0x7f;
    return plain;
}

/* Returns what is wrong with a name; NULL: nothing. */
static const char *wrong_name(struct esdb_text t, size_t max, char room[ES_WRONG_ROOM]) {
    size_t bad;
    if (t.len == 0)
        return "is empty";
    if (t.len > max) {
        snprintf(room, ES_WRONG_ROOM, "is longer than %zu bytes", max);
        return room;
    }
    if (is_plain(t))
        return NULL;
    if (!fmt_utf8_valid(t.at, t.len, &bad)) {
        snprintf(room, ES_WRONG_ROOM, "is not valid UTF-8 (byte %zu)", bad + 1);
        return room;
    }
    return fmt_has_control(t.at, t.len) ? "holds a control character" : NULL;
}

const char *es_event_wrong(const struct esdb_new_event *e, enum fmt_envelope_key *key, char room[ES_WRONG_ROOM]) {
    bool system = fmt_is_system(e->stream_id);
    *key = FMT_KEY_STREAM_ID;
    if (system && !e->system)
        return "begins with '$': such names are reserved for system streams";
    const char *wrong = wrong_name(e->stream_id, system ? FMT_STREAM_NAME_MAX : FMT_STREAM_ID_MAX, room);
    if (!wrong) {
        *key = FMT_KEY_EVENT_TYPE;
        wrong = wrong_name(e->event_type, FMT_EVENT_TYPE_MAX, room);
    }
    if (!wrong && e->event_id.len) {
        *key = FMT_KEY_EVENT_ID;
        wrong = wrong_name(e->event_id, FMT_EVENT_ID_MAX, room);
    }
    if (!wrong && e->data_content_type.len) {
        *key = FMT_KEY_DATA_CONTENT_TYPE;
        wrong = wrong_name(e->data_content_type, FMT_CONTENT_TYPE_MAX, room);
    }
    if (!wrong && e->metadata_content_type.len) {
        *key = FMT_KEY_METADATA_CONTENT_TYPE;
        wrong = wrong_name(e->metadata_content_type, FMT_CONTENT_TYPE_MAX, room);
    }
    return wrong;
}

static int check_event(const struct esdb_new_event *e, struct esdb_error *err) {
    char room[ES_WRONG_ROOM];
    enum fmt_envelope_key key;
    const char *wrong = es_event_wrong(e, &key, room);
    return wrong ? es_fail(err, ESDB_EINVALID, "%s %s", fmt_envelope_key_name(key), wrong) : 0;
}

/* ---- streams of the batch ---- */

int es_batch_find_stream(esdb_batch *b, struct esdb_text name, uint32_t *out) {
    uint64_t hash = fmt_checksum(name.at, name.len);
    for (uint32_t at = (uint32_t)hash; es_hash_index_next(&b->by_name, (uint32_t)hash, &at, out);) {
        const struct es_batch_stream *s = es_batch_stream_at(b, *out);
        if (fmt_text_equal(es_batch_name(b, s), name))
            return 0;
    }
    struct es_batch_stream fresh = {.name_at = b->names.len,
                                    .name_len = (uint32_t)name.len,
                                    .hash = hash,
                                    .expected = ESDB_ANY,
                                    .current = -1,
                                    .last = ES_LAST_UNKNOWN};
    if (es_hash_index_reserve(&b->by_name) < 0 || es_buffer_reserve(&b->names, name.len) < 0 ||
        es_buffer_add(&b->streams, &fresh, sizeof fresh) < 0)
        return -ENOMEM;
    es_buffer_add(&b->names, name.at, name.len);
    b->names_meta |= fmt_is_meta(name);
    if (fmt_text_is(name, FMT_SCHEMAS_STREAM))
        b->schemas = es_batch_streams(b);
    *out = es_batch_streams(b) - 1;
    es_hash_index_add(&b->by_name, (uint32_t)hash, *out);
    return 0;
}

bool es_batch_has_tombstones(const esdb_batch *b) {
    for (uint32_t i = 0; b->names_meta && i < es_batch_streams(b); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(b, i);
        if (s->events > 0 && fmt_is_meta(es_batch_name(b, s)))
            return true;
    }
    return false;
}

/* es_batch_find_stream for a name from the caller. */
static int named_stream(esdb_batch *b, struct esdb_text stream_id, uint32_t *out, struct esdb_error *err) {
    char room[ES_WRONG_ROOM];
    const char *wrong = wrong_name(stream_id, FMT_STREAM_NAME_MAX, room);
    if (wrong)
        return es_fail(err, ESDB_EINVALID, "stream_id %s", wrong);
    return es_batch_find_stream(b, stream_id, out) < 0 ? es_fail(err, -ENOMEM, "batch") : 0;
}

int esdb_batch_expect(esdb_batch *b, struct esdb_text stream_id, int64_t expected, struct esdb_error *err) {
    if (expected < 0 && expected != ESDB_ANY && expected != ESDB_NO_STREAM && expected != ESDB_EXISTS)
        return es_fail(err, ESDB_EUSAGE, "expected version %lld: must be any, no-stream, exists or a version",
                       (long long)expected);
    uint32_t i = 0;
    int rc = named_stream(b, stream_id, &i, err);
    if (rc < 0)
        return rc;
    es_batch_stream_at(b, i)->expected = expected;
    es_batch_stream_at(b, i)->expects = true;
    return 0;
}

int esdb_batch_begin(esdb_batch *b, struct esdb_text stream_id, uint64_t version, struct esdb_error *err) {
    uint32_t i = 0;
    int rc = named_stream(b, stream_id, &i, err);
    if (rc < 0)
        return rc;
    es_batch_stream_at(b, i)->begins = true;
    es_batch_stream_at(b, i)->begin = version;
    return 0;
}

/* ---- events ---- */

int es_batch_add_valid(esdb_batch *b, const struct esdb_new_event *e, struct esdb_error *err) {
    char uuid[UUID_TEXT];
    unsigned char salt[FMT_SALT_SIZE];
    int rc = check_event(e, err);
    if (rc < 0)
        return rc;
    rc = take_chance(b, salt, sizeof salt);
    if (rc == 0 && e->event_id.len == 0)
        rc = make_uuid(b, uuid);
    if (rc < 0)
        return es_fail(err, rc, "random numbers");
    struct fmt_event event = {.salt = salt,
                              .flags = (uint16_t)((e->data.at ? FMT_EVENT_HAS_DATA : 0) |
                                                  (e->metadata.at ? FMT_EVENT_HAS_METADATA : 0) |
                                                  (e->binary ? FMT_EVENT_BINARY : 0)),
                              .stream_id = e->stream_id,
                              .event_type = e->event_type,
                              .event_id = e->event_id.len ? e->event_id : (struct esdb_text){uuid, sizeof uuid},
                              .data_content_type = e->data_content_type,
                              .metadata_content_type = e->metadata_content_type,
                              .data = e->data,
                              .metadata = e->metadata};
    size_t size = fmt_event_size(&event);
    if (size == 0)
        return es_fail(err, ESDB_EINVALID, "event is larger than %u MiB", FMT_EVENT_SIZE_MAX >> 20);
    if (b->frame.len + size > FMT_FRAME_SIZE_MAX || esdb_batch_count(b) == FMT_FRAME_EVENTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "frame would be larger than %u MiB or %u events", FMT_FRAME_SIZE_MAX >> 20,
                       FMT_FRAME_EVENTS_MAX);
    struct es_batch_event place = {.offset = (uint32_t)b->frame.len, .epoch_us = e->epoch_us};
    if (es_buffer_reserve(&b->frame, size) < 0 || es_buffer_reserve(&b->events, sizeof place) < 0 ||
        es_batch_find_stream(b, e->stream_id, &place.stream) < 0)
        return es_fail(err, -ENOMEM, "batch");
    fmt_event_encode(&event, b->frame.at + b->frame.len);
    b->frame.len += size;
    es_buffer_add(&b->events, &place, sizeof place);
    es_batch_stream_at(b, place.stream)->events++;
    if (e->system)
        b->is_whole |= fmt_system_stream_has(e->stream_id, FMT_PART_OF_FRAME);
    b->keeps |= e->event_id.len != 0 || e->epoch_us != 0;
    return 0;
}

int esdb_batch_add(esdb_batch *b, const struct esdb_new_event *e, struct esdb_error *err) {
    struct esdb_new_event valid = *e;
    struct es_event_room room = {0};
    int rc = e->binary ? 0 : es_json_take(&valid.data, "data", &room.data, err);
    if (rc == 0)
        rc = es_json_take(&valid.metadata, "metadata", &room.metadata, err);
    if (rc == 0)
        rc = es_batch_add_valid(b, &valid, err);
    es_event_room_release(&room);
    return rc;
}

int es_batch_add_written(esdb_batch *b, struct esdb_new_event e, struct es_buffer *data, struct es_buffer *metadata,
                         struct esdb_error *err) {
    e.data = es_buffer_text(data);
    e.metadata = metadata->len > 0 ? es_buffer_text(metadata) : fmt_text(NULL);
    int rc = data->failed || metadata->failed ? es_fail(err, -ENOMEM, "batch") : esdb_batch_add(b, &e, err);
    es_buffer_release(data);
    es_buffer_release(metadata);
    return rc;
}

void es_batch_sift(esdb_batch *b, uint32_t i, bool keeps, uint32_t *kept) {
    struct es_batch_event *events = (struct es_batch_event *)(void *)b->events.at;
    struct es_batch_event e = events[i];
    uint32_t len = fmt_event_len(b->frame.at + e.offset);
    if (!keeps) {
        es_batch_stream_at(b, e.stream)->events--;
        return;
    }
    memmove(b->frame.at + b->frame.len, b->frame.at + e.offset, len);
    e.offset = (uint32_t)b->frame.len;
    b->frame.len += len;
    events[(*kept)++] = e;
}

void es_batch_remove(esdb_batch *b, const bool *removed) {
    uint32_t kept = 0;
    b->frame.len = FMT_FRAME_HEADER_SIZE;
    for (uint32_t i = 0; i < esdb_batch_count(b); i++)
        es_batch_sift(b, i, !removed[i], &kept);
    b->events.len = kept * sizeof(struct es_batch_event);
}

int es_batch_adopt(esdb_batch *b, const unsigned char *records, size_t len) {
    size_t at = b->frame.len;
    if (es_buffer_add(&b->frame, records, len) < 0)
        return -ENOMEM;
    while (at < b->frame.len) {
        struct fmt_event e;
        struct es_batch_event place = {.offset = (uint32_t)at};
        if (fmt_event_decode(b->frame.at + at, b->frame.len - at, &e))
            return ESDB_ECORRUPT;
        if (es_batch_find_stream(b, e.stream_id, &place.stream) < 0 ||
            es_buffer_add(&b->events, &place, sizeof place) < 0)
            return -ENOMEM;
        es_batch_stream_at(b, place.stream)->events++;
        at += e.event_len;
    }
    return 0;
}

struct fmt_event es_batch_decode(const esdb_batch *b, uint32_t i) {
    uint32_t offset = es_batch_event_at(b, i)->offset;
    struct fmt_event e;
    const char *wrong = fmt_event_decode(b->frame.at + offset, b->frame.len - offset, &e);
    assert(!wrong);
    return e;
}

struct esdb_new_event es_batch_new_event(const esdb_batch *b, uint32_t i) {
    struct fmt_event e = es_batch_decode(b, i);
    return (struct esdb_new_event){.stream_id = e.stream_id,
                                   .event_type = e.event_type,
                                   .event_id = e.event_id,
                                   .data = e.flags & FMT_EVENT_HAS_DATA ? e.data : fmt_text(NULL),
                                   .metadata = e.flags & FMT_EVENT_HAS_METADATA ? e.metadata : fmt_text(NULL),
                                   .data_content_type = e.data_content_type,
                                   .metadata_content_type = e.metadata_content_type,
                                   .epoch_us = es_batch_event_at(b, i)->epoch_us,
                                   .binary = e.flags & FMT_EVENT_BINARY,
                                   .system = fmt_is_system(e.stream_id)};
}

int es_batch_copy_conditions(esdb_batch *to, const esdb_batch *from, struct esdb_error *err) {
    assert(to->seen.len == 0);
    if (es_buffer_add_text(&to->seen, es_buffer_text(&from->seen)) < 0)
        return es_fail(err, -ENOMEM, "batch");
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < es_batch_streams(from); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(from, i);
        if (s->expects)
            rc = esdb_batch_expect(to, es_batch_name(from, s), s->expected, err);
    }
    return rc;
}
