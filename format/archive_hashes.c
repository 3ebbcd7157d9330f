#include "format/archive_hashes.h"

#include "format/bytes.h"
#include "format/checksum.h"

enum { KEY = 8, STAMP = 16, COUNT = 24, HASHES = 28 };

size_t fmt_archive_hashes_size(uint32_t count) {
    return HASHES + count * sizeof(uint32_t);
}

void fmt_archive_hashes_encode(uint64_t key, uint64_t stamp, const uint32_t *hashes, uint32_t count,
                               unsigned char *out) {
    fmt_put64(out + KEY, key);
    fmt_put64(out + STAMP, stamp);
    fmt_put32(out + COUNT, count);
    for (uint32_t i = 0; i < count; i++)
        fmt_put32(out + HASHES + i * sizeof *hashes, hashes[i]);
    fmt_put64(out, fmt_checksum(out + KEY, fmt_archive_hashes_size(count) - KEY));
}

bool fmt_archive_hashes_decode(const unsigned char *bytes, size_t len, struct fmt_archive_hashes *out) {
    if (len < HASHES)
        return false;
    const uint32_t count = fmt_get32(bytes + COUNT);
    if (count > (len - HASHES) / sizeof(uint32_t) ||
        fmt_get64(bytes) != fmt_checksum(bytes + KEY, fmt_archive_hashes_size(count) - KEY))
        return false;
    *out = (struct fmt_archive_hashes){fmt_get64(bytes + KEY), fmt_get64(bytes + STAMP), count, bytes};
    return true;
}

bool fmt_archive_hashes_have_any(const struct fmt_archive_hashes *r, const uint32_t *wanted, size_t count) {
    size_t next = 0;
    for (uint32_t i = 0; i < r->count && next < count; i++) {
        const uint32_t hash = fmt_get32(r->bytes + HASHES + i * sizeof hash);
        for (size_t end = count; next < end;) {
            const size_t middle = next + (end - next) / 2;
            if (wanted[middle] < hash)
                next = middle + 1;
            else
                end = middle;
        }
        if (next < count && wanted[next] == hash)
            return true;
    }
    return false;
}
