/* program_file.c: reads jq programs from files. See arguments.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/options/program_arguments.h"
#include "format/text/encoding.h"
#include "format/text/utf8.h"
#include "libcore/base/to_utf8.h"

#define PROGRAM_MAX (1u << 20) /* maximum that the helper accepts */

/* Removes a byte order mark, and converts line ends to LF, the only one that jq knows. Returns the length. */
static size_t clean(char *text, size_t len) {
    size_t n = 0;

    for (size_t i = fmt_bom(text, len); i < len; i++)
        if (text[i] != '\r')
            text[n++] = text[i];
        else if (i + 1 == len || text[i + 1] != '\n')
            text[n++] = '\n';
    text[n] = '\0';
    return n;
}

char *cmd_read_program(struct cmd_given *g) {
    int fd = open(g->value, O_RDONLY | O_CLOEXEC);
    struct es_buffer file = {0};
    int rc = fd < 0 ? -errno : es_read_all(fd, PROGRAM_MAX, &file);
    struct esdb_error err = {0};
    size_t bad, line, column;

    if (rc != 0 && rc != -EFBIG)
        cmd_usage_error("%s: %s: %s", g->option, g->value, strerror(-rc));
    close(fd);
    if (rc == -EFBIG)
        cmd_usage_error("%s: %s: is larger than %u KiB", g->option, g->value, PROGRAM_MAX >> 10);
    if (es_decode_file(&file, &err) != 0)
        cmd_usage_error("%s: %s: %s", g->option, g->value, err.text);
    char *text = file.chars;
    size_t len = file.len;

    if (memchr(text, '\0', len))
        cmd_usage_error("%s: %s: contains a NUL byte", g->option, g->value);
    if (!fmt_utf8_valid(text, len, &bad)) {
        fmt_utf8_place(text, bad, &line, &column);
        cmd_usage_error("%s: %s: is not UTF-8 (line %zu, column %zu)", g->option, g->value, line, column);
    }
    len = clean(text, len);
    if (text[strspn(text, " \t\r\n")] == '\0')
        cmd_usage_error("%s: %s: is empty", g->option, g->value);
    text = cmd_grow(text, len + 1);
    g->is_file_text = fmt_text_ends(fmt_text(g->row->name), "-file");
    if (!g->is_file_text)
        return text;

    char *bound = cmd_bind_program(g, text);

    free(text);
    return bound;
}
