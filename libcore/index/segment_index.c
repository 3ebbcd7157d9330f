#include "libcore/index/seal.h"

#include <errno.h>
#include <sys/param.h>

#include "format/bytes.h"
/* Reads entry i of a section with this type and entry size. A table without this section is damaged, or of another
 * kind. */
static int entry(const struct fmt_table *t, enum fmt_table_section type, uint16_t size, uint64_t i,
                 const unsigned char **out) {
    const struct fmt_section *s = fmt_table_find(t, type);
    bool damaged;
    if (t->header.kind != FMT_TABLE_SEGMENT || !s || s->entry_size != size)
        return ESDB_ECORRUPT;
    *out = fmt_table_entry(t, s, i, &damaged);
    if (*out)
        return 0;
    return damaged ? ESDB_ECORRUPT : ESDB_ENOTFOUND;
}

int es_stream_slot_decode(struct esdb_text value, struct es_stream_slot *out) {
    if (value.len != 16)
        return ESDB_ECORRUPT;
    *out = (struct es_stream_slot){fmt_get64(value.at), fmt_get32(value.at + 8), fmt_get32(value.at + 12)};
    return 0;
}

int es_index_stream(const struct fmt_table *t, struct esdb_text stream, struct fmt_table_cursor *previous,
                    struct es_stream_slot *out) {
    struct fmt_table_cursor unused = {0}, *c = previous ? previous : &unused;
    if (c->table && fmt_table_next(c) == 0 && fmt_text_equal(c->key, stream))
        return es_stream_slot_decode(c->value, out);
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_STREAMS);
    const int rc = t->header.kind == FMT_TABLE_SEGMENT && s ? fmt_table_seek(c, t, s, stream) : -1;
    if (rc != 0 || c->table->source) /* a block that was read may be gone by the next call */
        c->table = NULL;
    if (rc < 0)
        return ESDB_ECORRUPT;
    if (rc > 0 || !fmt_text_equal(c->key, stream))
        return ESDB_ENOTFOUND;
    return es_stream_slot_decode(c->value, out);
}

int es_index_posting(const struct fmt_table *t, uint32_t i, struct es_event_place *out) {
    const unsigned char *at;
    int rc = entry(t, FMT_SECTION_POSTINGS, 8, i, &at);
    if (rc == 0)
        *out = (struct es_event_place){fmt_get32(at), fmt_get32(at + 4)};
    return rc;
}

int es_index_postings(const struct fmt_table *t, uint32_t first, uint64_t count, struct es_event_place *out) {
    const uint64_t per_block = FMT_BLOCK_PAYLOAD / 8, end = first + count;
    for (uint64_t i = first; i < end;) {
        const uint64_t block_end = (i / per_block + 1) * per_block, last = (block_end < end ? block_end : end) - 1;
        const unsigned char *at;
        int rc = entry(t, FMT_SECTION_POSTINGS, 8, last, &at); /* then the block has the earlier ones too */
        if (rc != 0)
            return rc;
        for (at -= (last - i) * 8; i <= last; i++, at += 8)
            *out++ = (struct es_event_place){fmt_get32(at), fmt_get32(at + 4)};
    }
    return 0;
}

/* Finds the last entry of KEPT at or before the ordinal (without one: a removed event 0), and the ordinal of the next entry. */
static int find_kept(const struct fmt_table *t, uint32_t ordinal, struct es_event_place *last, uint32_t *next) {
    uint64_t low = 0, high = fmt_table_find(t, FMT_SECTION_KEPT)->entry_count;
    *last = (struct es_event_place){0, FMT_EVENT_REMOVED};
    *next = (uint32_t)(t->header.end_position - t->header.first_position);
    if (ordinal >= *next)
        return ESDB_ENOTFOUND;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        const unsigned char *at;
        if (entry(t, FMT_SECTION_KEPT, 8, middle, &at) < 0)
            return ESDB_ECORRUPT;
        if (fmt_get32(at) <= ordinal) {
            *last = (struct es_event_place){fmt_get32(at), fmt_get32(at + 4)};
            low = middle + 1;
        } else {
            *next = fmt_get32(at);
            high = middle;
        }
    }
    return 0;
}

static int kept_offset(const struct fmt_table *t, uint32_t ordinal, uint64_t *offset) {
    struct es_event_place last;
    uint32_t next;
    int rc = find_kept(t, ordinal, &last, &next);
    if (rc < 0)
        return rc;
    const bool is_listed = last.ordinal == ordinal || last.offset8 == FMT_EVENT_UNREADABLE;
    *offset = is_listed ? (uint64_t)last.offset8 * 8 : ES_OFFSET_REMOVED;
    return 0;
}

/* Follows removed events as far as one block of EVENTS lists them. */
static uint32_t listed_gap_end(const struct fmt_table *t, uint32_t ordinal, bool reverse) {
    const uint64_t per_block = FMT_BLOCK_PAYLOAD / 4, first = ordinal - ordinal % per_block;
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_EVENTS);
    const unsigned char *at;
    if (!s || ordinal >= s->entry_count)
        return ordinal;
    const uint64_t last = MIN(first + per_block, s->entry_count) - 1;
    if (entry(t, FMT_SECTION_EVENTS, 4, last, &at) != 0) /* then the block has the earlier ones too */
        return ordinal;
    const int step = reverse ? -1 : 1;
    at -= (last - ordinal) * 4;
    for (; fmt_get32(at) == FMT_EVENT_REMOVED && ordinal != (reverse ? first : last); at += step * 4) {
        if (fmt_get32(at + step * 4) != FMT_EVENT_REMOVED)
            break;
        ordinal += (uint32_t)step;
    }
    return ordinal;
}

