/* doctor_size.c: whether the store keeps to its size limits. It may exceed them between two scavenges, but not for longer than --max-age. */
#include "cmd/doctor/doctor.h"
#include "libcore/retention/size_limit.h"

void cmd_doctor_size_limits(struct doctor *d) {
    struct es_size_state s;
    struct esdb_error err = {0};
    const uint64_t now = es_clock_us();
    const int rc = es_size_state(d->db, now > d->max_age_us ? now - d->max_age_us : 0, &s, &err);
    if (rc != 0) {
        cmd_doctor_failed(d, rc, &err);
    } else if (s.exceeded > 0) {
        struct doctor_finding f = {DOCTOR_WARNING, .advice = "Check that esdb-scavenge runs regularly on this machine. "
                                                             "This shows what it would remove, or what prevents that:"};
        f.text = cmd_doctor_text("the store takes %s, and has exceeded its size limit of %s for at least %s",
                                 cmd_doctor_size(s.size), cmd_doctor_size(s.exceeded), cmd_doctor_age(d->max_age_us));
        f.command = cmd_doctor_text("esdb-scavenge -S %s --dry-run", d->store);
        cmd_doctor_report(d, f);
    } else if (s.max_size > 0) {
        cmd_doctor_ok(d, cmd_doctor_text("the store takes %s; each scavenge is to bring it within %s",
                                         cmd_doctor_size(s.size), cmd_doctor_size(s.max_size)));
    }
}
