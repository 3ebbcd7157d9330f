/* esdb-backup: makes consistent backups of a store in use, and restores them. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/common/cmd.h"
#include "cmd/options/limit.h"

#define KEEP_MS (7 * 86400000ull)
#define TIMEOUT_MS 120000 /* for an object of 8 MiB */

static const struct es_option options[] = {
    {0, "copy", NULL, .help = "copy all files instead of using hard links or reflinks"},
    {'o', "tar", "FILE", .help = "write a tar archive instead; - is standard output"},
    {0, "name", "NAME", .help = "with --tar: the directory in the archive (default: that of the store)"},
    {0, "compress", "[CODEC]", "with --tar: compress it with zstd (default) or lz4, optionally with :LEVEL",
     .flags = ES_NEWER},
    {0, "verify", NULL, .help = "check a backup against its manifest"},
    {0, "check", "AGE", "exit 9 if the store's backup is older than AGE", .flags = ES_NEWER},
    {'q', "quiet", NULL, .help = "print no summary"},
    {0, "json", NULL, .help = "print the summary as a JSON object"},
    {0},
};
static const struct es_option restore_options[] = {
    {0, "to", "WHEN", .help = "restore up to a TIME, or up to the event at pos:N; default: everything"},
    {0, "erasures", "STORE", .help = "reapply the erasures and revocations that STORE has recorded since"},
    {0, "salvage", NULL, "recover the intact events of a damaged backup or store", .flags = ES_NEWER},
    {0},
};
static const struct es_option continuous_options[] = {
    {0, "follow", NULL, "keep a backup up to date in TARGET: a directory, or exec:CMD", .flags = ES_NEWER},
    {0, "once", NULL, "with --follow: send what is new, and exit", .flags = ES_NEWER},
    {0, "interval", "TIME", "with --follow: how often to send; default 1s", .flags = ES_NEWER},
    {0, "keep", "AGE", "with --follow: how long to keep what scavenges remove; default 7d", .flags = ES_NEWER},
    {0, "timeout", "TIME", "limit for each call of CMD; default 2min", .flags = ES_NEWER},
    {0, "history", "ID", "with restore or --verify: one that list shows; default: the newest", .flags = ES_NEWER},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options},
                                                {"Options for restore", restore_options},
                                                {"Continuous backups", continuous_options},
                                                ES_GROUP_STORE,
                                                ES_GROUP_COLOR,
                                                {0}};
static const struct cmd_tool tool = {
    .name = "esdb-backup",
    .synopsis = "[options] TARGET\n"
                "[options] --tar FILE\n"
                "--follow [--once] [options] TARGET\n"
                "--check AGE\n"
                "list TARGET\n"
                "forget TARGET HISTORY\n"
                "--verify BACKUP\n"
                "restore [--to WHEN] [--erasures STORE] [--copy] BACKUP TARGET\n"
                "restore --salvage [--erasures STORE] DAMAGED TARGET",
    .summary = "make and restore backups of a store in use",
    .main_options = "follow tar verify to salvage quiet store",
    .examples = "# later runs copy the active segment and new or rewritten ones\n"
                "esdb-backup -S shop shop.backup\n"
                "esdb-backup --verify shop.backup\n"
                "# a store as it was after the event at position 2\n"
                "esdb-backup restore --to pos:2 shop.backup before\n"
                "# send only what is new; without --once, every second\n"
                "esdb-backup -S shop --follow --once shop.target\n"
                "esdb-backup list shop.target\n"
                "esdb-backup -S shop --check 1h\n"
                "# a single compressed file\n"
                "esdb-backup -S shop --tar shop.tar.lz4 --compress=lz4\n"
                "# to another machine\n"
                "esdb-backup -S shop --tar - | ssh backups tar -xf -",
    .notes =
        "A backup is a read-only directory in the format of a store, with everything committed when it began.\n"
        "Writers can continue meanwhile. On the same file system, sealed segments are hard links, so damage to the\n"
        "store affects the backup too: keep another one on another disk, or use --copy. Archives are not included.\n"
        "Everything is verified as it is copied. Damage is exit 5; restore --salvage recovers the intact events.\n"
        "TARGET is replaced atomically, and only if it is a backup of the same history; otherwise exit 3.\n"
        "A restored store starts a new history, and cannot be merged with the original.\n"
        "--follow sends only new events, and includes the store's own archives. Its TARGET is read by restore, list "
        "and\n"
        "--verify. With 'exec:esdb-rclone REMOTE:PATH' it is on S3, SFTP or whatever else rclone reaches.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(3) | CMD_STATUS(4) | CMD_STATUS(5) |
                CMD_STATUS(9) | CMD_STATUS(6) | CMD_STATUS(7),
};

