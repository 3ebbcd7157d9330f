/* esdb-verify: verifies every byte of a store, repairs it after an I/O error, and rebuilds derived files. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "cmd/common/verify_output.h"
#include "cmd/options/long_running.h"
#include "libcore/base/node_advice.h"
#include "libcore/repair/from_backup.h"

static const struct es_option options[] = {
    {0, "repair", NULL, .help = "allow appends again after an I/O error; restore damaged segment headers",
     .other_names = "--fix"},
    {0, "from-backup", "WHERE", .help = "with --repair: take what is damaged or missing from this backup"},
    {0, "rebuild", NULL, .help = "rebuild the file 'head', indexes and tables from the log",
     .other_names = "--reindex"},
    {0, "restore-quarantined", NULL, .help = "append complete events from quarantine/ again"},
    {'q', "quiet", NULL, .help = "print findings only, without a summary"},
    {0, "json", NULL, .help = "print one JSON object per line"},
    {0},
};
static const struct es_option_group groups[] = {
    {"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, ES_GROUP_WARNINGS, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-verify",
    .synopsis = "[options] [STORE]",
    .summary = "verify, repair and rebuild a store",
    .main_options = "repair from-backup rebuild restore-quarantined quiet json store color",
    .examples = "esdb-verify shop\n"
                "# rebuild damaged indexes and tables; the log is not modified\n"
                "esdb-verify --rebuild shop\n"
                "# after an I/O error, once the disk works again\n"
                "esdb-verify --repair shop\n"
                "# take damaged or missing events from a backup, and keep all newer ones\n"
                "esdb-verify --repair --from-backup /backup/shop shop\n"
                "# restore events that recovery took for an incomplete append\n"
                "esdb-verify --restore-quarantined shop",
    .notes = "Prints one line per finding: damage (data is lost), torn (an incomplete append, which the next append\n"
             "moves to quarantine/), derived (an index or table that --rebuild can rebuild), or note.\n"
             "A summary follows. The exit status is 5 if there is damage, otherwise 0.\n"
             "Only --repair, --rebuild and --restore-quarantined modify the store; verification follows.\n"
             "--repair never removes events known to have been acknowledged: if one of these is damaged, it exits\n"
             "with status 5. Any other damaged append at the end of the log is moved to quarantine/.\n"
             "On a running node of a cluster, --repair heals damaged sealed segments from its peers.\n"
             "WHERE is a backup's directory, or the target of a continuous backup: a directory, or exec:CMD.\n"
             "Events removed or erased since the backup stay removed. A backup of another store or history is exit 3.\n"
             "--restore-quarantined keeps event ids and skips events that already exist in their stream.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(3) | CMD_STATUS(5) | CMD_STATUS(6) |
                CMD_STATUS(7) | CMD_STATUS(9),
};

static const char *plural(uint64_t n) {
    return n == 1 ? "" : "s";
}

static void put_summary(const struct esdb_verify_result *r, bool json) {
    struct cmd_out *out = cmd_stdout();
    if (json) {
        struct es_buffer *b = cmd_record();
        es_put_number(b, "segments", r->segments);
        es_put_number(b, "frames", r->frames);
        es_put_number(b, "events", r->events);
        es_put_number(b, "streams", r->streams);
        es_put_number(b, "bytes", r->bytes);
        es_put_number(b, "damaged", r->damaged);
        es_put_number(b, "torn", r->torn);
        es_put_number(b, "derived", r->derived);
        es_put_bool(b, "ok", r->damaged == 0);
        cmd_print_record(b);
        return;
    }
    cmd_put_verdict(r->damaged > 0);
    cmd_out_printf(out,
                   ": %" PRIu64 " event%s of %" PRIu64 " stream%s in %" PRIu64 " frame%s and %" PRIu64
                   " segment%s, %" PRIu64 " bytes",
                   r->events, plural(r->events), r->streams, plural(r->streams), r->frames, plural(r->frames),
                   r->segments, plural(r->segments), r->bytes);
    if (r->damaged)
        cmd_out_printf(out, "; %" PRIu64 " damaged", r->damaged);
    if (r->torn)
        cmd_out_printf(out, "; %" PRIu64 " torn", r->torn);
    if (r->derived)
        cmd_out_printf(out, "; %" PRIu64 " derived to rebuild", r->derived);
    cmd_out_text(out, "\n");
}

static int put_quarantined(void *context, const struct esdb_quarantined *q) {
    const struct esdb_verify_options *o = context;
    struct esdb_finding f = {.kind = ESDB_FINDING_NOTE};
    snprintf(f.file, sizeof f.file, "%s", q->file);
    if (q->segment == 0)
        snprintf(f.text, sizeof f.text, "%" PRIu64 " bytes (%s)", q->length, q->reason);
    else
        snprintf(f.text, sizeof f.text,
                 "%" PRIu64 " bytes of log/%016" PRIx64 ".log, offset %" PRIu64 " (%s), with %" PRIu64 " whole event%s",
                 q->length, q->segment, q->offset, q->reason, q->events, plural(q->events));
    return o->finding(o->context, &f);
}

static int verify(struct cmd_verification *job, bool quiet) {
    struct esdb_verify_options o = cmd_verification_options(job);
    struct esdb_verify_result result = {0};
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_EXAMINE, &db);
    if (status != 0)
        return status;
    cmd_progress_begin(&job->progress, "verified");
    int rc = cmd_verify_all(db, &o, &result, &err);
    cmd_progress_end(&job->progress);
    if (rc == 0 || rc == ESDB_ECORRUPT) {
        int listed = esdb_quarantine_list(db, put_quarantined, &o, &err);
        rc = rc == 0 ? listed : rc;
    }
    esdb_close(db);
    if (cmd_verification_failed(job, rc))
        return cmd_report(rc, &err);
    if (!quiet)
        put_summary(&result, job->json);
    return esdb_exit_status(rc);
}

static int restore_quarantined(esdb *db, struct esdb_error *err) {
    uint64_t restored, left_out;
    int rc = esdb_quarantine_restore(db, &restored, &left_out, err);
    if (rc == 0)
        cmd_message("%" PRIu64 " event%s restored, %" PRIu64 " left out", restored, plural(restored), left_out);
    return rc;
}

/* Opens the store for one change. */
static int change(int (*fn)(esdb *db, struct esdb_error *err)) {
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_APPEND, &db);
    if (status != 0)
        return status;
    status = cmd_report(fn(db, &err), &err);
    esdb_close(db);
    return status;
}

