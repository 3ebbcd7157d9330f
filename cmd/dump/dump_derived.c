/* Files derived from the log: the head page, and the live index and the zones of the active segment. */
#include "cmd/dump/dump.h"

#include <stdio.h>
#include <string.h>

#include "cmd/dump/dump_fields.h"
#include "format/bytes.h"
#include "format/checksum.h"
#include "format/head.h"
#include "format/live_index.h"
#include "format/zone.h"

/* ---- head ---- */

static const struct field head_identity[] = {
    {"magic", TEXT, 8, "a head page"},
    {"version", U32, 4, ""},
    {"zero", ZERO, 4, ""},
    {"boot_id", UUID, 16, "valid until the next boot"},
    {"device", U64, 8, "of this file: a copy is invalid"},
    {"inode", U64, 8, ""},
    {"incarnation", HEX, 8, "of the store"},
    {"check", SUM, 8, "of bytes 0 to 55"},
    {"generation", WORD, 8, "changes when frames may have been cut"},
    {"pad", ZERO, 56, ""},
    {"appended", WORD, 8, "newest frame written"},
    {"pad", ZERO, 56, ""},
    {"synced", WORD, 8, "newest frame durable here"},
    {"committed", WORD, 8, "newest frame committed"},
    {"in_progress", WORD, 8, "1: a sync is in progress"},
    {"poisoned", WORD, 8, "1: appends are refused"},
    {"pad", ZERO, 32, ""},
    {"wake", U32, 4, "changes when synced or committed moves"},
    {"appender_wake", U32, 4, "changes when the append lock is free"},
    {"appenders", U32, 4, "processes that wait for it"},
    {"pad", ZERO, 4, ""},
    {"round", WORD, 8, "newest frame of the latest sync, times 2, plus a parity bit"},
    {"life", WORD, 8, "events of $meta: streams are below this position; 0: none"},
    {"appender", WORD, 8, "inode of the lock file of the append lock"},
    {"appender_pid", U32, 4, "process that holds it"},
    {"pad", ZERO, 4, ""},
    {"touch_until", WORD, 8, "milliseconds after the boot up to which a node may answer reads"},
    {"touch_page", WORD, 8, "generation in which that counts"},
    {"pad", ZERO, 64, ""},
    {0},
};

static const struct field mark[] = {
    {"index", U64, 8, "of the frame"},
    {"segment", HEX, 8, "that holds it"},
    {"frame_offset", U64, 8, "in the segment"},
    {"end_offset", U64, 8, "just past the frame"},
    {"end_position", U64, 8, "of the next event"},
    {"last_epoch_us", TIME, 8, ""},
    {"checksum", SUM, 8, "of the frame"},
    {"check", SUM, 8, "of bytes 0 to 55"},
    {0},
};

static const struct field mount_stamp[] = {
    {"mount", U64, 8, "valid until the file system is mounted again; 0: unknown"},
    {"generation", U64, 8, "that was made during this mount"},
    {"check", SUM, 8, "of bytes 0 to 15"},
    {0},
};

static const char *const mark_names[] = {"appended mark, first", "appended mark, second", "synced mark, first",
                                         "synced mark, second"};
enum { MARKS_AT = 384, MARK_SIZE = 64, MARKS = 4 };

/* Reads the page as a structure; false if the file is too short. */
static bool take_head(const unsigned char *at, size_t len, struct fmt_head *out) {
    if (len < sizeof *out)
        return false;
    memcpy((void *)out, at, sizeof *out);
    return true;
}

bool cmd_dump_head_proof(const unsigned char *at, size_t len, uint64_t *index) {
    struct fmt_head h;
    if (!take_head(at, len, &h) || memcmp(h.magic, FMT_HEAD_MAGIC, 8) != 0 || fmt_head_check(&h) != h.check)
        return false;
    return fmt_word_decode(fmt_get64(at + 192), index);
}

static void put_word(struct dump *d, const char *key, size_t at) {
    uint64_t value, word = fmt_get64(d->base + at);
    if (word == 0)
        cmd_dump_word(d, key, "unset");
    else if (!fmt_word_decode(word, &value))
        cmd_dump_word(d, key, "damaged");
    else if (value == FMT_COMMITTED_IS_SYNCED)
        cmd_dump_word(d, key, "synced");
    else
        cmd_dump_number(d, key, value);
}