/* The parsed command line. */
struct request {
    bool copy, verify, quiet, json, restore, has_to, salvage, compress;
    struct esdb_codec codec;
    const char *tar, *name;
    struct esdb_restore_options to;
    struct cmd_progress progress;
    bool list, forget;
    struct es_target continuous; /* target NULL: the backup is an ordinary one */
};

static void show_progress(void *context, uint64_t done, uint64_t total) {
    cmd_progress_update(context, done, total, true);
}

static int finish(struct request *q, int rc, const struct esdb_backup_result *r, const struct esdb_error *err) {
    cmd_progress_end(&q->progress);
    if (rc != 0)
        return q->salvage || q->continuous.where ? cmd_report(rc, err) : cmd_backup_report(rc, err);
    if (!q->quiet)
        cmd_backup_summary(r, q->restore, q->json);
    return 0;
}

static int back_up(struct request *q, const char *target) {
    struct esdb_backup_options o = {.copy = q->copy, .progress = show_progress, .context = &q->progress};
    struct esdb_backup_result r = {0};
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_READ, &db);
    if (status != 0)
        return status;
    cmd_backup_begin(db, q->quiet);
    cmd_progress_begin(&q->progress, "backed up");
    uint64_t began_us = es_clock_us();
    int rc = esdb_backup(db, target, &o, &r, &err);
    if (rc == 0)
        es_note_backup(db, began_us, r.end_position);
    status = finish(q, rc, &r, &err);
    cmd_leave_store(db);
    return status;
}

/* Returns 9 after a message if the store had more events at that time, which retention has also removed from the
 * backup. */
static int check_restored(const char *backup, uint64_t end_position) {
    struct esdb_error err = {0};
    esdb *db;
    int rc = esdb_open(backup, ESDB_READ, &db, &err);
    if (rc == 0) {
        rc = esdb_restorable(db, end_position, &err);
        esdb_close(db);
    }
    if (rc == 1)
        cmd_message("--to: restored without some events: %s", err.text);
    return rc == 1 ? ES_EXIT_INCOMPLETE : cmd_report(rc, &err);
}

static int is_trusted_issuer(void *context, const struct esdb_access_entry *e) {
    (void)context;
    return !e->revoked;
}

