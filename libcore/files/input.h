/* input.h: reading all of a file or a pipe that the user has named. */
#ifndef ES_FILES_INPUT_H
#define ES_FILES_INPUT_H

#include "libcore/base/buffer.h"

/* Fill an empty buffer, and leave room for a NUL. Return 0 or -errno; -EFBIG as soon as it has more than max bytes. */
int es_read_all(int fd, size_t max, struct es_buffer *out);
int es_read_input(const char *path, size_t max, struct es_buffer *out); /* "-" is standard input */

#endif
