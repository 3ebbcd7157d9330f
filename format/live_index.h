/* live_index.h: the shared index of the active segment. FORMAT.md section 8. It is written only under the append lock:
 * first an entry, then the word that links to it, so that readers, which take no lock, see either the old chain or the
 * new one. All words and entries have check bits, and each match is verified against the log. Host byte order, since it
 * is only valid on one machine until the next boot or mount.
 *
 * file: header page (4096) | entries[capacity] (40 each) | stream buckets[capacity] (8) |
 *       keys[key_capacity] (16 each) | key buckets[key_capacity] (8)
 *
 * Streams: a bucket links to the newest event of one stream, whose stream_next links to the newest event of another
 * stream in the bucket, and so on. prev links to the previous event of the same stream, and jump to one much further
 * back, which finds any earlier event in O(log n) (Myers, "An applicative random-access stack", 1983). Keys
 * (event_keys.h): a bucket links to its newest key, whose next links to the one before it.
 */
#ifndef FMT_LIVE_INDEX_H
#define FMT_LIVE_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FMT_LIVE_MAGIC "ESDBLIV3"
#define FMT_LIVE_HEADER_SIZE 4096u
#define FMT_LIVE_CAPACITY_MIN 256u

struct fmt_live_entry {
    uint32_t offset8;     /*  0 of the event in the segment, in units of 8 */
    uint32_t nth;         /*  4 number of earlier events of the stream in this segment */
    uint32_t prev;        /* 8 ordinal + 1 of the previous event of the stream; 0: none */
    uint32_t jump;        /* 12 ordinal + 1; 0: none */
    uint32_t zero;        /* 16 */
    uint32_t stream_hash; /* 20 */
    uint32_t frame_event; /* 24 ordinal of the first event of its frame, which directly follows the frame's header */
    uint32_t check;       /* 28 of bytes 0..28 and the ordinal */
    _Atomic uint64_t stream_next; /* 32 link word */
};

struct fmt_live_key {
    uint32_t hash;    /* 0 upper half of the key's hash */
    uint32_t ordinal; /*  4 of the event */
    uint32_t next;    /* 8 number + 1 of the previous key in the bucket; 0: none */
    uint32_t check;   /* 12 of bytes 0..12 and the key's own number */
};

struct fmt_live_header {
    char magic[8];             /*   0 */
    unsigned char boot_id[16]; /*   8 */
    uint64_t device;           /*  24 of this file */
    uint64_t inode;            /*  32 */
    uint64_t segment;          /*  40 name of the segment */
    uint64_t generation;       /* 48 of the head page it belongs to */
    uint64_t capacity;         /*  56 events; a power of two */
    uint64_t key_capacity;     /*  64 keys; a power of two */
    uint64_t check;            /*  72 of bytes 0 .. 72 */
    char pad[48];              /*  80 */
    _Atomic uint64_t events;   /* 128 word: number of events in the index */
    _Atomic uint64_t frames;   /* 136 word: index of the newest frame in the index; segment - 1: none */
    _Atomic uint64_t offset8;  /* 144 word: offset of the next frame, in units of 8 */
    _Atomic uint64_t retired;  /* 152 word: 1: replaced by a larger or a sealed index */
    _Atomic uint64_t keys;     /* 160 word: number of keys in the index */
};

/* A link: ordinal + 1 (0: end of the chain) in the lower half, and a check value that depends on the link and its
 * location, which is never zero, in the upper half. An unused bucket holds the end of a chain: zeros are damage. */
uint64_t fmt_link_encode(uint32_t target, uint64_t place);
bool fmt_link_decode(uint64_t word, uint64_t place, uint32_t *target);

uint32_t fmt_live_entry_check(const struct fmt_live_entry *e, uint32_t ordinal);
uint64_t fmt_live_header_check(const struct fmt_live_header *h);
uint32_t fmt_live_key_check(const struct fmt_live_key *k, uint32_t number);
size_t fmt_live_size(uint64_t capacity, uint64_t key_capacity);

#endif
