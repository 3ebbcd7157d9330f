/* kept_backup.c: sets aside an earlier backup that may have events which the new one lacks. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "libcore/backup/backup_source.h"
#include "libcore/os/calls.h"

int es_keep_earlier_backup(int dir, const char *name, const char *reason) {
    char kept[PATH_MAX + sizeof ".kept-4294967295"];
    struct stat st;
    int rc = 0;
    for (unsigned number = 1; rc == 0; number++) {
        snprintf(kept, sizeof kept, "%s.kept-%u", name, number);
        rc = es_fstatat(dir, kept, &st);
    }
    if (rc == -ENOENT)
        rc = es_renameat(dir, name, kept);
    if (rc == 0)
        es_warn(ES_WARN_REPLACED_BACKUP, "%s: was %s; it is kept as %s", name, reason, kept);
    return rc;
}
