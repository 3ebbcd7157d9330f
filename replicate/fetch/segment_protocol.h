/* segment_protocol.h: messages with which a node that is far behind fetches segments from a peer: first the manifest, a
 * list of segments, then their contents in chunks. No I/O. WIRE.md section 5; segment_protocol.c defines the encoding. */
#ifndef RD_FETCH_SEGMENT_PROTOCOL_H
#define RD_FETCH_SEGMENT_PROTOCOL_H

#include "libcore/replica/segment_check.h"
#include "replicate/net/wire.h"

#define RD_CHUNK_BYTES (256u << 10) /* at most, which bounds the delay of other messages on the same connection */
#define RD_CHUNK_HEAD 40u
#define RD_ASK_SIZE 40u
#define RD_MANIFEST_HEAD 32u
#define RD_OUTLINE_SIZE 48u
#define RD_MANIFEST_SEGMENTS_MAX 349000u /* fits into REP_INSTALL_SIZE_MAX; 45 TB of segments */
#define RD_SEGMENT_SIZE_MAX (UINT64_C(1) << 34)

/* number: chosen by the requesting node and returned in the answer. */
struct rd_ask_manifest {
    uint64_t number;
    uint64_t first, upto; /* frames; upto >= first */
    uint64_t checksum;    /* of frame upto */
};
struct rd_manifest {
    uint64_t number, upto;
    uint32_t count;          /* 0: the peer does not have these frames */
    const unsigned char *at; /* outlines; borrowed */
};
struct rd_ask_chunk {
    uint64_t number, segment, offset;
    uint32_t len; /* 1 .. RD_CHUNK_BYTES */
};
struct rd_chunk {
    uint64_t number, segment, offset;
    const unsigned char *at; /* len bytes, borrowed; 0: the peer does not have them, or no longer */
    uint32_t len;
};

size_t rd_segment_message_size_max(unsigned type); /* 0: another type */

void rd_ask_manifest_encode(const struct rd_ask_manifest *m, unsigned char out[RD_ASK_SIZE]);
void rd_ask_chunk_encode(const struct rd_ask_chunk *m, unsigned char out[RD_ASK_SIZE]);
/* Encode the heads, to be followed by m->count outlines or m->len bytes. */
void rd_manifest_head(const struct rd_manifest *m, unsigned char out[RD_MANIFEST_HEAD]);
void rd_outline_encode(const struct es_outline *o, unsigned char out[RD_OUTLINE_SIZE]);
void rd_chunk_head(const struct rd_chunk *m, unsigned char out[RD_CHUNK_HEAD]);

/* Decodes a complete message of that type. Returns NULL, or a description of the fault; *out refers to the input. The
 * outlines of a manifest are ascending, have possible sizes, and continue each other's frames and positions. */
const char *rd_ask_manifest_decode(const unsigned char *at, size_t len, struct rd_ask_manifest *out);
const char *rd_manifest_decode(const unsigned char *at, size_t len, struct rd_manifest *out);
const char *rd_ask_chunk_decode(const unsigned char *at, size_t len, struct rd_ask_chunk *out);
const char *rd_chunk_decode(const unsigned char *at, size_t len, struct rd_chunk *out);
void rd_outline_decode(const struct rd_manifest *m, uint32_t i, struct es_outline *out);

#endif
