#include "libcore/files/first_segment.h"

#include "libcore/files/segment.h"

size_t es_first_segment(esdb *db, const uint64_t *names, size_t count, uint64_t position) {
    size_t low = 0, high = count; /* the result is in [low, high) */
    while (position > 0 && high - low > 1) {
        size_t middle = low + (high - low) / 2, at = middle;
        struct es_segment *s = NULL;
        while (at < high && es_segment_open(db, names[at], &s, NULL) < 0)
            at++;
        if (at < high && s->header.first_position <= position)
            low = at;
        else
            high = middle;
    }
    return low;
}
