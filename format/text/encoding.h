/* encoding.h: detects text with a byte order mark, or not in UTF-8 at all, as saved by Windows programs and
 * spreadsheets. */
#ifndef FMT_TEXT_ENCODING_H
#define FMT_TEXT_ENCODING_H

#include <stdbool.h>
#include <stddef.h>

#include "libcore/esdb/text.h"

#define FMT_BOM "\xef\xbb\xbf"
#define FMT_BOM_LEN 3u

/* Returns FMT_BOM_LEN if the text begins with a UTF-8 byte order mark, otherwise 0. */
size_t fmt_bom(const char *at, size_t len);

/* If the text begins with a byte order mark, sets *encoding to its iconv name, or to NULL for UTF-8. `is_all`: nothing follows the
 * text. False: the result depends on further bytes. */
bool fmt_marked_encoding(struct esdb_text start, bool is_all, const char **encoding);

/* Returns the length of the JSON white space at the start of the text. */
size_t fmt_space(const char *at, size_t len);

/* Returns the iconv name of the encoding if the text looks like UTF-16 or UTF-32, judging by its byte order mark or by
 * NULs next to Latin letters; otherwise NULL. */
const char *fmt_wide_encoding(const char *at, size_t len);

/* The message for such text; takes the name twice. */
#define FMT_WIDE_TEXT "%s text, and not UTF-8: convert it with iconv -f %s -t UTF-8"

#endif
