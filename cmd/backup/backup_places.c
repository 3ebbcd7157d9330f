/* backup_places.c: what esdb-backup says about the locations of archives outside the store. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/select/archive_option.h"
#include "format/system_streams.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/shell_word.h"

enum es_outside_archives cmd_backup_outside_archives(void) {
    if (cmd_has("no-archive"))
        return ES_OUTSIDE_LEFT_OUT;
    return cmd_has("with-archive") ? ES_OUTSIDE_WANTED : ES_OUTSIDE_AS_BEFORE;
}

/* Returns a directory that shows no archives, or NULL. A command is not run, so it may have everything. */
static const char *find_lost_directory(const struct es_archive_audit *audit) {
    const char *lost = NULL;
    for (size_t i = 1; i < audit->place_count; i++) {
        const struct es_audit_place *p = &audit->places[i];
        if (fmt_begins(p->where, "exec:"))
            return NULL;
        if (p->present == 0 && p->state != ES_PLACE_UNUSED)
            lost = p->where;
    }
    return lost;
}

void cmd_backup_check_directories(const char *store) {
    const struct es_audit_request request = {.depth = ES_AUDIT_KEYS, .follows_policies = true};
    struct es_archive_audit audit;
    esdb *db;
    if (esdb_open(store, ESDB_READ, &db, NULL) != 0)
        return;
    const bool lacks_some = es_archive_audit(db, &request, &audit, NULL) == 0 && audit.finding_count > 0;
    const char *lost = lacks_some ? find_lost_directory(&audit) : NULL;
    if (lost &&
        es_failure(ES_WARN_MISSING_ARCHIVES,
                   "%s was restored without the archives of %s, which are neither there nor in this backup; put them "
                   "back, or take them from an ordinary backup with esdb-verify --repair --from-backup",
                   store, lost) != 0)
        cmd_message("after that repair, run: esdb-archive relocate -S %s %s %s/archive", ES_SHELL_WORD(store),
                    ES_SHELL_WORD(lost), ES_SHELL_WORD(store));
    es_archive_audit_release(&audit);
    esdb_close(db);
}

static void advise_relocation(esdb *db, const char *store, const char *to) {
    struct es_locations list;
    (void)es_locations_load(db, NULL, &list, NULL);
    for (ES_EACH(es_location, l, list.all))
        if ((l->kind == ES_LOCATION_POLICY || l->kind == ES_LOCATION_FORMER) && strcmp(l->where, to) != 0)
            cmd_message("if %s is lost, run: esdb-archive relocate -S %s %s %s", l->where, ES_SHELL_WORD(store),
                        ES_SHELL_WORD(l->where), ES_SHELL_WORD(to));
    es_locations_release(&list);
}

/* `outside` is the directory in which archives were left, or NULL. */
static void advise_policies(esdb *db, const char *store, const char *outside) {
    char pattern[FMT_NAME_ROOM];
    struct es_archive_policies policies;
    (void)es_archive_policies_load(db, &policies, NULL);
    for (ES_EACH(es_archive_policy, p, policies.in_force)) {
        if (!p->directory)
            continue;
        snprintf(pattern, sizeof pattern, "%.*s", (int)p->pattern.len, p->pattern.at);
        if (outside)
            cmd_message("if the store replaces the original and is to archive in that directory, run: "
                        "esdb-stream set -S %s --archive=%s %s",
                        ES_SHELL_WORD(store), ES_SHELL_WORD(outside), ES_SHELL_OPERAND(pattern));
        cmd_message("in a rehearsal, run: esdb-stream set -S %s --archive %s", ES_SHELL_WORD(store),
                    ES_SHELL_OPERAND(pattern));
    }
    es_archive_policies_release(&policies);
}

static bool is_recorded(esdb *db, const char *place) {
    struct es_locations list;
    bool is_found = false;
    (void)es_locations_load(db, NULL, &list, NULL);
    for (ES_EACH(es_location, l, list.all))
        is_found |= l->is_recorded && strcmp(l->where, place) == 0;
    es_locations_release(&list);
    return is_found;
}

/* The path is absolute, so that the advice works in any directory, and never means a store of config.yaml. */
void cmd_backup_tell_last_step(const char *store, const char *archive) {
    char path[PATH_MAX], outside[PATH_MAX], own[PATH_MAX + sizeof "/archive"];
    esdb *db;
    if (!realpath(store, path) || esdb_open(path, ESDB_READ, &db, NULL) != 0)
        return;
    snprintf(own, sizeof own, "%s/archive", path);
    const bool uses_outside = archive && realpath(archive, outside) && is_recorded(db, outside);
    if (uses_outside)
        cmd_message("the store reads archives in %s, so keep that directory", outside);
    advise_relocation(db, path, uses_outside ? outside : own);
    advise_policies(db, path, uses_outside ? outside : NULL);
    if (uses_outside && !es_archive_is_by_policy(db, outside))
        cmd_message("while no policy names that directory, an erasure reaches it only with esdb-scavenge --archive=%s",
                    ES_SHELL_WORD(outside));
    esdb_close(db);
}

void cmd_backup_tell_archive_option(const char *backup, const char *archive) {
    char folder[PATH_MAX];
    snprintf(folder, sizeof folder, "%s/archive", backup);
    if (access(folder, F_OK) != 0)
        return;
    if (archive)
        cmd_message("--archive leaves out only the archives of which %s has an identical copy, and that need no cut or "
                    "erasure; the backup's are in %s",
                    archive, folder);
    else
        cmd_message("the backup's archives go into the new store too; to keep them on another disk, restore with "
                    "--archive=DIR, where DIR is the directory that still has them, or a copy of %s",
                    folder);
}

void cmd_backup_tell_configured(const char *store, const char *archive) {
    const char *configured = cmd_configured_archive();
    struct esdb_error refusal = {0};
    char path[PATH_MAX], outside[PATH_MAX], resolved[PATH_MAX];
    esdb *db;
    if (!configured || !realpath(store, path) || esdb_open(path, ESDB_READ, &db, NULL) != 0)
        return;
    const bool uses_another = archive && realpath(archive, outside) && is_recorded(db, outside) &&
                              !(realpath(configured, resolved) && strcmp(resolved, outside) == 0);
    if (fmt_begins(configured, "exec:"))
        cmd_message("scavenges and erasures of this store change the archives behind defaults.retention.archive; "
                    "in a rehearsal, use a configuration without that setting");
    else if (uses_another)
        cmd_message("defaults.retention.archive names %s; if the store replaces the original and is to archive in %s "
                    "instead, change that setting, and run: esdb-stream set -S %s --archive=%s '*'",
                    configured, outside, ES_SHELL_WORD(path), ES_SHELL_WORD(outside));
    else if (es_archive_check_configured(db, configured, &refusal) == ESDB_ECONFLICT)
        cmd_message("%s", refusal.text);
    esdb_close(db);
}
