/* live_internal.h: shared by live.c, live_file.c and live_find.c. */
#ifndef ES_INDEX_LIVE_INTERNAL_H
#define ES_INDEX_LIVE_INTERNAL_H

#include <stdatomic.h>
#include <string.h>

#include "libcore/index/live.h"

/* ---- live_file.c ---- */

/* Opens the file if it is the valid live index of that segment, and reads its extent. */
bool es_live_take(esdb *db, uint64_t segment);

/* Returns whether the open index is still valid for that segment, and reads its extent. */
bool es_live_current(esdb *db, uint64_t segment);

/* Creates an empty index for this number of events and keys (powers of two), replacing an existing one. */
int es_live_create(esdb *db, uint64_t segment, uint64_t capacity, uint64_t key_capacity);

/* Read and write bytes of the file. Appending or reading a few events accesses a few scattered places, and the first
 * access to a mapped page costs many times as much as a system call. So system calls are used until they have cost as
 * much as the mapping would have. They return false if the bytes could not be read; -errno. */
bool es_live_call(struct es_live *l, uint64_t at, void *out, size_t len);
int es_live_put(struct es_live *l, uint64_t at, const void *bytes, size_t len);

static inline bool es_live_get(struct es_live *l, uint64_t at, void *out, size_t len) {
    if (!l->map)
        return es_live_call(l, at, out, len);
    memcpy(out, l->map + at, len);
    return true;
}

/* Publishes the new extent after frames were added. */
int es_live_pass(struct es_live *l, const struct es_live_extent *now);

/* ---- places of link words, numbered as in format/live_index.h ---- */

#define ES_LIVE_KEY_PLACE (1ull << 40) /* first place of the key buckets */

static inline uint64_t es_live_entry_at(uint64_t ordinal) {
    return FMT_LIVE_HEADER_SIZE + ordinal * sizeof(struct fmt_live_entry);
}

static inline uint64_t es_live_key_at(const struct es_live *l, uint64_t number) {
    return es_live_entry_at(l->capacity) + l->capacity * sizeof(uint64_t) + number * sizeof(struct fmt_live_key);
}

static inline uint64_t es_live_word_at(const struct es_live *l, uint64_t place) {
    if (place >= ES_LIVE_KEY_PLACE)
        return es_live_key_at(l, l->key_capacity) + (place - ES_LIVE_KEY_PLACE) * sizeof(uint64_t);
    if (place >= l->capacity)
        return es_live_entry_at(place - l->capacity) + offsetof(struct fmt_live_entry, stream_next);
    return es_live_entry_at(l->capacity) + place * sizeof(uint64_t);
}

/* Reads the target of a link word. Returns false if the word is damaged. */
bool es_live_link(struct es_live *l, uint64_t place, uint32_t *target);
int es_live_set_link(struct es_live *l, uint64_t place, uint32_t target);

/* Announces that a link word will be read and then set, which saves page faults. Changes nothing. Optional. */
void es_live_will_set_link(struct es_live *l, uint64_t place);

/* ---- live_find.c ---- */

static inline struct es_live_found *es_live_found(struct es_live *l, uint64_t hash) {
    return &l->found[hash % ES_LIVE_FOUND];
}

/* Finds the newest entry of the stream. ESDB_END: there is none (the word is the end of the chain). ESDB_ECORRUPT:
 * damage. */
int es_live_find_stream(esdb *db, struct es_segment *seg, struct esdb_text stream, uint64_t hash,
                        struct es_live_place *out);

#endif
