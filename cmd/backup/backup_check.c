/* backup_check.c: esdb-backup --verify: compares the files of a backup with its manifest, then checks every byte like
 * esdb-verify. */
#include <inttypes.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/common/verify_output.h"

static void put_summary(const struct cmd_verification *job, const struct esdb_verify_result *r, bool has_gaps) {
    struct cmd_out *out = cmd_stdout();
    if (job->json) {
        struct es_buffer *b = cmd_record();
        es_put_number(b, "segments", r->segments);
        es_put_number(b, "events", r->events);
        es_put_number(b, "bytes", r->bytes);
        es_put_number(b, "damaged", job->damaged);
        es_put_bool(b, "ok", job->damaged == 0 && !has_gaps);
        cmd_print_record(b);
        return;
    }
    if (has_gaps && job->damaged == 0) {
        cmd_out_color(out, CMD_BAD);
        cmd_out_text(out, "incomplete");
        cmd_out_color(out, CMD_PLAIN);
    } else {
        cmd_put_verdict(job->damaged > 0);
    }
    cmd_out_printf(out, ": %" PRIu64 " events in %" PRIu64 " segment%s, %" PRIu64 " bytes", r->events, r->segments,
                   r->segments == 1 ? "" : "s", r->bytes);
    if (job->damaged)
        cmd_out_printf(out, "; %" PRIu64 " damaged", job->damaged);
    cmd_out_text(out, "\n");
}

int cmd_backup_verify(const char *backup, bool json, bool quiet) {
    struct cmd_verification job = {.json = json, .only_log = true}; /* restoring builds indexes and head */
    const struct esdb_verify_options o = cmd_verification_options(&job);
    struct esdb_verify_result r = {0};
    struct esdb_error of_contents = {0}, err = {0};
    esdb *db = NULL;
    cmd_progress_begin(&job.progress, "compared");
    int rc = esdb_backup_verify(backup, &o, &r, &of_contents);
    const bool has_gaps = rc == ESDB_EINCOMPLETE;
    cmd_progress_end(&job.progress);
    if (!has_gaps && cmd_verification_failed(&job, rc))
        return cmd_report(rc, &of_contents);
    cmd_progress_begin(&job.progress, "verified");
    rc = esdb_open(backup, ESDB_EXAMINE, &db, &err);
    if (rc == 0)
        rc = cmd_verify_all(db, &o, &r, &err);
    cmd_progress_end(&job.progress);
    esdb_close(db);
    if (cmd_verification_failed(&job, rc))
        return cmd_report(rc, &err);
    if (!quiet)
        put_summary(&job, &r, has_gaps);
    const int status = has_gaps ? cmd_report(ESDB_EINCOMPLETE, &of_contents) : 0;
    return job.damaged ? ES_EXIT_DAMAGED : status;
}
