/* container.c: see container.h. */
#include "format/text/container.h"

#include "format/text/compare.h"

#define TAR_SUM_AT 148u
#define TAR_SUM_DIGITS 6u
#define TAR_MAGIC_AT 257u

static const struct {
    const char *magic, *message;
} containers[] = {
    {"PK\3\4", "a zip archive or a workbook, not text; unzip -p ARCHIVE NAME prints a file of an archive, and a "
               "workbook can be saved as CSV"},
    {"\xd0\xcf\x11\xe0", "a workbook or another Office file, not text; save it as CSV"},
    {"7z\xbc\xaf\x27\x1c", "a 7z archive, not text; 7z x -so ARCHIVE NAME prints a file of it"},
    {"PAR1\x15", "a Parquet file, not text; duckdb -csv -c \"from 'FILE'\" prints it as CSV"},
    {"\x04\x22\x4d\x18", "lz4 data, not text; pipe it through lz4 -dc"},
    {"\x1f\x9d", "data of compress(1), not text; pipe it through gzip -dc"},
    {"\x1f\x8b", "gzip data, not text; pipe it through gzip -dc"}, /* as in a file that was compressed twice */
    {"\x28\xb5\x2f\xfd", "zstd data, not text; pipe it through zstd -dc"},
};

/* The header of a member pads its fields with NUL, which text does not contain. */
static bool is_tar(struct esdb_text start) {
    return start.len >= TAR_MAGIC_AT + FMT_LEN("ustar") &&
           memcmp(start.at + TAR_MAGIC_AT, "ustar", FMT_LEN("ustar")) == 0 && memchr(start.at, '\0', TAR_MAGIC_AT);
}

/* The format of Unix V7 has no magic, but a checksum in octal, followed by NUL and a space. */
static bool is_old_tar(struct esdb_text start) {
    return start.len >= TAR_MAGIC_AT && memcmp(start.at + TAR_SUM_AT + TAR_SUM_DIGITS, "\0 ", 2) == 0 &&
           strspn(start.at + TAR_SUM_AT, " 01234567") == TAR_SUM_DIGITS;
}

const char *fmt_container(struct esdb_text start) {
    for (size_t i = 0; i < sizeof containers / sizeof *containers; i++)
        if (fmt_text_begins(start, containers[i].magic))
            return containers[i].message;
    if (start.len >= 3 && memcmp(start.at, "]\0\0", 3) == 0)
        return "lzma data, not text; pipe it through xz -dc";
    return is_tar(start) || is_old_tar(start) ? "a tar archive, not text; tar -xOf ARCHIVE NAME prints a file of it"
                                              : NULL;
}
