/* to_utf8.h: converts the encodings in which Windows programs and spreadsheets save text. iconv(3) is not used, because it
 * loads modules, which a static program cannot. */
#ifndef FMT_TEXT_TO_UTF8_H
#define FMT_TEXT_TO_UTF8_H

#include <stdbool.h>

#include "libcore/esdb/text.h"

enum fmt_encoding { FMT_UTF8, FMT_UTF16LE, FMT_UTF16BE, FMT_WINDOWS_1252 };
#define FMT_ENCODING_NAMES "utf-8, utf-16le, utf-16be, windows-1252"

/* Sets *encoding if the text begins with a byte order mark of one of these. False: that depends on further bytes. */
bool fmt_marked_encoding(struct esdb_text start, bool is_all, enum fmt_encoding *encoding);

/* Converts and consumes whole characters, as many as there are and `room` takes, and returns their length in UTF-8. `is_all`:
 * nothing follows the text. What is invalid in the text is invalid in the result. Not for FMT_UTF8. */
size_t fmt_to_utf8(enum fmt_encoding encoding, struct esdb_text *text, bool is_all, char *out, size_t room);

#endif
