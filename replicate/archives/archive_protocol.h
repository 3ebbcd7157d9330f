/* archive_protocol.h: the messages with which nodes copy archives. WIRE.md section 5. No I/O. */
#ifndef RD_ARCHIVE_PROTOCOL_H
#define RD_ARCHIVE_PROTOCOL_H

#include "format/archive_key.h"
#include "libcore/base/buffer.h"
#include "replicate/net/wire.h"

#define RD_ARCHIVE_CHUNK_BYTES (256u << 10)
#define RD_ARCHIVE_TROUBLE_SIZE 256u

enum {
    RD_ARCHIVES_LISTED = 1,    /* the sender has listed its archives; without this, the digest means nothing */
    RD_ARCHIVES_FAILING = 2,   /* it cannot list them */
    RD_ARCHIVES_OFFERED = 4,   /* a scavenge waits for copies of archives whose events are still in the log */
    RD_ARCHIVES_ONLY_COPY = 8, /* no node that stays has all of them */
};

/*   8 u64 digest   16 u64 request   24 u64 answered   32 u32 flags   36 trouble, without a NUL */
struct rd_archive_status {
    uint64_t digest;   /* of the sender's key list; 0: it is empty */
    uint64_t request;  /* changes when the sender wants the others to list their archives anew */
    uint64_t answered; /* the receiver's latest request that the list reflects */
    uint32_t flags;
    char trouble[RD_ARCHIVE_TROUBLE_SIZE]; /* why it could not copy an archive; no control characters */
};

/*   8 u64 number   16 u64 offset   24 the key, without a NUL; none: the key list */
struct rd_ask_archive {
    uint64_t number, offset;
    char key[FMT_ARCHIVE_KEY_ROOM];
};

/*   8 u64 the request's number   16 u64 size   24 u64 stamp   32 bytes from the requested offset on */
struct rd_archive_chunk {
    uint64_t number;
    uint64_t size;          /* of the whole; 0: the sender has no such archive, or its list is empty */
    uint64_t stamp;         /* changes when the whole is replaced; of the list: its digest */
    struct esdb_text bytes; /* borrowed */
};

size_t rd_archive_message_size_max(unsigned type); /* 0: another type */

/* Each replaces the contents of `out` with a whole message; see es_buffer_check. */
void rd_archive_status_encode(const struct rd_archive_status *m, struct es_buffer *out);
void rd_ask_archive_encode(const struct rd_ask_archive *m, struct es_buffer *out);
void rd_archive_chunk_encode(const struct rd_archive_chunk *m, struct es_buffer *out);

/* Each returns NULL, or what the peer did wrong. */
const char *rd_archive_status_decode(const unsigned char *bytes, size_t len, struct rd_archive_status *out);
const char *rd_ask_archive_decode(const unsigned char *bytes, size_t len, struct rd_ask_archive *out);
const char *rd_archive_chunk_decode(const unsigned char *bytes, size_t len, struct rd_archive_chunk *out);

#endif
