/* seam_list.h: the file log/seams, with the headers of the segments that were last merged into others. FORMAT.md section 10.
 *
 *   0  u64  series      not 0; numbers of two series cannot be compared
 *   8  u64  first       number of the first seam in this file
 *  16  u64  latest      number of the first seam of the latest merge, which may not have happened
 *  24  u64  end         number after the last seam
 *  32  u64  merged      name of the segment that the latest merge writes
 *  40  u64  next_index  of that segment
 *  48  u64  checksum    XXH3-64 of bytes 0 .. 48
 *  56       a segment header for each seam
 */
#ifndef FMT_SEAM_LIST_H
#define FMT_SEAM_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FMT_SEAM_LIST_SIZE 56u

struct fmt_seam_list {
    uint64_t series, first, latest, end, merged, next_index;
};

void fmt_seam_list_encode(const struct fmt_seam_list *l, unsigned char out[FMT_SEAM_LIST_SIZE]);

/* False: the bytes are damaged, and *out is unchanged. */
bool fmt_seam_list_decode(const unsigned char *at, size_t room, struct fmt_seam_list *out);

#endif
