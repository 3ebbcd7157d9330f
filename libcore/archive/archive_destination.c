#include "libcore/archive/archive_destination.h"

#include <linux/magic.h>

#include "libcore/files/known_place.h"
#include "libcore/os/calls.h"

/* A store on the same file system does not outlive its archives. */
void es_archive_warn_if_in_memory(const esdb_archive *a) {
    struct statfs fs;
    struct stat st;
    if (a->command || es_fstat(a->dir, &st) < 0 || st.st_dev == a->db->device || es_os.fstatfs(a->dir, &fs) != 0)
        return;
    if ((uint32_t)fs.f_type == TMPFS_MAGIC || (uint32_t)fs.f_type == RAMFS_MAGIC)
        es_warn_once(
            ES_WARN_VOLATILE_ARCHIVES,
            "%s: is on a file system in memory, so its archives will be lost at the next reboot; move them to a "
            "disk, and run esdb-archive relocate",
            a->where);
}

int es_archive_check_destination(esdb_archive *a, struct es_evidence *arrived, struct esdb_error *err) {
    int rc = es_evidence_gather(arrived, a, NULL, err);
    if (rc == 0)
        rc = es_pass_on(err, arrived->fault.code, &arrived->fault);
    if (rc < 0 || a->command || arrived->verified.ranges.len == 0)
        return rc;
    rc = es_known_place_check_mounted(a->db, a->where, "its archives", err);
    if (rc == 0)
        es_archive_warn_if_in_memory(a);
    return rc;
}
