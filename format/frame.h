/* frame.h: a frame, the unit of atomic appends: a header and its events. FORMAT.md section 4.
 *
 *   0  u32  magic               "ESF1"
 *   4  u16  header_len          112; larger in a later format, a multiple of 8
 *   6  u8   kind                FMT_FRAME_*; unknown kinds below 128 are skipped, others make the store unreadable
 *   7  u8   flags               FMT_FRAME_ROLLS, FMT_FRAME_WHOLE, FMT_FRAME_UNFORKED
 *   8  u32  frame_len           header and payload; a multiple of 8
 *  12  u32  count               events in the payload
 *  16  u64  index               of this frame: 1, 2, 3, ...
 *  24  u64  term                raft; 1 in a store that was never replicated
 *  32  u64  first_position      position of the first event, or of the next one if the frame has none
 *  40  u64  committed_index     newest frame known to be committed when this one was written
 *  48  u64  incarnation         of the store
 *  56  u64  clock_us            the writer's clock, unadjusted
 *  64  u64  last_epoch_us       time of the newest event up to and including this frame
 *  72  u64  prev_checksum       checksum of frame index-1; 0 before the first
 *  80  u64  payload_checksum    fold of the events' checksums (see fmt_fold); for other kinds, XXH3-64 of the payload
 *  88  u64  checksum            XXH3-64 of bytes 0 .. 88
 *  96  u64  synced_index        newest frame known to be durable on this disk; not part of the chain
 * 104  u64  synced_checksum     XXH3-64 of synced_index, seeded with checksum
 */
#ifndef FMT_FRAME_H
#define FMT_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "format/limits.h"
#include "libcore/esdb/text.h"

#define FMT_FRAME_HEADER_SIZE 112u
#define FMT_FRAME_MAGIC 0x31465345u

enum fmt_frame_kind {
    FMT_FRAME_EVENTS = 1,
    FMT_FRAME_BARRIER = 2,       /* no payload: a raft barrier, or a frame that only carries FMT_FRAME_ROLLS */
    FMT_FRAME_CONFIGURATION = 3, /* raft membership; the payload is defined by replication */
    FMT_FRAME_HOLE = 4,          /* replaces frames removed by retention; see struct fmt_hole */
    FMT_FRAME_THINNED = 129,     /* a hole that retains some of the events: struct fmt_frame_events */
};
/* The same two with the entries of removed events (entry.h). Only the bytes have these numbers: see has_entries. */
enum { FMT_FRAME_HOLE_WITH_ENTRIES = 130, FMT_FRAME_THINNED_WITH_ENTRIES = 131 };
#define FMT_KEPT_ENTRY_SIZE 56u
#define FMT_HOLE_ENTRIES_MAX (1u << 20) /* bytes of entries at which a writer begins another hole */
#define FMT_FRAME_KIND_REFUSE 128u      /* unknown kinds from here on make the store unreadable */
#define FMT_FRAME_ROLLS 0x01u           /* the segment ends after this frame */
#define FMT_FRAME_WHOLE 0x02u    /* it has an event of a stream with FMT_PART_OF_FRAME; older writers did not set it */
#define FMT_FRAME_UNFORKED 0x04u /* a hole whose frames all had the incarnation in its header */

struct fmt_frame {
    uint8_t kind;
    uint8_t flags;
    uint16_t header_len;
    uint32_t frame_len;
    uint32_t count;
    uint64_t index;
    uint64_t term;
    uint64_t first_position;
    uint64_t committed_index;
    uint64_t incarnation;
    uint64_t clock_us;
    uint64_t last_epoch_us;
    uint64_t prev_checksum;
    uint64_t payload_checksum;
    uint64_t checksum;
    uint64_t synced_index; /* 0 if its own checksum is wrong, and it proves nothing */
    bool synced_intact;
    bool has_entries; /* of a hole or a thinned frame */
};

/* Payload of a hole frame, 48 bytes. index, term and first_position in its header are those of the first removed frame.
 * The frame after the hole has index last_index + 1 and position end_position, and its prev_checksum is
 * carried_checksum. */
struct fmt_hole {
    uint64_t last_index;       /*  0 */
    uint64_t last_term;        /*  8 */
    uint64_t end_position;     /* 16 position after the last removed event */
    uint64_t carried_checksum; /* 24 checksum of the last removed frame */
    uint64_t decision_index;   /* 32 frame of the event that caused the removal */
    uint64_t last_epoch_us;    /* 40 */
};
#define FMT_HOLE_SIZE 48u

struct fmt_mark;

/* Returns the header of a barrier that follows the frame of m. For another kind, set kind, count, length and
 * payload_checksum. */
struct fmt_frame fmt_frame_after(const struct fmt_mark *m, uint64_t term, uint64_t incarnation,
                                 uint64_t committed_index, uint64_t clock_us);