/* Warns if the restored store accepts tokens, since it cannot know what was revoked after the backup. */
static int check_revocations(const char *target) {
    struct esdb_error err = {0};
    esdb_access *access = NULL;
    esdb *db = NULL;
    int rc = esdb_open(target, ESDB_READ, &db, &err);
    if (rc == 0)
        rc = esdb_access_open(db, &access, &err);
    if (rc == 0)
        rc = esdb_access_list(access, is_trusted_issuer, NULL, &err);
    esdb_access_close(access);
    esdb_close(db);
    if (rc == 1)
        cmd_message("warning: tokens and keys that were revoked after the backup are valid again in %s; "
                    "repeat those revocations, or restore with --erasures STORE",
                    target);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

static int restore(struct request *q, const char *backup, const char *target) {
    struct esdb_backup_result r = {0};
    struct esdb_error err = {0};
    q->to.copy = q->copy;
    cmd_progress_begin(&q->progress, "restored");
    int rc = q->continuous.where ? es_continuous_restore(&q->continuous, target, &q->to, NULL, &r, &err)
                                 : esdb_restore(backup, target, &q->to, &r, &err);
    bool lacks_records = rc == ESDB_EINCOMPLETE; /* the store is there all the same */
    int status = finish(q, lacks_records ? 0 : rc, &r, &err);
    if (status == 0 && !q->to.erasures)
        cmd_backup_tell_erasures(target, !q->quiet && !q->json);
    if (status == 0 && !q->to.erasures)
        status = check_revocations(target);
    if (status == 0 && q->has_to && !q->continuous.where)
        status = check_restored(backup, r.end_position);
    return status == 0 && lacks_records ? cmd_report(rc, &err) : status;
}

static int show_loss(void *context, const struct esdb_finding *f) {
    ++*(uint64_t *)context;
    if (f->file[0])
        cmd_message("%s, offset %llu: %s", f->file, (unsigned long long)f->offset, f->text);
    else
        cmd_message("%s", f->text);
    return 0;
}

static int salvage(struct request *q, const char *damaged, const char *target) {
    struct esdb_backup_result r = {0};
    struct esdb_error err = {0};
    uint64_t losses = 0;
    const struct esdb_verify_options o = {.finding = show_loss, .context = &losses};
    cmd_progress_begin(&q->progress, "restored");
    int rc = q->continuous.where ? es_continuous_restore(&q->continuous, target, &q->to, &o, &r, &err)
                                 : esdb_salvage(damaged, target, q->to.erasures, &o, &r, &err);
    losses += rc == ESDB_EINCOMPLETE;
    int status = finish(q, rc == ESDB_EINCOMPLETE ? 0 : rc, &r, &err);
    if (status == 0 && !q->to.erasures)
        cmd_backup_tell_erasures(target, !q->quiet && !q->json);
    return status == 0 && losses > 0 ? ES_EXIT_INCOMPLETE : status;
}

/* A bare --compress takes the codec from the file's suffix. Warns if the suffix promises another content. */
static void apply_suffix(struct request *q) {
    const char *suffix = strrchr(q->tar, '.');
    bool is_lz4 = suffix && strcmp(suffix, ".lz4") == 0;
    enum esdb_codec_kind kind = is_lz4 ? ESDB_LZ4 : ESDB_ZSTD;
    if (!is_lz4 && !(suffix && strcmp(suffix, ".zst") == 0))
        return;
    if (!cmd_text("compress"))
        q->codec.kind = kind;
    if (!q->compress || q->codec.kind != kind)
        cmd_message("warning: %s will not be compressed as its name says; use --compress=%s", q->tar,
                    is_lz4 ? "lz4" : "zstd");
}

static void check_not_a_file(const char *backup) {
    struct stat st;
    if (stat(backup, &st) == 0 && S_ISREG(st.st_mode))
        cmd_usage_error("%s: not a directory; extract a tar archive first, with tar -xf", backup);
}

static void parse(struct request *q, const struct cmd_args *args) {
    q->copy = cmd_has("copy");
    q->salvage = cmd_has("salvage");
    q->verify = cmd_has("verify");
    q->quiet = cmd_has("quiet");
    q->json = cmd_has("json");
    q->tar = cmd_text("tar");
    q->name = cmd_text("name");
    q->compress = cmd_has("compress");
    for (const struct cmd_given *g = cmd_first("compress"); g; g = cmd_next(g))
        if (g->operand_after && esdb_codec_parse(g->operand_after, &q->codec, NULL) == 0)
            cmd_usage_error("--compress: write --compress=%s", g->operand_after);
    q->codec = cmd_codec("compress");
    struct cmd_limit to = cmd_limit("to");
    q->to = (struct esdb_restore_options){.to_position = to.position, .until_us = to.until_us};
    q->to.erasures = cmd_text("erasures");
    q->has_to = cmd_has("to");
    q->restore = args->count > 0 && strcmp(args->operands[0], "restore") == 0;
}

static uint64_t parse_history(const char *text) {
    if (text && (strlen(text) != 8 || strspn(text, "0123456789abcdef") != 8 || text[0] == '0'))
        cmd_usage_error("invalid history '%s'; 'esdb-backup list TARGET' shows them", text);
    return text ? strtoull(text, NULL, 16) : 0;
}

/* A single operand is a directory, even if it is named list or forget. */
static void parse_continuous(struct request *q, const struct cmd_args *args) {
    struct es_target *t = &q->continuous;
    q->list = args->count > 1 && strcmp(args->operands[0], "list") == 0;
    q->forget = args->count > 1 && strcmp(args->operands[0], "forget") == 0;
    const char *target = args->count > 0 ? args->operands[args->count > 1] : "";
    *t = (struct es_target){.limits.stop = &cmd_stopped, .progress = show_progress, .context = &q->progress};
    if (q->list || q->forget || cmd_has("follow") || ((q->restore || q->verify) && es_is_continuous(target)))
        t->where = target;
    else if (args->count == 1 && es_is_continuous(target) && (strchr(target, ' ') || !fmt_begins(target, "exec:")))
        cmd_usage_error("%s: is the target of a continuous backup; use --follow, or --follow --once", target);
    if (t->where && (strcmp(target, "exec:") == 0 || (!fmt_begins(target, "exec:") && strstr(target, "://"))))
        cmd_usage_error("%s: unsupported target; use a directory, or 'exec:esdb-rclone REMOTE:PATH'", target);
    bool is_absent = target[0] && !fmt_begins(target, "exec:") && stat(target, &(struct stat){0}) < 0;
    if (is_absent && t->where && target[strcspn(target, ":/")] == ':')
        cmd_usage_error("%s: write 'exec:esdb-rclone %s' for a remote, or ./%s for a directory", target, target,
                        target);
    if (is_absent && q->verify && cmd_store_given())
        cmd_usage_error("%s: no such backup", target);
    t->limits.timeout_ms = cmd_milliseconds_in("timeout", 1, 86400000, TIMEOUT_MS, "from 1ms to 24h");
    t->keep_us = cmd_has("keep") ? cmd_age("keep") : KEEP_MS * 1000;
    t->history = parse_history(q->forget && args->count == 3 ? args->operands[2] : cmd_text("history"));
}

static void allow_only(const char *what, const char *allowed) {
    for (const struct es_option_group *g = groups; g->title; g++)
        for (const struct es_option *o = g->options; o->name; o++)
            if (cmd_was_given(o->name) && !es_has_word(allowed, o->name) && strcmp(o->name, "color") != 0)
                cmd_usage_error("--%s cannot be used with %s", o->name, what);
}

static void check_continuous(const struct request *q, const struct cmd_args *args) {
    const struct {
        bool applies;
        int operands;
        const char *name, *usage, *options;
    } forms[] =
        {
            {cmd_has("check"), 0, "--check", "no TARGET", "check quiet store"},
            {q->list, 2, "list", "one TARGET", "json timeout"},
            {q->forget, 3, "forget", "TARGET and HISTORY", "quiet json timeout"},
            {q->restore && q->salvage, 3, "--salvage", "DAMAGED and TARGET",
             "salvage erasures quiet json timeout history"},
            {q->restore, 3, "restore from such a target", "BACKUP and TARGET",
             "to erasures quiet json timeout history"},
            {q->verify, 1, "--verify", "one BACKUP", "verify quiet json timeout history store"},
            {true, 1, "--follow", "one TARGET", "follow once interval keep quiet json timeout store"},
        },
      *form = forms;
    while (!form->applies)
        form++;
    if (args->count != form->operands)
        cmd_usage_error("%s: expected %s", form->name, form->usage);
    allow_only(form->name, form->options);
    cmd_refuse_both("once", "interval");
    if (cmd_has("history") && cmd_store_given())
        cmd_usage_error("--history cannot be used with --store");
    if (cmd_has("timeout") && !fmt_begins(q->continuous.where, "exec:"))
        cmd_usage_error("--timeout requires a target of the form exec:CMD");
}

/* Rejects invalid combinations of options and operands. */
static void check(const struct request *q, const struct cmd_args *args) {
    static const char *const not_for_restore[] = {"tar", "name", "verify", "store"};
    if (cmd_first_of(continuous_options))
        cmd_usage_error("%s can only be used with a continuous backup (--follow)",
                        cmd_first_of(continuous_options)->option);
    if (q->restore && args->count != 3)
        cmd_usage_error("restore: expected BACKUP and TARGET");
    for (size_t i = 0; q->restore && i < sizeof not_for_restore / sizeof *not_for_restore; i++)
        if (cmd_was_given(not_for_restore[i]))
            cmd_usage_error("--%s cannot be used with restore", not_for_restore[i]);
    if (!q->restore && cmd_first_of(restore_options))
        cmd_usage_error("%s can only be used with restore", cmd_first_of(restore_options)->option);
    if (q->salvage && (q->has_to || q->copy))
        cmd_usage_error("--salvage cannot be used with --to or --copy");
    if (q->verify && (q->tar || q->name || q->copy || cmd_store_given()))
        cmd_usage_error("--verify can only be combined with --json and --quiet");
    if (q->verify && args->count != 1)
        cmd_usage_error("--verify: missing BACKUP");
    if (q->tar && args->count > 0)
        cmd_usage_error("--tar and TARGET are mutually exclusive");
    if (q->tar && q->copy)
        cmd_usage_error("--copy cannot be used with --tar");
    cmd_require("name", "tar");
    if (q->compress && !q->tar)
        cmd_usage_error("--compress requires --tar; a directory has the segments as they are in the store");
    if (!q->tar && args->count == 0)
        cmd_usage_error("missing TARGET");
    if (args->count == 2 && strcmp(args->operands[0], "verify") == 0)
        cmd_usage_error("unknown action 'verify'; use --verify BACKUP");
    if (!q->restore && !q->verify && args->count > 1)
        cmd_usage_error("only one TARGET is allowed (for a backup named 'restore', use ./restore)");
}

int main(int argc, char **argv) {
    struct request q = {0};
    struct cmd_args args;
    int status;

    cmd_begin(&tool, &args, argc, argv);
    parse(&q, &args);
    parse_continuous(&q, &args);
    (q.continuous.where || cmd_has("check") ? check_continuous : check)(&q, &args);
    if (q.restore || q.verify)
        check_not_a_file(args.operands[q.restore ? 1 : 0]);
    if (q.tar)
        apply_suffix(&q);
    if (q.restore)
        status = (q.salvage ? salvage : restore)(&q, args.operands[1], args.operands[2]);
    else if (cmd_has("check"))
        status = cmd_backup_check_age(cmd_value("check", es_parse_age, 0));
    else if (q.list)
        status = cmd_backup_list(&q.continuous);
    else if (q.forget)
        status = cmd_backup_forget(&q.continuous);
    else if (q.continuous.where)
        status = (q.verify ? cmd_backup_drill : cmd_backup_follow)(&q.continuous);
    else if (q.verify)
        status = cmd_backup_verify(args.operands[0], q.json, q.quiet);
    else if (q.tar)
        status = cmd_backup_tar(q.tar, q.name, q.compress ? &q.codec : NULL, q.json, q.quiet);
    else
        status = back_up(&q, args.operands[0]);
    return cmd_finish(status);
}
