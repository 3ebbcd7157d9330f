#include "libcore/backup/backup_kind.h"

#include "libcore/backup/backup_manifest.h"
#include "libcore/os/calls.h"

enum es_backup_kind es_backup_kind_of(const esdb *db) {
    struct es_backup_manifest m = {0};
    if (!db->settings.backup)
        return ES_NO_BACKUP;
    const bool is_older = es_manifest_load(db->dir, db->path, &m, NULL) == 0 && m.archive_runs == 0;
    es_manifest_release(&m);
    return is_older ? ES_BACKUP_WITHOUT_ARCHIVES : ES_BACKUP_WITH_ARCHIVES;
}

/* Returns the numbers of the manifest, without its lists. All are zero if there is none. */
static struct es_backup_manifest numbers_of_manifest(const char *path) {
    struct es_backup_manifest m = {0};
    int dir = es_open_directory(path);
    if (dir >= 0)
        (void)es_manifest_load(dir, path, &m, NULL);
    es_manifest_release(&m);
    es_close(&dir);
    return m;
}

bool es_backup_has_outside_archives(const char *path) {
    return numbers_of_manifest(path).with_archive != 0;
}

bool es_backup_declines_outside_archives(const char *path) {
    return numbers_of_manifest(path).no_archive != 0;
}
