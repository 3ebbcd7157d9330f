/* segment_reader.h: reads a plain segment forwards into memory that is reused. A mapping would avoid the copy, but the
 * first access to its pages takes several times as long, especially in a virtual machine; and if the disk fails or the
 * file is truncated, reading returns an error instead of raising a signal. */
#ifndef ES_FILES_SEGMENT_READER_H
#define ES_FILES_SEGMENT_READER_H

#include <stddef.h>

#include "libcore/base/error.h"

struct es_reader {
    int fd;           /* borrowed */
    uint64_t segment; /* its name */
    size_t size;      /* readable part of the file */
    int rc;           /* -errno of a failed read: from then on all bytes are zeros */
    size_t failed_at;
    /* In memory: `len` bytes of the file from offset `from` on. */
    unsigned char *memory; /* owned; NULL: none yet */
    size_t room;           /* address space, enough for the largest frame that `size` bytes can contain */
    size_t writable;       /* usable part of it, which is extended for larger frames */
    size_t from, len;
    size_t step; /* bytes to read at once */
};

/* Selects the segment to read, of which `size` bytes are readable. r is {0} or was used before. Returns 0 or -errno. */
int es_reader_set(struct es_reader *r, uint64_t segment, int fd, size_t size);

/* Sets a new size for a segment that has grown. May discard the bytes in memory. Returns 0 or -errno. */
int es_reader_grow(struct es_reader *r, size_t size);
void es_reader_close(struct es_reader *r); /* {0} is allowed */

/* For fmt_walk.need, whose context is the struct es_reader. At most FMT_STORED_FRAME_MAX bytes at a time; bytes beyond
 * the file are zeros. */
const unsigned char *es_reader_need(void *context, size_t from, size_t to);

/* Returns `rc`, the result of processing the bytes, unless some could not be read and were treated as zeros: then
 * returns that read error, and replaces `err`. */
int es_reader_result(const struct es_reader *r, int rc, struct esdb_error *err);

#endif