/* Prints the words and counters that a table of fields lists between its checksum and `last`, inclusive. */
static void put_changing(struct dump *d, const struct field *f, const char *last) {
    bool changes = false;
    for (size_t at = 0;; at += f->size, f++) {
        if (changes && f->type == WORD)
            put_word(d, f->name, at);
        else if (changes && f->type == U32)
            cmd_dump_number(d, f->name, fmt_get32(d->base + at));
        if (strcmp(f->name, last) == 0)
            return;
        changes |= f->type == SUM;
    }
}

static void put_head(struct dump *d, const struct fmt_head *h, bool intact) {
    cmd_dump_begin(d, 0, d->size, "head");
    cmd_dump_number(d, "version", h->version);
    cmd_dump_uuid(d, "boot_id", h->boot_id);
    cmd_dump_number(d, "device", h->device);
    cmd_dump_number(d, "inode", h->inode);
    cmd_dump_checksum(d, "incarnation", h->incarnation);
    put_changing(d, head_identity, "life");
    cmd_dump_state(d, intact ? "ok" : "wrong");
    cmd_dump_end(d);
}

/* One of the two copies of a mark. A writer may be updating it, so a single invalid copy is not damage. */
static void put_mark(struct dump *d, unsigned i) {
    size_t at = MARKS_AT + i * MARK_SIZE;
    struct fmt_mark m;
    memcpy(&m, d->base + at, sizeof m);
    if (d->bytes) {
        if (!cmd_dump_wanted(d, at, MARK_SIZE))
            return;
        struct sum sums[] = {{"check", fmt_mark_check(&m)}, {0}};
        cmd_dump_structure(d, at, mark_names[i], mark, sums);
        return;
    }
    cmd_dump_begin(d, at, MARK_SIZE, "mark");
    cmd_dump_word(d, "of", i < 2 ? "appended" : "synced");
    cmd_dump_number(d, "index", m.index);
    cmd_dump_checksum(d, "segment", m.segment);
    cmd_dump_number(d, "frame_offset", m.frame_offset);
    cmd_dump_number(d, "end_offset", m.end_offset);
    cmd_dump_number(d, "end_position", m.end_position);
    cmd_dump_time(d, "last_epoch_us", m.last_epoch_us);
    cmd_dump_checksum(d, "frame_checksum", m.checksum);
    if (fmt_all_zero(&m, sizeof m))
        cmd_dump_state(d, "unset");
    else
        cmd_dump_state(d, fmt_mark_check(&m) == m.check ? "ok" : "wrong");
    cmd_dump_end(d);
}

static void put_bytes_after_marks(struct dump *d, const struct fmt_head *h) {
    size_t at = offsetof(struct fmt_head, committed_mark);
    if (!fmt_all_zero(&h->stamp, sizeof h->stamp)) {
        struct sum sums[] = {{"check", fmt_mount_stamp_check(&h->stamp)}, {0}};
        cmd_dump_raw_fields(d, at, sizeof h->committed_mark, "marks", "of committed, on a node");
        if (cmd_dump_wanted(d, offsetof(struct fmt_head, stamp), sizeof h->stamp))
            cmd_dump_structure(d, offsetof(struct fmt_head, stamp), "mount stamp", mount_stamp, sums);
        at = offsetof(struct fmt_head, rest);
    }
    cmd_dump_raw_fields(d, at, d->size - at, "rest", "not used");
}

void cmd_dump_head(struct dump *d) {
    struct fmt_head h;
    if (!take_head(d->base, d->size, &h)) {
        cmd_dump_damage(d, 0, d->size, "truncated head page");
        return;
    }
    bool intact = fmt_head_check(&h) == h.check;
    if (d->bytes) {
        struct sum sums[] = {{"check", fmt_head_check(&h)}, {0}};
        cmd_dump_structure(d, 0, "head page", head_identity, sums);
    } else {
        put_head(d, &h, intact);
    }
    if (!intact)
        cmd_dump_damage(d, 0, 64, "wrong checksum of the head page: it is ignored and will be rebuilt");
    for (unsigned i = 0; i < MARKS; i++)
        put_mark(d, i);
    if (d->bytes)
        put_bytes_after_marks(d, &h);
}

/* ---- live index ---- */

