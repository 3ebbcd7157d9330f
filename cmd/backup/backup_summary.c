/* backup_summary.c: the summary and the warnings of esdb-backup. */
#include <inttypes.h>
#include <string.h>

#include "cmd/backup/backup_actions.h"
#include "libcore/backup/comparing.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/wait.h"
#include "libcore/files/lock_probe.h"
#include "libcore/ops/own_node.h"

#define CONFIRM_MS 5000

static int tell_place(void *context, const char *where) {
    (void)context;
    cmd_message("the archives in %s are not checked, and are not part of a backup; copy them separately", where);
    return 0;
}

void cmd_backup_tell_places(esdb *db) {
    (void)esdb_archive_places(db, NULL, tell_place, NULL, NULL);
}

/* Makes the events of a killed writer visible. Events that another process is still syncing have not been acknowledged, so a backup
 * is complete without them. */
static int include_left_events(esdb *db, struct esdb_error *err) {
    const bool were_fixed = es_fix_wait_limits(true);
    const int rc = esdb_confirm(db, CONFIRM_MS, err);
    es_fix_wait_limits(were_fixed);
    return rc == ESDB_EUNAVAILABLE && es_lock_is_held(db, ES_LOCK_SYNC) ? 0 : rc;
}

uint64_t cmd_backup_begin(esdb *db, bool quiet) {
    struct esdb_error err = {0};
    uint64_t complete_us = es_clock_us();
    if (es_own_node_catch_up(db, &err) != 0) {
        es_warn(ES_WARN_STALE_NODE, ES_STALE_BACKUP_WARNING, err.text);
        complete_us = 0;
    } else if (!es_is_node(db) && include_left_events(db, &err) < 0) {
        es_warn(ES_WARN_STALE_NODE, "the backup may lack the newest events: %s", err.text);
    }
    if (!quiet)
        cmd_backup_tell_places(db);
    return complete_us;
}

int cmd_backup_report(int rc, const struct esdb_error *err) {
    int status = cmd_report(rc, err);
    if (rc == ESDB_ECORRUPT && strstr(err->file, "log")) {
        cmd_message("to repair a store from an intact backup: esdb-verify --repair --from-backup BACKUP STORE");
        cmd_message("without one, to recover the intact events: esdb-backup restore --salvage DAMAGED TARGET");
    }
    return status;
}

static void print_record(const struct esdb_backup_result *r) {
    struct es_buffer *b = cmd_record();
    es_put_number(b, "end_position", r->end_position);
    es_put_number(b, "last_epoch_us", r->last_epoch_us);
    es_put_number(b, "segments", r->segments);
    es_put_number(b, "bytes", r->bytes);
    es_put_number(b, "kept", r->kept);
    es_put_number(b, "linked", r->linked);
    es_put_number(b, "cloned", r->cloned);
    es_put_number(b, "copied", r->copied);
    es_put_number(b, "new_bytes", r->new_bytes);
    es_put_bool(b, "incremental", r->incremental);
    es_put_number(b, "erased", r->erased);
    cmd_print_record(b);
}

void cmd_backup_summary(const struct esdb_backup_result *r, bool is_restore, bool json) {
    struct cmd_out *out = cmd_stdout();
    if (json) {
        print_record(r);
        return;
    }
    cmd_out_printf(out, "%s: %" PRIu64 " position%s in %" PRIu64 " segment%s, %" PRIu64 " bytes (",
                   is_restore ? "restored" : "backed up", r->end_position, r->end_position == 1 ? "" : "s", r->segments,
                   r->segments == 1 ? "" : "s", r->bytes);
    const struct {
        uint64_t n;
        const char *how;
    } parts[] = {{r->kept, "kept"}, {r->linked, "linked"}, {r->cloned, "cloned"}, {r->copied, "copied"}};
    const char *comma = "";
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (parts[i].n) {
            cmd_out_printf(out, "%s%" PRIu64 " %s", comma, parts[i].n, parts[i].how);
            comma = ", ";
        }
    cmd_out_text(out, ")");
    if (is_restore && r->last_epoch_us) {
        char time[CMD_TIME_ROOM];
        cmd_out_printf(out, ", up to %.*s", (int)cmd_put_time(time, r->last_epoch_us), time);
    }
    if (r->erased)
        cmd_out_printf(out, ", %" PRIu64 " erased again", r->erased);
    cmd_out_text(out, "\n");
}

void cmd_backup_tell_erasures(const char *target, bool has_summary) {
    const char *original = cmd_store_directory_if_any();
    enum es_erased_data data = original ? es_compare_erasures(original, target) : ES_ERASED_DATA_UNKNOWN;
    if (data == ES_ERASED_DATA_BACK)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "data that was erased from %s is back in %s; remove %s, and restore with --erasures %s", original,
                target, target, ES_SHELL_WORD(original));
    else if (data == ES_ERASED_DATA_UNKNOWN && has_summary)
        cmd_out_text(cmd_stdout(),
                     "if anything was erased after the backup, it is back; --erasures STORE prevents that\n");
}
