/* The header of log/seams: whatever is accepted is in order, and is encoded as the same bytes. */
#include <assert.h>
#include <string.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/seam_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    enum { CHECKED = FMT_SEAM_LIST_SIZE - 8 };
    unsigned char bytes[FMT_SEAM_LIST_SIZE], again[FMT_SEAM_LIST_SIZE];
    struct fmt_seam_list l;
    (void)fmt_seam_list_decode(data, size, &l);
    if (size < CHECKED)
        return 0;
    memcpy(bytes, data, CHECKED);
    fmt_put64(bytes + CHECKED, fmt_checksum(bytes, CHECKED));
    if (!fmt_seam_list_decode(bytes, sizeof bytes, &l))
        return 0;
    assert(l.series != 0 && l.first <= l.latest && l.latest <= l.end);
    fmt_seam_list_encode(&l, again);
    assert(memcmp(bytes, again, sizeof bytes) == 0);
    return 0;
}
