/* archive_option.c: see archive_option.h. */
#include "cmd/select/archive_option.h"

#include <string.h>
#include <strings.h>

#include "format/text/hex.h"

/* Converts a file: URL (RFC 8089) to an absolute path on this host, and decodes %XX. */
static const char *where_of(const struct cmd_given *g) {
    char *at = (char *)g->value, *out = at; /* an argument, which may be changed */
    if (!at || strncasecmp(at, "file:", 5) != 0)
        return at;
    const char *from = at + 5;
    if (strncmp(from, "//localhost/", 12) == 0)
        from += 11;
    else if (strncmp(from, "///", 3) == 0)
        from += 2;
    if (from[0] != '/' || from[1] == '/')
        cmd_usage_error("%s: '%s' is not a local directory, such as file:/srv/archives", g->option, at);
    for (; *from; out++) {
        *out = *from++;
        if (*out != '%')
            continue;
        if (!fmt_hex_parse(from, 1, out) || *out == '\0')
            cmd_usage_error("%s: a '%%' in a file: URL is followed by two hexadecimal digits", g->option);
        from += 2;
    }
    *out = '\0';
    return at;
}

const char *cmd_archive_where(const char *option) {
    const char *where = NULL;
    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g))
        where = where_of(g);
    return where;
}

int cmd_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out) {
    struct esdb_error err = {0};
    int rc = esdb_archive_open(db, where, flags, out, &err);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}
