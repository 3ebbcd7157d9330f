/* encoding.c: see encoding.h. */
#include "format/text/encoding.h"

#include <string.h>

#define LOOKED_AT 8u /* bytes: four letters */

size_t fmt_bom(const char *at, size_t len) {
    return len >= FMT_BOM_LEN && memcmp(at, FMT_BOM, FMT_BOM_LEN) == 0 ? FMT_BOM_LEN : 0;
}

bool fmt_marked_encoding(struct esdb_text start, bool is_all, const char **encoding) {
    static const struct {
        struct esdb_text mark;
        const char *encoding;
    } marks[] = {{{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                 {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                 {{"\xff\xfe", 2}, "UTF-16LE"},
                 {{"\xfe\xff", 2}, "UTF-16BE"},
                 {{FMT_BOM, FMT_BOM_LEN}, NULL}};

    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        size_t len = start.len < marks[i].mark.len ? start.len : marks[i].mark.len;

        if (len > 0 && memcmp(start.at, marks[i].mark.at, len) != 0)
            continue;
        if (len == marks[i].mark.len) {
            *encoding = marks[i].encoding;
            return true;
        }
        if (!is_all)
            return false;
    }
    return true;
}

size_t fmt_space(const char *at, size_t len) {
    size_t n = 0;

    while (n < len && (at[n] == ' ' || at[n] == '\t' || at[n] == '\r' || at[n] == '\n'))
        n++;
    return n;
}

/* Returns whether exactly every second byte from `first` on is NUL. */
static bool alternates(const char *at, size_t len, size_t first) {
    for (size_t i = 0; i < len; i++)
        if ((at[i] == '\0') != (i % 2 == first))
            return false;
    return true;
}

const char *fmt_wide_encoding(const char *at, size_t len) {
    if (len >= 4 && (memcmp(at, "\xff\xfe\0\0", 4) == 0 || memcmp(at, "\0\0\xfe\xff", 4) == 0))
        return "UTF-32";
    if (len >= 2 && (memcmp(at, "\xff\xfe", 2) == 0 || memcmp(at, "\xfe\xff", 2) == 0))
        return "UTF-16";
    if (len < 4)
        return NULL;
    len = len < LOOKED_AT ? len : LOOKED_AT;
    return alternates(at, len, 1) ? "UTF-16LE" : alternates(at, len, 0) ? "UTF-16BE" : NULL;
}
