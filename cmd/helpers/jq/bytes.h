/* bytes.h: growable buffers. If there is no memory, the process ends with ES_JQ_EXIT_MEMORY. */
#ifndef CMD_HELPERS_JQ_BYTES_H
#define CMD_HELPERS_JQ_BYTES_H

#include <stddef.h>

struct bytes {
    char *at;
    size_t len, room;
};

void *grow(void *at, size_t size);           /* like realloc() */
char *reserve(struct bytes *b, size_t more); /* returns the end of the contents */
void add_bytes(struct bytes *b, const char *at, size_t len);

#endif
