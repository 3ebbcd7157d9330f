/* doctor_imports.c: whether an import with --resume has stopped at an error, or refuses a file. */
#include "cmd/doctor/doctor.h"
#include "libcore/ops/stopped_imports.h"

/* Takes the first of the strings. NULL: there is none. */
static const char *take_string(struct esdb_text *strings) {
    const char *first = strings->at;
    const size_t size = strings->len > 0 ? strlen(first) + 1 : SIZE_MAX;
    if (size > strings->len)
        return NULL;
    *strings = (struct esdb_text){first + size, strings->len - size};
    return first;
}

/* Returns whether the import refuses any file. */
static bool report_refusals(struct doctor *d, const struct es_stopped_import *import) {
    struct esdb_text rest = import->refusals;
    const char *directory = take_string(&rest), *arguments = take_string(&rest), *path;
    bool has_any = false;
    while ((path = take_string(&rest))) {
        const char *start = cmd_doctor_text("cd %s && esdb-append", cmd_doctor_word(directory));
        const char *word = cmd_doctor_word(path);
        struct doctor_finding f = {.state = DOCTOR_WARNING};
        f.text = cmd_doctor_text("%s refuses %s, which seems to repeat imported text", import->name, word);
        f.advice = "If the store has the lines of that file, import only what is added to it from now on:";
        f.command = cmd_doctor_text("%s --mark-read=%s%s", start, word, arguments);
        f.loss = "if its lines are new, import all of it. Those that the store has are then stored twice:";
        f.last_resort = cmd_doctor_text("%s --reimport=%s%s", start, word, arguments);
        cmd_doctor_report(d, f);
        has_any = true;
    }
    return has_any;
}

static void report_stopped(void *context, const struct es_stopped_import *import) {
    struct doctor *d = context;
    if (report_refusals(d, import))
        return;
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