/* Returns the number that is stored as its kind. */
uint8_t fmt_frame_stored_kind(const struct fmt_frame *f);

/* Encodes f into out (FMT_FRAME_HEADER_SIZE bytes) and sets f->checksum and f->header_len. */
void fmt_frame_encode(struct fmt_frame *f, unsigned char *out);

/* Decodes a header of which `room` bytes may be read; the payload need not be in the buffer. Returns NULL and sets
 * *out, or returns a static description of the fault. All-zero bytes mean that there is no frame: check
 * fmt_frame_absent() first. */
const char *fmt_frame_decode(const unsigned char *at, size_t room, struct fmt_frame *out);

/* Returned by fmt_frame_decode() for an intact header of an unknown kind that must be understood. This is not
 * corruption. */
extern const char fmt_newer_frame[];

/* Returns whether the bytes at a header's place are all zero, or too few for a header: the clean end of a segment. */
bool fmt_frame_absent(const unsigned char *at, size_t room);

/* Verifies the payload (frame_len - header_len bytes after the header) event by event, as described in FORMAT.md
 * section 4. Returns NULL, or a description of the fault; *bad_offset is then the offset of the faulty event in the
 * frame. */
const char *fmt_frame_check(const struct fmt_frame *f, const unsigned char *frame, size_t *bad_offset);

/* The same check, which returns whether the frame is intact, and calls `visit` with each event on the way: also with
 * those before a fault. An event's position is first_position + ordinal. */
struct fmt_event;
typedef void fmt_event_visitor(void *context, const unsigned char *at, const struct fmt_event *e, uint32_t ordinal);
bool fmt_frame_visit(const struct fmt_frame *f, const unsigned char *frame, fmt_event_visitor *visit, void *context);

/* Returns whether the payload contains events: kinds EVENTS and THINNED. */
static inline bool fmt_frame_has_events(const struct fmt_frame *f) {
    return f->kind == FMT_FRAME_EVENTS || f->kind == FMT_FRAME_THINNED;
}

/* Returns whether the payload begins with a struct fmt_hole: kinds HOLE and THINNED. */
static inline bool fmt_frame_is_hole(const struct fmt_frame *f) {
    return f->kind == FMT_FRAME_HOLE || f->kind == FMT_FRAME_THINNED;
}

/* Locates the events of a frame. Thinned frames lack some of their events. Their payload consists of a hole, the number
 * of runs (u64), the runs, XXH3-64 of the payload up to here, and the events. A run is a sequence of events without
 * gaps: u32 index of its first event among those retained, u32 ordinal of that event counted from the first position. */
struct fmt_frame_events {
    const unsigned char *runs; /* NULL: no events are missing */
    uint32_t run_count;
    size_t at;             /* of the first event, from the start of the frame */
    uint64_t end_position; /* after the last event, whether removed or not */
    uint64_t chain;        /* initial value for the fold in payload_checksum */
};

/* Locates the events of f, which must have some, and verifies everything except the events themselves. Returns NULL and
 * sets *out, or returns a description of the fault. */
const char *fmt_frame_find_events(const struct fmt_frame *f, const unsigned char *frame, struct fmt_frame_events *out);

/* Returns the ordinal of event i of the frame: its position is first_position + ordinal. */
uint32_t fmt_frame_ordinal(const struct fmt_frame_events *e, uint32_t i);

/* Returns the size of a thinned frame's payload before its events. */
size_t fmt_thinned_head_size(uint32_t runs);

/* Writes that part. Each run is set by fmt_thinned_run(), before or after. fmt_thinned_head_seal() comes last and returns
 * the checksum. */
void fmt_thinned_run(unsigned char *payload, uint32_t i, uint32_t first, uint32_t ordinal);
uint64_t fmt_thinned_head_seal(const struct fmt_hole *h, uint32_t runs, struct esdb_text entries,
                               unsigned char *payload);

/* Returns the entries of a frame that was verified: struct fmt_kept_entry, by position. In a thinned frame they follow the
 * runs, and add to fmt_thinned_head_size(). */
struct esdb_text fmt_frame_entries(const struct fmt_frame *f, const unsigned char *frame);

/* Decodes the payload of a hole frame that was verified by fmt_frame_check(). */
void fmt_hole_decode(const unsigned char *payload, struct fmt_hole *out);
void fmt_hole_encode(const struct fmt_hole *h, unsigned char out[FMT_HOLE_SIZE]);

/* Returns what the frame after f continues and chains to, whether f is a hole or not. `frame`: its bytes. */
struct fmt_hole fmt_hole_of(const struct fmt_frame *f, const unsigned char *frame);

/* Makes a hole of `len` bytes, whose entries are in place already. `first`: the first frame that it replaces, with the flags
 * for the hole. */
void fmt_hole_frame_encode(const struct fmt_frame *first, const struct fmt_hole *h, unsigned char *frame, size_t len);

#endif
