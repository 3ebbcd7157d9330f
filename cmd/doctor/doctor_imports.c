/* doctor_imports.c: whether an import with --resume has stopped at an error. */
#include "cmd/doctor/doctor.h"
#include "libcore/ops/stopped_imports.h"

static void report_stopped(void *context, const struct es_stopped_import *import) {
    struct doctor *d = context;
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    f.text = cmd_doctor_text("%s stopped at an error %s ago, with status %d", import->name,
                             cmd_doctor_age(cmd_doctor_since(import->since_us)), import->status);
    f.advice = cmd_doctor_text("Find the message in the log of its service or cron job, or run its command again: "
                               "the one with esdb-append --resume %s.",
                               cmd_doctor_word(import->name));
    f.loss =
        "if you have given up that import, make the store forget the error. The rest of its input stays unimported:";
    f.last_resort =
        cmd_doctor_text("rm -f %s", cmd_doctor_word(cmd_doctor_text("%s/tables/%s", d->path, import->file)));
    cmd_doctor_report(d, f);
}

void cmd_doctor_imports(struct doctor *d) {
    struct esdb_error err = {0};
    const int rc = es_each_stopped_import(d->db, report_stopped, d, &err);
    if (rc != 0)
        cmd_doctor_failed(d, rc, &err);
    cmd_doctor_ok(d, "none has stopped at an error on this host");
}
