#include "libcore/base/buffer.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>

#include "libcore/os/memory_budget.h"

#define LARGE (4u << 20) /* from here on, unused room costs more than growing often */

int es_buffer_grow(struct es_buffer *b, size_t more) {
    size_t room = b->room ? b->room : 256; /* many never hold more: a page that is not touched costs nothing */
    while (room - b->len < more) {
        if (room > SIZE_MAX / 2)
            return -ENOMEM;
        room += room < LARGE ? room : room / 4;
    }
    unsigned char *at = es_realloc(b->at, room);
    if (!at)
        return -ENOMEM;
    b->at = at;
    b->room = room;
    return 0;
}

void es_buffer_release(struct es_buffer *b) {
    free(b->at);
    *b = (struct es_buffer){0};
}
