/* archive_option.c: see archive_option.h. */
#include "cmd/select/archive_option.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "cmd/config/config.h"
#include "format/text/hex.h"

#define PLACES_MAX 64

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

const char *cmd_configured_archive(void) {
    static const char key[] = "defaults.retention.archive";
    const char *value = cmd_config_value(key);
    if (!value || cmd_is_true(value) || cmd_is_false(value))
        return NULL;
    return where_of(&(struct cmd_given){.option = key, .value = value});
}

struct es_audit_request cmd_audit_request(const char *option, enum es_audit_depth depth) {
    static const char *places[PLACES_MAX];
    size_t count = 0;
    for (const struct cmd_given *g = option ? cmd_first(option) : NULL; g; g = cmd_next(g)) {
        if (count == PLACES_MAX - 1)
            cmd_usage_error("%s: too many locations", g->option);
        places[count++] = where_of(g);
    }
    places[count++] = cmd_configured_archive();
    return (struct es_audit_request){.depth = depth,
                                     .places = places,
                                     .place_count = count,
                                     .follows_policies = true,
                                     .asks_nodes = true,
                                     .only_lists_commands = true};
}

int cmd_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out) {
    struct esdb_error err = {0};
    int rc = esdb_archive_open(db, where, flags, out, &err);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

int cmd_archive_open_for_reader(esdb *db, const char *where, const struct esdb_query *q, esdb_archive **out,
                                struct esdb_error *err) {
    const struct es_location_search search = {q, cmd_configured_archive(), ESDB_READ, .takes_all = true};
    return where ? esdb_archive_open(db, where, ESDB_READ, out, err) : es_archive_open_for(db, &search, out, NULL, err);
}

int cmd_archive_open_searched(esdb *db, const struct es_location_search *search, esdb_archive **out) {
    struct esdb_error others = {0}, err = {0};
    const int rc = es_archive_open_for(db, search, out, &others, &err);
    if (others.code != 0)
        es_warn(ES_WARN_MISSING_ARCHIVES, "%s; name a location with --archive", others.text);
    return cmd_report(rc, &err);
}

int cmd_archive_open_for_keys(esdb *db, char *const *keys, int count, struct es_location_search search,
                              esdb_archive **out) {
    char(*names)[256] = cmd_alloc((size_t)count * sizeof *names);
    struct esdb_text *streams = cmd_alloc((size_t)count * sizeof *streams);
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_SYSTEM;
    q.streams = streams;
    q.from_version = UINT64_MAX;
    q.to_version = 0;
    for (int i = 0; i < count; i++) {
        uint64_t from, to;
        if (esdb_archive_key_parse(fmt_text(keys[i]), names[i], &from, &to, NULL) < 0) /* the action reports it */
            continue;
        streams[q.stream_count++] = fmt_text(names[i]);
        q.from_version = MIN(q.from_version, from);
        q.to_version = MAX(q.to_version, to);
    }
    search.q = &q;
    const int status = q.stream_count > 0 ? cmd_archive_open_searched(db, &search, out)
                                          : cmd_archive_open(db, NULL, search.flags, out);
    free(streams);
    free(names);
    return status;
}
