/* compress.h: writes compressed segments (format/compressed_blocks.h). Takes the content in order, and writes blocks,
 * table and header. */
#ifndef ES_FILES_COMPRESS_H
#define ES_FILES_COMPRESS_H

#include "format/compressed_blocks.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct ZSTD_CCtx_s;

/* ---- codec.c ---- */

/* ESDB_EUSAGE: no such codec or level. The other functions require a valid codec. */
int es_codec_check(const struct esdb_codec *c, struct esdb_error *err);

/* Returns the level that segments are compressed with: never 0. */
unsigned es_codec_level(struct esdb_codec c);

/* Of a compressed segment: its codec, and whether that is the wanted one (NULL: any; level 0: any level). */
struct esdb_codec es_codec_of(const struct fmt_segment *s);
bool es_codec_fits(const struct fmt_segment *s, const struct esdb_codec *wanted);

/* ---- blocks ---- */

/* Initialise as {.codec = ...}. */
struct es_block_encoder {
    struct esdb_codec codec;
    struct ZSTD_CCtx_s *zstd; /* created on first use, like lz4 */
    void *lz4;
};

/* Adds the stored form of a block to `out`: compressed, or the bytes themselves if that does not make them shorter.
 * Returns 0 or -ENOMEM. */
int es_block_encode(struct es_block_encoder *e, const unsigned char *bytes, size_t len, struct es_buffer *out);
void es_block_encoder_release(struct es_block_encoder *e);

/* ---- files ---- */

/* Initialise as {.fd = ..., .encoder.codec = ...}; fd: an empty file that is open for writing, owned by the caller. */
struct es_compressor {
    int fd;
    struct es_block_encoder encoder;
    struct es_buffer block;   /* content collected for the next block */
    struct es_buffer table;   /* table entries */
    struct es_buffer pending; /* bytes not written yet */
    struct fmt_segment header;
    uint64_t written; /* size of the file so far, including pending bytes */
};

/* Adds the next bytes of the content; the first call must pass the whole segment header. Returns 0, -errno or
 * -ENOMEM. */
int es_compressor_put(struct es_compressor *p, const unsigned char *bytes, size_t len);

/* Writes the last block, the table and finally the header, which makes the file a valid segment. */
int es_compressor_end(struct es_compressor *p);

void es_compressor_release(struct es_compressor *p);

#endif