static const struct field live_header[] = {
    {"magic", TEXT, 8, "a live index"},
    {"boot_id", UUID, 16, "valid until the next boot"},
    {"device", U64, 8, "of this file"},
    {"inode", U64, 8, ""},
    {"segment", HEX, 8, "that it belongs to"},
    {"generation", U64, 8, "of the head it belongs to"},
    {"capacity", U64, 8, "events"},
    {"key_capacity", U64, 8, "keys"},
    {"check", SUM, 8, "of bytes 0 to 71"},
    {"pad", ZERO, 48, ""},
    {"events", WORD, 8, "number of entries"},
    {"frames", WORD, 8, "newest indexed frame"},
    {"offset8", WORD, 8, "of the next frame, in units of 8"},
    {"retired", WORD, 8, "1: replaced by another one"},
    {"keys", WORD, 8, "number of entries"},
    {0},
};

static const struct field live_entry[] = {
    {"offset8", U32, 4, "of the event in the segment, in units of 8"},
    {"nth", U32, 4, "earlier events of the stream in the segment"},
    {"prev", U32, 4, "entry of the event before, + 1"},
    {"jump", U32, 4, "entry of an earlier event, + 1"},
    {"zero", ZERO, 4, ""},
    {"stream_hash", HEX, 4, ""},
    {"frame_event", U32, 4, "entry of the first event of the frame"},
    {"check", HEX, 4, "of bytes 0 to 27 and the entry's number"},
    {"stream_next", HEX, 8, "link to another stream of the bucket"},
    {0},
};

static void put_live_header(struct dump *d, const struct fmt_live_header *h, bool intact) {
    cmd_dump_begin(d, 0, FMT_LIVE_HEADER_SIZE, "live");
    cmd_dump_checksum(d, "segment", h->segment);
    cmd_dump_uuid(d, "boot_id", h->boot_id);
    cmd_dump_number(d, "device", h->device);
    cmd_dump_number(d, "inode", h->inode);
    cmd_dump_number(d, "generation", h->generation);
    cmd_dump_number(d, "capacity", h->capacity);
    cmd_dump_number(d, "key_capacity", h->key_capacity);
    put_changing(d, live_header, "keys");
    cmd_dump_state(d, intact ? "ok" : "wrong");
    cmd_dump_end(d);
}

static void put_live_entry(struct dump *d, uint32_t i) {
    size_t at = FMT_LIVE_HEADER_SIZE + (size_t)i * sizeof(struct fmt_live_entry);
    struct fmt_live_entry e;
    memcpy((void *)&e, d->base + at, sizeof e);
    bool intact = fmt_live_entry_check(&e, i) == e.check;
    if (d->bytes && cmd_dump_wanted(d, at, sizeof e)) {
        char title[40];
        snprintf(title, sizeof title, "entry %u", i);
        cmd_dump_structure(d, at, title, live_entry, NULL);
    } else if (!d->bytes && d->events) {
        cmd_dump_begin(d, at, sizeof e, "entry");
        cmd_dump_number(d, "number", i);
        cmd_dump_number(d, "event_offset", e.offset8 * 8ull);
        cmd_dump_number(d, "nth", e.nth);
        cmd_dump_number(d, "prev", e.prev);
        cmd_dump_number(d, "jump", e.jump);
        cmd_dump_hex(d, "stream_hash", (const unsigned char *)&e.stream_hash, 4);
        cmd_dump_number(d, "frame_event", e.frame_event);
        cmd_dump_state(d, intact ? "ok" : "wrong");
        cmd_dump_end(d);
    }
    if (!intact)
        cmd_dump_damage(d, at, sizeof e, "the entry's checksum is wrong");
}

