#include "format/seam_list.h"

#include "format/bytes.h"
#include "format/checksum.h"

enum { AT_SERIES = 0, AT_FIRST = 8, AT_LATEST = 16, AT_END = 24, AT_MERGED = 32, AT_NEXT_INDEX = 40, AT_CHECKSUM = 48 };

void fmt_seam_list_encode(const struct fmt_seam_list *l, unsigned char out[FMT_SEAM_LIST_SIZE]) {
    fmt_put64(out + AT_SERIES, l->series);
    fmt_put64(out + AT_FIRST, l->first);
    fmt_put64(out + AT_LATEST, l->latest);
    fmt_put64(out + AT_END, l->end);
    fmt_put64(out + AT_MERGED, l->merged);
    fmt_put64(out + AT_NEXT_INDEX, l->next_index);
    fmt_put64(out + AT_CHECKSUM, fmt_checksum(out, AT_CHECKSUM));
}

bool fmt_seam_list_decode(const unsigned char *at, size_t room, struct fmt_seam_list *out) {
    if (room < FMT_SEAM_LIST_SIZE || fmt_get64(at + AT_CHECKSUM) != fmt_checksum(at, AT_CHECKSUM))
        return false;
    const struct fmt_seam_list l = {
        .series = fmt_get64(at + AT_SERIES),
        .first = fmt_get64(at + AT_FIRST),
        .latest = fmt_get64(at + AT_LATEST),
        .end = fmt_get64(at + AT_END),
        .merged = fmt_get64(at + AT_MERGED),
        .next_index = fmt_get64(at + AT_NEXT_INDEX),
    };
    if (l.series == 0 || l.first > l.latest || l.latest > l.end)
        return false;
    *out = l;
    return true;
}
