#include "cmd/common/verify_output.h"

#include <inttypes.h>

#include "cmd/select/archive_option.h"
#include "libcore/backup/backup_kind.h"

static const char *kind_name(int kind) {
    switch (kind) {
    case ESDB_FINDING_DAMAGE:
        return "damage";
    case ESDB_FINDING_TORN:
        return "torn";
    case ESDB_FINDING_DERIVED:
        return "derived";
    default:
        return "note";
    }
}

static void put_line(struct cmd_out *out, const struct esdb_finding *f) {
    cmd_out_color(out, f->kind == ESDB_FINDING_DAMAGE ? CMD_BAD : CMD_WARN);
    cmd_out_text(out, kind_name(f->kind));
    cmd_out_color(out, CMD_PLAIN);
    if (f->file[0]) {
        cmd_out_text(out, ": ");
        cmd_out_plain(out, fmt_text(f->file));
        cmd_out_printf(out, ": %" PRIu64, f->offset);
    }
    cmd_out_text(out, ": ");
    cmd_out_plain(out, fmt_text(f->text));
    cmd_out_text(out, "\n");
}

static int put_finding(void *context, const struct esdb_finding *f) {
    struct cmd_verification *v = context;
    struct cmd_out *out = cmd_stdout();
    if (v->only_log && f->file[0] && (f->kind == ESDB_FINDING_DERIVED || f->kind == ESDB_FINDING_NOTE))
        return 0;
    v->damaged += f->kind == ESDB_FINDING_DAMAGE;
    cmd_progress_end(&v->progress);
    if (v->json) {
        struct es_buffer *b = cmd_record();
        es_put_string(b, "finding", kind_name(f->kind));
        es_put_string(b, "file", f->file);
        es_put_number(b, "offset", f->offset);
        es_put_string(b, "text", f->text);
        cmd_print_record(b);
    } else {
        put_line(out, f);
    }
    if (out->terminal)
        cmd_out_flush(out);
    return 0;
}

static void show_progress(void *context, uint64_t done, uint64_t total) {
    struct cmd_verification *v = context;
    cmd_progress_update(&v->progress, done, total, true);
}

struct esdb_verify_options cmd_verification_options(struct cmd_verification *v) {
    return (struct esdb_verify_options){.finding = put_finding, .progress = show_progress, .context = v};
}

bool cmd_verification_failed(const struct cmd_verification *v, int rc) {
    return rc != 0 && !(rc == ESDB_ECORRUPT && v->damaged > 0);
}

int cmd_verify_archives(esdb *db, const struct es_audit_request *request, const struct esdb_verify_options *o,
                        struct esdb_verify_result *r, struct esdb_error *err) {
    const enum es_backup_kind kind = es_backup_kind_of(db);
    int rc = es_archives_verify(db, request, kind != ES_BACKUP_WITHOUT_ARCHIVES, o, r, err);
    if (rc == ESDB_ECORRUPT && kind == ES_NO_BACKUP) {
        cmd_out_flush(cmd_stdout());
        cmd_message(
            "put these archives back from a backup (the store's own: esdb-verify --repair --from-backup BACKUP STORE); "
            "if no copy is left, give up a missing one with esdb-archive delete --lost KEY, "
            "and a damaged one with esdb-archive delete KEY");
    }
    return rc;
}

int cmd_verify_all(esdb *db, const struct esdb_verify_options *o, struct esdb_verify_result *r,
                   struct esdb_error *err) {
    struct es_audit_request request = {.depth = ES_AUDIT_DEEP};
    const int of_log = esdb_verify(db, o, r, err);
    if (of_log != 0 && of_log != ESDB_ECORRUPT)
        return of_log;
    if (es_backup_kind_of(db) == ES_NO_BACKUP) /* a backup must be whole by itself */
        request = cmd_audit_request(NULL, ES_AUDIT_DEEP);
    request.notes_unread = !cmd_was_given("quiet"); /* a nightly job stays silent */
    const int of_archives = cmd_verify_archives(db, &request, o, r, err);
    return of_log != 0 ? of_log : of_archives;
}

void cmd_put_verdict(bool is_damaged) {
    cmd_out_color(cmd_stdout(), is_damaged ? CMD_BAD : CMD_GOOD);
    cmd_out_text(cmd_stdout(), is_damaged ? "damaged" : "ok");
    cmd_out_color(cmd_stdout(), CMD_PLAIN);
}
