/* bookkeeping.c: see bookkeeping.h. */
#include "format/bookkeeping.h"

#include "format/frame.h"
#include "format/system_streams.h"

bool fmt_bookkeeping_next(const unsigned char *bytes, size_t *at, size_t end, struct fmt_event *out) {
    while (*at + FMT_EVENT_HEADER_SIZE <= end) {
        if (fmt_event_decode(bytes + *at, end - *at, out)) {
            *at += 8;
            continue;
        }
        *at += out->event_len;
        if (fmt_system_stream_has(out->stream_id, FMT_PART_OF_FRAME))
            return true;
    }
    return false;
}

bool fmt_has_bookkeeping(unsigned frame_flags, const unsigned char *bytes, size_t at, size_t end) {
    struct fmt_event e;
    return frame_flags & FMT_FRAME_WHOLE || fmt_bookkeeping_next(bytes, &at, end, &e);
}
