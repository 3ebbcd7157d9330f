/* doctor_mounts.c: whether the disks of archives and backups are mounted.
 *
 * A missing mount is named first, and the directory under it is not judged: its rights and its room are not those of the disk. */
#include "cmd/doctor/doctor.h"
#include "libcore/files/known_place.h"

static bool lacks_disk(const struct doctor *d, const char *where, const char *contents, struct esdb_error *why) {
    return d->db && !fmt_begins(where, "exec:") &&
           es_known_place_check_mounted(d->db, where, contents, why) == ESDB_EUNAVAILABLE;
}

bool cmd_doctor_is_backup_unmounted(const struct doctor *d, const char *where, struct esdb_error *why) {
    return lacks_disk(d, where, "its backup", why);
}

/* A scavenge accepts a directory to which all archives of the disk were copied. */
bool cmd_doctor_are_archives_unmounted(const struct doctor *d, const char *where, struct esdb_error *why) {
    esdb_archive *a;
    if (!lacks_disk(d, where ? where : cmd_doctor_text("%s/archive", d->path), "its archives", why))
        return false;
    if (esdb_archive_open(d->db, where, ESDB_READ, &a, NULL) != 0)
        return true;
    const bool is_refused = es_archive_check_vanished(a, NULL) != 0;
    esdb_archive_close(a);
    return is_refused;
}

static void report_unmounted(struct doctor *d, const struct esdb_error *why) {
    cmd_doctor_report(d,
                      (struct doctor_finding){DOCTOR_WARNING, why->text,
                                              .advice = "Mend this first, since other problems may follow from it."});
}

static void check_archives(struct doctor *d, const char *where) {
    struct esdb_error why = {0};
    if (!cmd_doctor_are_archives_unmounted(d, where, &why))
        return;
    d->has_unmounted_archives = true;
    report_unmounted(d, &why);
}

void cmd_doctor_report_mounts(struct doctor *d) {
    check_archives(d, NULL);
    for (size_t i = 0; i < d->audit.place_count; i++)
        if (d->audit.places[i])
            check_archives(d, d->audit.places[i]);
    for (size_t i = 0; i < d->backup_count; i++) {
        struct esdb_error why = {0};
        if (cmd_doctor_is_backup_unmounted(d, d->backups[i].where, &why))
            report_unmounted(d, &why);
    }
}
