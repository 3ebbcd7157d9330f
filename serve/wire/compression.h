/* compression.h: recognizes and decompresses the input of an append, for esdb-append and for the server. It is not a part of
 * libcore/import/, because every program that uses libesdb would then have to link zlib. */
#ifndef SV_WIRE_COMPRESSION_H
#define SV_WIRE_COMPRESSION_H

#include <stdbool.h>
#include <stddef.h>

#include "libcore/esdb/text.h"

enum sv_compression { SV_UNDECIDED, SV_PLAIN, SV_GZIP, SV_ZSTD, SV_XZ, SV_BZIP2 };

/* Judges an input by its first bytes. SV_UNDECIDED: that takes more of them; if there are no more, it is plain. */
enum sv_compression sv_detect_compression(struct esdb_text start);

/* Returns why such input is refused, or NULL. */
const char *sv_unsupported_compression(enum sv_compression kind);

/* Concatenated members or frames are one text, as for gzip(1) and zstd(1). */
struct sv_decompressor;

/* For SV_GZIP or SV_ZSTD. NULL: out of memory. */
struct sv_decompressor *sv_open_decompressor(enum sv_compression kind);
void sv_close_decompressor(struct sv_decompressor *d); /* may be NULL */

/* Consumes some of *input, and writes *made bytes, possibly none. Call it only with input, or if output is pending. Returns NULL,
 * or a message that says why it cannot, which is valid as long as d. */
const char *sv_decompress(struct sv_decompressor *d, struct esdb_text *input, char *out, size_t room, size_t *made);

/* Returns whether there may be more output without further input. */
bool sv_is_output_pending(const struct sv_decompressor *d);

/* At the end of the input: returns NULL, or the message that it is truncated. */
const char *sv_check_truncation(const struct sv_decompressor *d);

/* Returns about how much memory it holds, which for zstd is chosen by the input. */
size_t sv_decompressor_size(const struct sv_decompressor *d);

#endif
