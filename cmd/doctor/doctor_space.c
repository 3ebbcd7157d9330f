/* doctor_space.c: whether the store's file system has room for appends and for a scavenge. */
#include <sys/statvfs.h>

#include "cmd/doctor/doctor.h"

#define SPARE_BYTES (1u << 20) /* for the next appends and their index */
#define SPARE_FILES 16u

static void report_shortage(struct doctor *d, const char *text) {
    struct doctor_finding f = {DOCTOR_WARNING, .text = text};
    f.advice = "Enlarge the file system, or remove other files from it, but none of the store's. "
               "Or compress the log, which loses nothing:";
    f.command = cmd_doctor_text("esdb-scavenge -S %s --compress " DOCTOR_REMOVE_NOTHING, d->store);
    cmd_doctor_report(d, f);
}

void cmd_doctor_space(struct doctor *d) {
    struct statvfs fs;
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
    cmd_doctor_ok(d, text);
}
