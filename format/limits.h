/* limits.h: all limits of esdb, with reasons. Sizes in bytes. */
#ifndef FMT_LIMITS_H
#define FMT_LIMITS_H

#include "format/text/json.h" /* FMT_JSON_DEPTH_MAX */

#define FMT_VERSION 1u                   /* version of the whole store format; FORMAT.md section 1 */
#define FMT_STREAM_ID_MAX 240u           /* names given by users; a system prefix still fits into 255 bytes */
#define FMT_STREAM_NAME_MAX 255u         /* including a prefix such as "$snapshot:" */
#define FMT_EVENT_TYPE_MAX 255u          /* fits into a file name and a length byte */
#define FMT_EVENT_ID_MAX 64u             /* a SHA-256 in hex, a UUID, a ULID */
#define FMT_CONTENT_TYPE_MAX 127u        /* RFC 6838 recommends at most 127 characters each for type and subtype */
#define FMT_EVENT_SIZE_MAX (16u << 20)   /* one encoded event, which readers must be able to hold in memory */
#define FMT_FRAME_SIZE_MAX (64u << 20)   /* one append, which writer, verifier and network buffers hold in memory */
#define FMT_FRAME_EVENTS_MAX (1u << 20)  /* events per frame; bounds the work done under the append lock */
#define FMT_SEGMENT_SIZE_MIN (64u << 10) /* smaller segments waste more on files than they save */
#define FMT_SEGMENT_SIZE_MAX (1u << 30)  /* offsets are stored in 32 bits in units of 8, which leaves ample room */
#define FMT_SEGMENT_SIZE_DEFAULT (128u << 20)
#define FMT_SEGMENT_APPENDED_MAX (FMT_SEGMENT_SIZE_MAX + FMT_FRAME_SIZE_MAX) /* its last frame may exceed the size */
#define FMT_SNAPSHOT_STATE_MAX (64u << 20) /* an uncompressed state, which readers must be able to hold in memory */
#define FMT_EVENT_KEY_BYTES_MAX 256u       /* only this much of the beginning of an indexed key is hashed */
#define FMT_SETTINGS_SIZE_MAX (64u << 10)  /* store.yaml and configuration files */

/* Compaction must succeed on whatever was appended, although it can make a frame larger. A thinned frame has a head of 72
 * bytes, and with proofs an emptied event gains a digest. The smallest frame thus grows from 184 to 288 bytes. */
#define FMT_THINNED_SIZE_MAX(events) (FMT_FRAME_SIZE_MAX + 72u + 32u * (size_t)(events))
#define FMT_STORED_FRAME_MAX FMT_THINNED_SIZE_MAX(FMT_FRAME_EVENTS_MAX) /* readers must have room for this */
#define FMT_SEGMENT_FILE_MAX (1792u << 20) /* over 288/184 of what is appended; a larger file is not a segment */

#endif
