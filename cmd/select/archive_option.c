/* archive_option.c: see archive_option.h. */
#include "cmd/select/archive_option.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cmd/config/config.h"
#include "cmd/process/served.h"
#include "format/text/hex.h"
#include "libcore/base/error.h"

#define PLACES_MAX 64

/* Set for every tool that the server runs, on any route. It is empty if no location is configured. */
#define SERVERS_ARCHIVE "ESDB_HIDDEN_ARCHIVE"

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

const char *cmd_archive_operand(const char *action, char *operand) {
    return where_of(&(struct cmd_given){.option = action, .value = operand});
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

void cmd_pass_on_configured_archive(void) {
    const char *configured = cmd_configured_archive();
    setenv(SERVERS_ARCHIVE, configured ? configured : "", 1);
}

int cmd_archive_open_for_reader(esdb *db, const char *where, esdb_archive **out, struct esdb_error *err) {
    const char *of_server = getenv(SERVERS_ARCHIVE);
    if (cmd_client_variable("NO_ARCHIVES"))
        return es_fail(err, ESDB_EDENIED, ES_ARCHIVES_DENIED);
    if (where)
        return esdb_archive_open(db, where, ESDB_READ, out, err);
    if (!of_server)
        return es_archive_open_set(db, cmd_configured_archive(), ES_HIDE_NO_LOCATION, out, err);
    const enum es_hidden_locations hidden = cmd_client_variable("reads_all") ? ES_HIDE_COMMANDS : ES_HIDE_ALL_LOCATIONS;
    return es_archive_open_set(db, of_server[0] ? of_server : NULL, hidden, out, err);
}

int cmd_archive_open_all(esdb *db, esdb_archive **out, struct esdb_error *err) {
    return cmd_archive_open_for_reader(db, NULL, out, err);
}

static int open_named(esdb *db, esdb_archive **out, struct esdb_error *err) {
    return cmd_archive_open_for_reader(db, cmd_archive_where("with-archive"), out, err);
}

unsigned cmd_select_archives(esdb *db) {
    if (cmd_archive_where("with-archive"))
        es_use_archives(db, open_named, true);
    return cmd_has("no-archive") ? 0 : ESDB_WITH_ARCHIVES;
}