static bool is_node(const char *path) {
    char raft[PATH_MAX];
    return snprintf(raft, sizeof raft, "%s/raft", path) < PATH_MAX && access(raft, F_OK) == 0;
}

static int repair(void) {
    struct esdb_error err = {0};
    const char *path;
    int status = cmd_store_path(&path);
    if (status != 0)
        return status;
    const char *backup = cmd_text("from-backup");
    const int rc = backup ? es_repair_from_backup(path, backup, &err) : esdb_repair(path, &err);
    status = cmd_report(rc, &err);
    if (backup && (rc == -ENOSPC || rc == -EDQUOT))
        cmd_message("free some space there, and run this command again; it continues where it has stopped");
    if (status == ES_EXIT_DAMAGED && is_node(path))
        cmd_message("if esdb-raftd cannot run on this store, start it with --rejoin. " ES_REJOIN_CONDITION);
    else if (status == ES_EXIT_DAMAGED && !backup)
        cmd_message("to take what is damaged from a backup: esdb-verify --repair --from-backup BACKUP STORE");
    return status;
}

static int rebuild(void) {
    const char *path;
    int status = change(esdb_rebuild);
    if (status == ES_EXIT_UNAVAILABLE && cmd_store_path(&path) == 0 && is_node(path))
        cmd_message("stop esdb-raftd before --rebuild; to heal a damaged log, leave it running and use --repair");
    return status;
}

int main(int argc, char **argv) {
    struct cmd_verification job = {0};
    struct cmd_args args;
    int status = 0;

    cmd_begin(&tool, &args, argc, argv);
    job.json = cmd_has("json");
    if (args.count > 1)
        cmd_usage_error("only one STORE is allowed");
    if (args.count == 1 && cmd_store_given())
        cmd_usage_error("the store is given both with -S and as an operand");
    if (cmd_has("from-backup") && !cmd_has("repair"))
        cmd_usage_error("--from-backup requires --repair");
    if (args.count == 1)
        cmd_set_store(args.operands[0]);
    cmd_wait_as_configured();
    if (cmd_has("repair"))
        status = repair();
    if (status == 0 && cmd_has("rebuild"))
        status = rebuild();
    if (status == 0 && cmd_has("restore-quarantined"))
        status = change(restore_quarantined);
    if (status == 0)
        status = verify(&job, cmd_has("quiet"));
    return cmd_finish(status);
}
