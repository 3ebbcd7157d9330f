/* backup_places.c: what esdb-backup says about the locations of archives outside the store. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/backup/backup_actions.h"
#include "format/system_streams.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/shell_word.h"

#define LEFT_OUT "the archives in %s are not checked, and are not part of a backup"
#define LEFT_OUT_DIRECTORY LEFT_OUT ", unless it is an ordinary one with --with-archive"

static int tell_place(void *context, const char *where) {
    const bool is_command = fmt_begins(where, "exec:");
    (void)context;
    if (!cmd_has("quiet"))
        cmd_message(is_command ? LEFT_OUT "; copy them separately" : LEFT_OUT_DIRECTORY, where);
    else if (!is_command)
        es_hint(LEFT_OUT_DIRECTORY, where);
    return 0;
}

void cmd_backup_tell_places(esdb *db) {
    if (!cmd_has("quiet") || es_is_watched())
        (void)esdb_archive_places(db, NULL, tell_place, NULL, NULL);
}

static void advise_relocation(esdb *db, const char *store) {
    char own[PATH_MAX + sizeof "/archive"];
    struct es_locations list;
    snprintf(own, sizeof own, "%s/archive", store);
    (void)es_locations_load(db, NULL, &list, NULL);
    for (ES_EACH(es_location, l, list.all))
        if (l->kind == ES_LOCATION_POLICY || l->kind == ES_LOCATION_FORMER)
            cmd_message("if %s is lost, run: esdb-archive relocate -S %s %s %s", l->where, ES_SHELL_WORD(store),
                        ES_SHELL_WORD(l->where), ES_SHELL_WORD(own));
    es_locations_release(&list);
}

static void advise_policies(esdb *db, const char *store) {
    char pattern[FMT_NAME_ROOM];
    struct es_archive_policies policies;
    (void)es_archive_policies_load(db, &policies, NULL);
    for (ES_EACH(es_archive_policy, p, policies.in_force)) {
        if (!p->directory)
            continue;
        snprintf(pattern, sizeof pattern, "%.*s", (int)p->pattern.len, p->pattern.at);
        cmd_message("in a rehearsal, run: esdb-stream set -S %s --archive %s", ES_SHELL_WORD(store),
                    ES_SHELL_OPERAND(pattern));
    }
    es_archive_policies_release(&policies);
}

/* The path is absolute, so that the advice works in any directory, and never means a store of config.yaml. */
void cmd_backup_tell_last_step(const char *store) {
    char path[PATH_MAX];
    esdb *db;
    if (!realpath(store, path) || esdb_open(path, ESDB_READ, &db, NULL) != 0)
        return;
    advise_relocation(db, path);
    advise_policies(db, path);
    esdb_close(db);
}