uint32_t es_index_gap_end(const struct fmt_table *t, uint32_t ordinal, bool reverse) {
    struct es_event_place last;
    uint32_t next;
    if (!fmt_table_find(t, FMT_SECTION_KEPT))
        return listed_gap_end(t, ordinal, reverse);
    if (find_kept(t, ordinal, &last, &next) < 0 || last.ordinal == ordinal)
        return ordinal;
    return reverse ? last.ordinal + 1 : next - 1;
}

int es_index_offset(const struct fmt_table *t, uint32_t ordinal, uint64_t *offset) {
    if (fmt_table_find(t, FMT_SECTION_KEPT))
        return kept_offset(t, ordinal, offset);
    const unsigned char *at;
    int rc = entry(t, FMT_SECTION_EVENTS, 4, ordinal, &at);
    if (rc == 0)
        *offset = (uint64_t)fmt_get32(at) * 8;
    return rc;
}

int es_index_frame(const struct fmt_table *t, uint32_t nth, struct es_frame_place *out) {
    const unsigned char *at;
    int rc = entry(t, FMT_SECTION_FRAMES, 8, nth, &at);
    if (rc == 0)
        *out = (struct es_frame_place){nth, fmt_get32(at + 4), (uint64_t)fmt_get32(at) * 8};
    return rc;
}

int es_index_frame_of(const struct fmt_table *t, uint32_t ordinal, struct es_frame_place *out) {
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_FRAMES);
    if (!s || s->entry_count > UINT32_MAX)
        return ESDB_ECORRUPT;
    uint32_t low = 0, high = (uint32_t)s->entry_count; /* frames before low begin at or before the event */
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        struct es_frame_place f = {0};
        int rc = es_index_frame(t, middle, &f);
        if (rc < 0)
            return rc == ESDB_ENOTFOUND ? ESDB_ECORRUPT : rc;
        if (f.first_event <= ordinal)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? ESDB_ENOTFOUND : es_index_frame(t, low - 1, out);
}

static int key_at(const struct fmt_table *t, uint64_t i, uint32_t *hash, uint32_t *ordinal) {
    const unsigned char *at;
    if (entry(t, FMT_SECTION_KEYS, 8, i, &at) < 0)
        return ESDB_ECORRUPT;
    *hash = fmt_get32(at);
    *ordinal = fmt_get32(at + 4);
    return 0;
}

/* Finds the number of the first key with at least this hash, by interpolation. Hashes are distributed evenly, but many
 * events have the same type; where that misleads too often, a binary search does the rest. */
static int first_key(const struct fmt_table *t, uint64_t count, uint32_t wanted, uint64_t *out) {
    enum { GUESSES = 12 };
    uint64_t low = 0, high = count; /* keys before low are smaller, those from high on are not */
    uint32_t low_hash = 0, high_hash = UINT32_MAX;
    for (int looks = 0; low < high; looks++) {
        uint64_t guess = low + (high - low) / 2;
        if (looks < GUESSES && wanted < high_hash && high - low <= UINT32_MAX)
            guess = low + (wanted - low_hash) * (high - low) / (high_hash - low_hash);
        uint32_t hash, ordinal;
        if (key_at(t, guess, &hash, &ordinal) < 0)
            return ESDB_ECORRUPT;
        if (hash < wanted) {
            low = guess + 1;
            low_hash = hash;
        } else {
            high = guess;
            high_hash = hash;
        }
    }
    *out = low;
    return 0;
}

int es_index_keys(const struct fmt_table *t, uint64_t hash, uint64_t events, uint64_t most,
                  struct es_buffer *ordinals) {
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_KEYS);
    const uint64_t per_block = FMT_BLOCK_PAYLOAD / 8;
    const uint32_t wanted = (uint32_t)(hash >> 32);
    uint64_t i;
    if (!s || s->entry_size != 8 || first_key(t, s->entry_count, wanted, &i) < 0)
        return ESDB_ECORRUPT;
    while (i < s->entry_count) {
        const uint64_t last = MIN((i / per_block + 1) * per_block, s->entry_count) - 1;
        const unsigned char *at;
        if (entry(t, FMT_SECTION_KEYS, 8, last, &at) != 0) /* then the block has the earlier ones too */
            return ESDB_ECORRUPT;
        for (at -= (last - i) * 8; i <= last; i++, at += 8) {
            const uint32_t ordinal = fmt_get32(at + 4);
            if (fmt_get32(at) != wanted)
                return 0;
            if (most-- == 0)
                return ESDB_END;
            if (ordinal < events && es_buffer_add(ordinals, &ordinal, sizeof ordinal) < 0)
                return -ENOMEM;
        }
    }
    return 0;
}

int es_index_damage(const struct fmt_table *t, uint32_t i, struct es_index_damage *out) {
    const unsigned char *at;
    if (!fmt_table_find(t, FMT_SECTION_DAMAGE))
        return ESDB_END;
    int rc = entry(t, FMT_SECTION_DAMAGE, 16, i, &at);
    if (rc == 0)
        *out = (struct es_index_damage){fmt_get64(at), fmt_get32(at + 8), fmt_get32(at + 12)};
    return rc == ESDB_ENOTFOUND ? ESDB_END : rc;
}