void cmd_dump_live_index(struct dump *d) {
    struct fmt_live_header h;
    if (d->size < FMT_LIVE_HEADER_SIZE) {
        cmd_dump_damage(d, 0, d->size, "truncated live index");
        return;
    }
    memcpy((void *)&h, d->base, sizeof h);
    bool intact = fmt_live_header_check(&h) == h.check;
    if (d->bytes) {
        struct sum sums[] = {{"check", fmt_live_header_check(&h)}, {0}};
        cmd_dump_structure(d, 0, "live index header", live_header, sums);
    } else {
        put_live_header(d, &h, intact);
    }
    if (!intact || h.capacity > FMT_SEGMENT_APPENDED_MAX / 8 || h.key_capacity > FMT_SEGMENT_APPENDED_MAX / 8 ||
        fmt_live_size(h.capacity, h.key_capacity) > d->size) {
        cmd_dump_damage(d, 0, 80, intact ? "truncated live index" : "the live index header's checksum is wrong");
        return;
    }
    uint64_t events;
    if (!fmt_word_decode(fmt_get64(d->base + 128), &events) || events > h.capacity) {
        cmd_dump_damage(d, 128, 8, "the number of events is damaged");
        return;
    }
    if (d->bytes)
        cmd_dump_raw_fields(d, 168, FMT_LIVE_HEADER_SIZE - 168, "rest", "not used");
    for (uint32_t i = 0; i < events; i++)
        put_live_entry(d, i);
    size_t used = FMT_LIVE_HEADER_SIZE + (size_t)events * sizeof(struct fmt_live_entry);
    size_t buckets = FMT_LIVE_HEADER_SIZE + (size_t)h.capacity * sizeof(struct fmt_live_entry);
    if (d->bytes) {
        cmd_dump_raw_fields(d, used, buckets - used, "entries", "not yet used");
        cmd_dump_raw_fields(d, buckets, h.capacity * 8, "stream buckets", "link words");
        size_t keys = buckets + h.capacity * 8, key_buckets = keys + h.key_capacity * sizeof(struct fmt_live_key);
        cmd_dump_raw_fields(d, keys, key_buckets - keys, "keys", "16 bytes each");
        cmd_dump_raw_fields(d, key_buckets, h.key_capacity * 8, "key buckets", "link words");
        used = fmt_live_size(h.capacity, h.key_capacity);
        cmd_dump_raw_fields(d, used, d->size - used, "rest", "not used");
    }
}

/* ---- zones ---- */

static const struct field zone_header[] = {
    {"magic", TEXT, 8, "the record of a zone"},
    {"checksum", SUM, 8, "of the rest of the record"},
    {"previous", HEX, 8, "checksum of the record before"},
    {"frame_checksum", HEX, 8, "of the frame with the last event"},
    {"frame_offset8", U32, 4, "of that frame, in units of 8"},
    {"end", U32, 4, "number of that event in the segment, + 1"},
    {"end_offset8", U32, 4, "just past that event, in units of 8"},
    {"zero", ZERO, 4, ""},
    {0},
};

static void put_zone_fields(struct dump *d, size_t at, const struct fmt_zone *z) {
    struct sum sums[] = {{"checksum", fmt_zone_checksum(z)}, {0}};
    const uint64_t facts_at = cmd_dump_structure(d, at, "zone", zone_header, sums);
    cmd_dump_raw_fields(d, facts_at, sizeof z->facts, "facts", "8 bytes each, then zeros");
    cmd_dump_raw_fields(d, facts_at + sizeof z->facts, sizeof z->marks, "marks", "a bit each");
}

static void put_zone(struct dump *d, size_t at, const struct fmt_zone *z) {
    uint64_t facts = 0, marks = 0;
    for (size_t i = 0; i < FMT_ZONE_FACTS_MAX; i++)
        facts += z->facts[i] != 0;
    for (size_t i = 0; i < FMT_ZONE_MARKS / 64; i++)
        marks += (uint64_t)__builtin_popcountll(z->marks[i]);
    cmd_dump_begin(d, at, sizeof *z, "zone");
    cmd_dump_number(d, "end", z->end);
    cmd_dump_number(d, "end_offset", z->end_offset8 * 8ull);
    cmd_dump_number(d, "frame_offset", z->frame_offset8 * 8ull);
    cmd_dump_checksum(d, "frame_checksum", z->frame_checksum);
    cmd_dump_number(d, "facts", facts);
    cmd_dump_number(d, "marks", marks);
    cmd_dump_state(d, fmt_zone_is_intact(z) ? "ok" : "wrong");
    cmd_dump_end(d);
}

/* A writer may be adding the last record. */
void cmd_dump_zones(struct dump *d) {
    struct fmt_zone z;
    size_t at = 0;
    for (; d->size - at >= sizeof z; at += sizeof z) {
        memcpy(&z, d->base + at, sizeof z);
        if (!d->bytes)
            put_zone(d, at, &z);
        else if (cmd_dump_wanted(d, at, sizeof z))
            put_zone_fields(d, at, &z);
        if (!fmt_zone_is_intact(&z))
            cmd_dump_damage(d, at, sizeof z, "the record's magic or checksum is wrong");
    }
    if (at < d->size)
        cmd_dump_note(d, at, d->size - at, "torn", "an incomplete record");
}
