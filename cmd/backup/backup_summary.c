/* backup_summary.c: the summary and the warnings of esdb-backup. */
#include <inttypes.h>
#include <string.h>

#include "cmd/backup/backup_actions.h"
#include "libcore/backup/kept_backup.h"

/* All damage has one code, and the error's file says where it is: in a segment, or in the log as a whole. */
static bool is_in_log(const struct esdb_error *err) {
    const char *suffix = strrchr(err->file, '.');
    return strcmp(err->file, "log") == 0 || (suffix && strcmp(suffix, ".log") == 0);
}

int cmd_backup_report(int rc, const struct esdb_error *err) {
    int status = cmd_report(rc, err);
    if (rc == ESDB_ECORRUPT && is_in_log(err)) {
        cmd_message("to repair a store from an intact backup: esdb-verify --repair --from-backup BACKUP STORE");
        cmd_message("without one, to recover the intact events: esdb-backup restore --salvage DAMAGED TARGET");
    }
    return status;
}

static struct es_buffer *begin_record(const struct esdb_backup_result *r) {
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
    return b;
}

static void put_segments(struct cmd_out *out, const char *action, const struct esdb_backup_result *r) {
    cmd_out_printf(out, "%s: %" PRIu64 " position%s in %" PRIu64 " segment%s, %" PRIu64 " bytes (", action,
                   r->end_position, r->end_position == 1 ? "" : "s", r->segments, r->segments == 1 ? "" : "s",
                   r->bytes);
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
}

static int add_kept(void *record, const char *path) {
    es_put_string(record, NULL, path);
    return 0;
}

static int put_kept(void *out, const char *path) {
    cmd_out_text(out, "set aside: ");
    cmd_out_plain(out, fmt_text(path));
    cmd_out_text(out, ", an earlier backup that may be the only copy of some events; no erasure reaches it\n");
    return 0;
}

/* The backup is made, so a directory that cannot be listed is no failure. */
void cmd_backup_summary(const char *target, const struct esdb_backup_result *r, const struct es_backup_outcome *outcome,
                        bool json) {
    struct cmd_out *out = cmd_stdout();
    if (json) {
        struct es_buffer *b = begin_record(r);
        es_put_number(b, "archives", outcome->archives);
        es_put_array(b, "set_aside");
        (void)es_kept_backups_each(target, add_kept, b);
        es_put_array_end(b);
        cmd_print_record(b);
        return;
    }
    put_segments(out, "backed up", r);
    if (outcome->archives > 0)
        cmd_out_printf(out, ", and %zu archive%s", outcome->archives, outcome->archives == 1 ? "" : "s");
    cmd_out_text(out, "\n");
    (void)es_kept_backups_each(target, put_kept, out);
}

void cmd_restore_summary(const struct esdb_backup_result *r, bool json) {
    struct cmd_out *out = cmd_stdout();
    if (json) {
        cmd_print_record(begin_record(r));
        return;
    }
    put_segments(out, "restored", r);
    if (r->last_epoch_us) {
        char time[CMD_TIME_ROOM];
        cmd_out_printf(out, ", up to %.*s", (int)cmd_put_time(time, r->last_epoch_us), time);
    }
    if (r->erased)
        cmd_out_printf(out, ", %" PRIu64 " erased again", r->erased);
    cmd_out_text(out, "\n");
}
