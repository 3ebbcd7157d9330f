/* doctor_size.c: whether the disk has room for the store's size limit, and the store keeps to it. It may exceed the limit between two
 * scavenges, but not for longer than --max-age. */
#include <sys/statvfs.h>

#include "cmd/doctor/doctor.h"
#include "libcore/retention/size_limit.h"

/* Adds what du shows besides the size that counts. */
static const char *with_uncounted(const char *text, const struct es_size_state *s) {
    if (s->archive_index > 0)
        text = cmd_doctor_text("%s; the index of archives takes another %s", text, cmd_doctor_size(s->archive_index));
    if (s->removal_records > 0)
        text =
            cmd_doctor_text("%s; the records of removals take another %s", text, cmd_doctor_size(s->removal_records));
    return text;
}

/* The check of space reports a file system that does not tell its size, or is read-only. */
static void compare_with_disk(struct doctor *d, const struct es_size_state *s) {
    struct statvfs fs;
    if (statvfs(d->path, &fs) != 0 || fs.f_blocks == 0 || fs.f_flag & ST_RDONLY)
        return;
    const uint64_t room = s->size + (uint64_t)fs.f_bavail * fs.f_frsize;
    if (s->max_size <= room)
        return;
    const char *text =
        cmd_doctor_text("the disk will be full when the store takes %s, before it reaches its size limit of %s",
                        cmd_doctor_size(room), cmd_doctor_size(s->max_size));
    struct doctor_finding f = {DOCTOR_WARNING, .text = with_uncounted(text, s)};
    f.advice = "Enlarge the file system, or lower the limit with esdb-stream set --max-size. Leave room for what "
               "arrives between two scavenges. This lists the limits:";
    f.command = cmd_doctor_text("esdb-stream set -S %s", d->store);
    cmd_doctor_report(d, f);
}

static void report_excess(struct doctor *d, const struct es_size_state *s) {
    const char *text =
        cmd_doctor_text("the store takes %s, and has exceeded its size limit of %s for at least %s",
                        cmd_doctor_size(s->size), cmd_doctor_size(s->exceeded), cmd_doctor_age(d->max_age_us));
    struct doctor_finding f = {DOCTOR_WARNING, .text = with_uncounted(text, s)};
    f.advice = "Check that esdb-scavenge runs regularly on this machine. "
               "This shows what it would remove, or what prevents that:";
    f.command = cmd_doctor_text("esdb-scavenge -S %s --dry-run", d->store);
    cmd_doctor_report(d, f);
}

void cmd_doctor_size_limits(struct doctor *d) {
    struct es_size_state s;
    struct esdb_error err = {0};
    const uint64_t now = es_clock_us();
    const int rc = es_size_state(d->db, now > d->max_age_us ? now - d->max_age_us : 0, &s, &err);
    if (rc != 0) {
        cmd_doctor_failed(d, rc, &err);
    } else if (s.exceeded > 0) {
        report_excess(d, &s);
    } else if (s.max_size > 0) {
        const char *text = cmd_doctor_text("the store takes %s; each scavenge is to bring it within %s",
                                           cmd_doctor_size(s.size), cmd_doctor_size(s.max_size));
        compare_with_disk(d, &s);
        cmd_doctor_ok(d, with_uncounted(text, &s));
    }
}
