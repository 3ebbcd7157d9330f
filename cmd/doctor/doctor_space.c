/* doctor_space.c: whether the file systems of the store, its archives and its backups can be written, and have room. */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "cmd/doctor/doctor.h"
#include "libcore/retention/size_limit.h"

#define SPARE_BYTES (1u << 20) /* for the next appends and their index */
#define SPARE_PLACE_BYTES (64u << 10)
#define SPARE_FILES 16u

static void report_shortage(struct doctor *d, const char *text) {
    struct doctor_finding f = {DOCTOR_WARNING, .text = text};
    f.advice = "Enlarge the file system, or remove other files from it, but none of the store's. "
               "Or compress the log, which loses nothing:";
    f.command = cmd_doctor_text("esdb-scavenge -S %s --compress " DOCTOR_REMOVE_NOTHING, d->store);
    cmd_doctor_report(d, f);
}

/* The checks of archives and backups report a place that is gone. */
static void check_place(struct doctor *d, const char *where, const char *contents, uint64_t needed) {
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    const char *directory = cmd_doctor_existing_part(where);
    struct statvfs fs;
    struct stat store, place;
    if (!directory || statvfs(directory, &fs) != 0)
        return;
    const bool is_with_store =
        stat(d->path, &store) == 0 && stat(directory, &place) == 0 && store.st_dev == place.st_dev;
    const uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize;
    const bool is_full =
        (fs.f_blocks > 0 && available < needed + SPARE_PLACE_BYTES) || (fs.f_files > 0 && fs.f_favail < SPARE_FILES);
    if (fs.f_flag & ST_RDONLY) {
        f.text = cmd_doctor_text("%s is on a read-only file system, so no %s can be written there", where, contents);
        f.advice = "If that is not intended, look for errors of the disk with dmesg.";
    } else if (is_full && !is_with_store) {
        f.text = cmd_doctor_text("%s has no room for the next %s: %s and %s are free", where, contents,
                                 cmd_doctor_size(available), cmd_doctor_count(fs.f_favail, "inode"));
        f.advice = "Enlarge that file system, or remove other files from it.";
    }
    if (f.text)
        cmd_doctor_report(d, f);
}

/* It copies the segments that have later events, before it removes anything. */
static uint64_t size_of_next_backup(const struct doctor *d, const struct doctor_backup *b) {
    uint64_t bytes = 0;
    if (!d->has_readable_log || es_size_of_sealed_from(d->db, b->end_position, &bytes, NULL) != 0)
        return d->files.largest;
    return bytes + d->files.largest;
}

static void check_places(struct doctor *d) {
    for (size_t i = 0; i < d->audit.place_count; i++)
        if (d->audit.places[i] && !cmd_doctor_are_archives_unmounted(d, d->audit.places[i], NULL))
            check_place(d, cmd_doctor_absolute(d->audit.places[i]), "archive", d->files.largest);
    for (const struct doctor_backup *b = d->backups; b < d->backups + d->backup_count; b++)
        if (b->kind != DOCTOR_NO_BACKUP && !cmd_doctor_is_backup_unmounted(d, b->where, NULL))
            check_place(d, b->where, "backup", size_of_next_backup(d, b));
}

void cmd_doctor_space(struct doctor *d) {
    struct statvfs fs;
    cmd_doctor_report_mounts(d);
    if (statvfs(d->path, &fs) != 0) {
        cmd_doctor_failed(d, -errno, &(struct esdb_error){0});
        return;
    }
    /* A scavenge writes a segment's successor and its index before it frees anything. */
    const uint64_t needed = 2 * d->files.largest + SPARE_BYTES;
    const uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize;
    const char *text = cmd_doctor_text("%s of %s are free", cmd_doctor_size(available),
                                       cmd_doctor_size((uint64_t)fs.f_blocks * fs.f_frsize));
    if (fs.f_flag & ST_RDONLY)
        cmd_doctor_report(
            d, (struct doctor_finding){DOCTOR_WARNING, "the file system is read-only",
                                       .advice = "If that is not intended, look for errors of the disk with dmesg."});
    else if (fs.f_blocks == 0)
        cmd_doctor_note(d, "the file system does not tell its size");
    else if (available < needed)
        report_shortage(d, cmd_doctor_text("only %s, and a scavenge may need %s", text, cmd_doctor_size(needed)));
    else if (fs.f_files > 0 && fs.f_favail < SPARE_FILES)
        report_shortage(d, cmd_doctor_text("the file system has %s left", cmd_doctor_count(fs.f_favail, "inode")));
    check_places(d);
    cmd_doctor_ok(d, text);
}
