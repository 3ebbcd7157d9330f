/* archive_key.h: names of archives. ARCHIVE.md section 1.
 *
 *   orders-1/0-99.archive             versions 0 to 99 of the stream "orders-1"
 *   a%2Fb%20%C3%A9/5-5.archive        version 5 of "a/b é"
 *
 * Letters, digits, '-', '_' and '.' stand for themselves, except that a '.' at the beginning does not; every other byte
 * is '%' and two upper-case hexadecimal digits. After each 200 characters "~/" is put in, so that no folder's name is
 * longer than file systems allow. A stream has one key for each range, and each key one stream. */
#ifndef FMT_ARCHIVE_KEY_H
#define FMT_ARCHIVE_KEY_H

#include "format/event.h"
#include "format/limits.h"

#define FMT_ARCHIVE_PIECE 200u /* characters of a directory name, excluding the '~' */
#define FMT_ARCHIVE_SUFFIX ".archive"
#define FMT_ARCHIVE_KEY_ROOM 832u /* 3 * 255 bytes of a name, its "~/", two numbers, the suffix, a NUL */

/* Writes the directory part, without the trailing '/' but with a NUL. Returns its length. */
size_t fmt_archive_folder(struct esdb_text stream_id, char out[FMT_ARCHIVE_KEY_ROOM]);

/* Writes the NUL-terminated key of versions from .. to. Returns its length. */
size_t fmt_archive_key(struct esdb_text stream_id, uint64_t from, uint64_t to, char out[FMT_ARCHIVE_KEY_ROOM]);

/* Parses the part of a key after its last '/'. False if no key has it. */
bool fmt_archive_range_parse(struct esdb_text name, uint64_t *from, uint64_t *to);

/* Parses a key. *len: length of the name in `stream_id`. False if the text is not a valid key. */
bool fmt_archive_key_parse(struct esdb_text key, char stream_id[FMT_STREAM_NAME_MAX], size_t *len, uint64_t *from,
                           uint64_t *to);

#endif
