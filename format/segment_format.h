/* segment_format.h: a log file: a header, then frames, then zeros or the end of the file. FORMAT.md section 3.
 *
 *   0  8    magic               "ESDBLOG\n"
 *   8  u32  header_len          128; larger in a later format, a multiple of 8
 *  12  u32  version             of the format: FMT_VERSION
 *  16  u64  features_optional   readers may ignore unknown ones
 *  24  u64  features_required   readers must reject unknown ones
 *  32  u64  first_index         of the first frame; also the file's name
 *  40  u64  first_position      of the first event
 *  48  u64  prev_checksum       checksum of the frame before the first; 0 at the start of the log
 *  56  u64  last_epoch_us       time of the newest event before this segment; 0: none
 *  64  16   store_id
 *  80  u64  created_us          clock at creation; with FMT_FEATURE_MERGED, next_index: the name of the next segment
 *  88  u64  last_term           of the frame before the first; 0 at the start of the log
 *  96  u64  rewritten_us        clock when it was compacted; 0: never
 * 104  u32  content_size        compressed segments (compressed_blocks.h): uncompressed size; otherwise 0
 * 108  u32  table_offset        likewise: offset of the table of blocks
 * 112  u32  block_size          likewise
 * 116  u32  level               likewise: the level of compression; 0: the default. Informative
 * 120  u64  checksum            XXH3-64 of bytes 0 .. 120
 */
#ifndef FMT_SEGMENT_FORMAT_H
#define FMT_SEGMENT_FORMAT_H

#include "format/frame.h"

#define FMT_SEGMENT_HEADER_SIZE 128u
#define FMT_SEGMENT_MAGIC "ESDBLOG\n"
#define FMT_FEATURE_COMPRESSED 1ull
#define FMT_FEATURE_LZ4 2ull     /* with FMT_FEATURE_COMPRESSED: the blocks are lz4, not zstd */
#define FMT_FEATURE_MERGED 16ull /* it supersedes the files with names between first_index and next_index */
#define FMT_FEATURES_REQUIRED_KNOWN (FMT_FEATURE_COMPRESSED | FMT_FEATURE_LZ4 | FMT_FEATURE_MERGED)
#define FMT_MERGED_POSITIONS_MAX (UINT64_C(1) << 31) /* indexes count positions in 32 bits */
#define FMT_UNMERGED_POSITIONS_MAX (FMT_SEGMENT_APPENDED_MAX / FMT_EVENT_HEADER_SIZE)

struct fmt_segment {
    uint32_t header_len;
    uint32_t version;
    uint64_t features_optional;
    uint64_t features_required;
    uint64_t first_index;
    uint64_t first_position;
    uint64_t prev_checksum;
    uint64_t last_epoch_us;
    unsigned char store_id[16];
    uint64_t created_us; /* 0 in a merged segment */
    uint64_t next_index; /* 0 in all others */
    uint64_t last_term;
    uint64_t rewritten_us;
    uint64_t content_size, table_offset; /* with FMT_FEATURE_COMPRESSED, otherwise 0, like the next two */
    uint32_t block_size, level;
};

static inline bool fmt_is_merged(const struct fmt_segment *s) {
    return s->features_required & FMT_FEATURE_MERGED;
}

/* Makes s the header of a merged segment that ends before that frame. */
void fmt_segment_set_merged(struct fmt_segment *s, uint64_t next_index);

void fmt_segment_encode(const struct fmt_segment *s, unsigned char out[FMT_SEGMENT_HEADER_SIZE]);

/* Decodes and verifies a segment header. Returns NULL and sets *out, or returns a description of the fault. *newer is
 * set if the only fault is a newer version or an unknown required feature. */
const char *fmt_segment_decode(const unsigned char *at, size_t room, struct fmt_segment *out, bool *newer);

/* Returns whether the magic or the checksum of a header is wrong. */
bool fmt_segment_header_damaged(const unsigned char at[FMT_SEGMENT_HEADER_SIZE]);

/* Iterates over the frames of a segment in memory. It accepts a frame only if it continues the chain: index, position
 * and prev_checksum must match the previous frame. */
struct fmt_walk {
    const unsigned char *base; /* the segment's bytes, borrowed; base + n is offset n */
    size_t size;               /* number of readable bytes */
    size_t offset;             /* of the next frame */
    uint64_t index;            /* expected values */
    uint64_t position;
    uint64_t prev_checksum;
    uint64_t last_epoch_us;
    uint64_t term;
    /* Makes the bytes from .. to readable and returns the base for them. Unreadable bytes become zeros. Other parts may
     * become invalid. NULL: all bytes are in memory. */
    const unsigned char *(*need)(void *context, size_t from, size_t to);
    void *context;
    bool rolled;       /* the last frame has FMT_FRAME_ROLLS: the segment ends */
    const char *fault; /* after FMT_BAD: a description of the fault */
    bool newer;        /* after FMT_BAD: not corruption, but something this version does not support */
    size_t fault_offset;
};

enum fmt_walk_result { FMT_OK = 0, FMT_END = 1, FMT_BAD = -1 };

/* Starts before the first frame of the segment with the decoded header s. */
void fmt_walk_init(struct fmt_walk *w, const struct fmt_segment *s, const unsigned char *base, size_t size);

/* Announces that the bytes from .. from + len are about to be read, limited to the size of the segment. */
static inline void fmt_walk_need(struct fmt_walk *w, size_t from, size_t len) {
    if (w->need && from < w->size)
        w->base = w->need(w->context, from, len < w->size - from ? from + len : w->size);
}

/* Returns whether the rest of the segment, from the current offset on, is all zeros. */
bool fmt_walk_rest_is_zero(struct fmt_walk *w);

/* Returns the offset after the last non-zero byte, but at least the current offset. */
size_t fmt_walk_rest_end(struct fmt_walk *w);

/* Returns why f cannot be the next frame; NULL: it continues the chain. */
const char *fmt_walk_misfit(const struct fmt_walk *w, const struct fmt_frame *f);

/* Decodes the header of the next frame and checks that it continues the chain and lies inside the segment, without
 * advancing. FMT_END: only zeros or no bytes follow, or the last frame had FMT_FRAME_ROLLS. FMT_BAD: see fault. */
int fmt_walk_peek(struct fmt_walk *w, struct fmt_frame *out);

/* Verifies the payload of the frame returned by fmt_walk_peek(). Returns FMT_OK or FMT_BAD. */
int fmt_walk_check(struct fmt_walk *w, const struct fmt_frame *f);

/* Advances past the frame returned by fmt_walk_peek(). */
void fmt_walk_pass(struct fmt_walk *w, const struct fmt_frame *f);

/* Finds the next intact frame after a damaged one, at any multiple of 8 from `from` on, with an index of at least
 * min_index. Returns its offset and sets *out, or returns 0 if there is none. */
size_t fmt_walk_resync(struct fmt_walk *w, size_t from, uint64_t min_index, struct fmt_frame *out);

/* Continues with the frame f at that offset, whatever the frames before it were. */
void fmt_walk_resume(struct fmt_walk *w, size_t offset, const struct fmt_frame *f);

#endif
