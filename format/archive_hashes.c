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

bool fmt_archive_hashes_peek(const unsigned char *bytes, size_t len, struct fmt_archive_hashes *out) {
    if (len < HASHES || fmt_get32(bytes + COUNT) > (len - HASHES) / sizeof(uint32_t))
        return false;
    *out =
        (struct fmt_archive_hashes){fmt_get64(bytes + KEY), fmt_get64(bytes + STAMP), fmt_get32(bytes + COUNT), bytes};
    return true;
}

static bool is_whole(const struct fmt_archive_hashes *r) {
    return fmt_get64(r->bytes) == fmt_checksum(r->bytes + KEY, fmt_archive_hashes_size(r->count) - KEY);
}

bool fmt_archive_hashes_decode(const unsigned char *bytes, size_t len, struct fmt_archive_hashes *out) {
    return fmt_archive_hashes_peek(bytes, len, out) && is_whole(out);
}

static uint32_t hash_at(const struct fmt_archive_hashes *r, size_t nth) {
    return fmt_get32(r->bytes + HASHES + nth * sizeof(uint32_t));
}

/* Each list skips to the other's next hash, so the time depends on the shorter one. */
bool fmt_archive_hashes_have_any(const struct fmt_archive_hashes *r, const uint32_t *wanted, size_t count) {
    for (size_t own = 0, next = 0; own < r->count && next < count;) {
        const uint32_t hash = hash_at(r, own), sought = wanted[next];
        if (hash == sought)
            return true;
        size_t *behind = hash < sought ? &own : &next;
        for (size_t end = hash < sought ? r->count : count; *behind < end;) {
            const size_t middle = *behind + (end - *behind) / 2;
            if (hash < sought ? hash_at(r, middle) < sought : wanted[middle] < hash)
                *behind = middle + 1;
            else
                end = middle;
        }
    }
    return false;
}

bool fmt_archive_hashes_lack_all(const struct fmt_archive_hashes *r, const uint32_t *wanted, size_t count) {
    return is_whole(r) && !fmt_archive_hashes_have_any(r, wanted, count);
}
