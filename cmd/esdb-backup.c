/* esdb-backup: makes consistent backups of a store in use, and restores them. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/common/cmd.h"
#include "cmd/options/limit.h"
#include "cmd/select/archive_option.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/base/shell_word.h"
#include "libcore/os/calls.h"

#define KEEP_MS (7 * 86400000ull)
#define TIMEOUT_MS 120000 /* for an object of 8 MiB */

static const struct es_option options[] = {
    {0, "copy", NULL, .help = "copy all files instead of using hard links or reflinks"},
    {0, "no-archive", NULL, .help = "leave out the archives outside the store; TARGET remembers this"},
    {0, "with-archive", NULL, .help = "undo --no-archive; this is the default for a new TARGET"},
    {'o', "tar", "FILE", .help = "write a tar archive instead; - is standard output",
     .other_names = "--output --out --file -f"},
    {0, "name", "NAME", .help = "with --tar: the directory in the archive (default: that of the store)"},
    {0, "compress", "[CODEC]", "with --tar: compress it with zstd (default) or lz4, optionally with :LEVEL",
     .other_names = "--gzip --zstd -z"},
    {0, "verify", NULL, .help = "check a backup against its manifest"},
    {0, "check", "AGE", .help = "exit 9 if the store's backup is older than AGE, or lacks archives"},
    {'q', "quiet", NULL, .help = "print no summary"},
    {0, "json", NULL, .help = "print the summary as a JSON object"},
    {0},
};
static const struct es_option restore_options[] = {
    {0, "to", "WHEN", .help = "restore up to a TIME, or up to the event at pos:N; default: everything"},
    {0, "erasures", "STORE", .help = "repeat the later erasures and revocations of STORE; default: $ESDB_STORE"},
    {0, "no-erasures", NULL, .help = "do not repeat later erasures and revocations"},
    {0, "archive", "DIR", "leave out the archives that DIR has, and read them there", .flags = ES_ONCE},
    {0, "salvage", NULL, .help = "recover the intact events of a damaged backup or store"},
    {0},
};
static const struct es_option continuous_options[] = {
    {0, "follow", NULL, .help = "keep a backup up to date in TARGET: a directory, or exec:CMD"},
    {0, "once", NULL, .help = "with --follow: send what is new, and exit"},
    {0, "interval", "TIME", .help = "with --follow: how often to send; default 1s"},
    {0, "keep", "AGE", .help = "with --follow: how long the backup keeps scavenged events; default 7d"},
    {0, "timeout", "TIME", .help = "limit for each call of CMD; default 2min"},
    {0, "history", "ID", .help = "with restore or --verify: a history ID from esdb-backup list; default: the newest"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options},
                                                {"Options for restore", restore_options},
                                                {"Continuous backups", continuous_options},
                                                ES_GROUP_STORE,
                                                ES_GROUP_COLOR,
                                                ES_GROUP_WARNINGS,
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
                "restore [options] [--to WHEN] [--archive=DIR] BACKUP TARGET\n"
                "restore --salvage [options] DAMAGED TARGET",
    .summary = "make and restore backups of a store in use",
    .main_options = "no-archive follow tar verify to salvage store",
    .examples = "# later runs copy the active segment and new or rewritten ones\n"
                "esdb-backup -S shop shop.backup\n"
                "esdb-backup --verify shop.backup\n"
                "# a store as it was after the event at position 2\n"
                "esdb-backup restore --to pos:2 shop.backup before\n"
                "# archives that are in cold stay there, and take no room in the store\n"
                "mkdir -p cold && esdb-backup restore --archive=cold shop.backup small\n"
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
        "store affects the backup too: keep another one on another disk, or use --copy.\n"
        "Archives are included, also from directories outside the store; if one is lacking, the exit status is 9.\n"
        "Everything is verified as it is copied. Damage is exit 5; restore --salvage recovers the intact events.\n"
        "TARGET is replaced atomically, and only if it is a backup of the same history; otherwise exit 3.\n"
        "A restore repeats later erasures and revocations if $ESDB_STORE is the original of the backup.\n"
        "A restored store starts a new history, and cannot be merged with the original.\n"
        "--follow sends only new events, and leaves outside archives to an ordinary backup. restore, list and "
        "--verify\n"
        "read its TARGET. With 'exec:esdb-rclone REMOTE:PATH' it is on S3, SFTP or whatever else rclone reaches.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(3) | CMD_STATUS(4) | CMD_STATUS(5) |
                CMD_STATUS(9) | CMD_STATUS(6) | CMD_STATUS(7),
};

enum action { RESTORE, LIST, FORGET, CHECK, VERIFY, FOLLOW, TAR, BACK_UP };

/* The parsed command line. */
struct request {
    enum action action;
    bool quiet, json, salvage, compress, is_continuous;
    struct esdb_codec codec;
    const char *tar;
    struct cmd_progress progress;
    struct es_target backup; /* of either kind */
};

static void show_progress(void *context, uint64_t done, uint64_t total) {
    cmd_progress_update(context, done, total, true);
}

static int finish(struct request *q, int rc, const struct esdb_backup_result *r, const struct esdb_error *err) {
    cmd_progress_end(&q->progress);
    if (rc != 0)
        return q->salvage || q->is_continuous ? cmd_report(rc, err) : cmd_backup_report(rc, err);
    if (!q->quiet)
        cmd_restore_summary(r, q->json);
    return 0;
}

static int back_up(struct request *q, const char *target) {
    struct es_backup_outcome outcome = {0};
    const struct es_backup_request request = {
        .o = {.copy = cmd_has("copy"), .progress = show_progress, .context = &q->progress},
        .outside = cmd_backup_outside_archives(),
        .configured_archive = cmd_configured_archive(),
        .outcome = &outcome};
    struct esdb_backup_result r = {0};
    struct esdb_error err = {0};
    esdb *db;
    int status = cmd_open_store(ESDB_READ, &db);
    if (status != 0)
        return status;
    uint64_t began_us = cmd_backup_begin(db);
    cmd_progress_begin(&q->progress, "backed up");
    int rc = es_backup(db, target, &request, &r, &err);
    const bool is_made = rc == 0 || rc == ESDB_EINCOMPLETE;
    cmd_progress_end(&q->progress);
    if (is_made)
        es_note_backup(db, began_us, r.end_position, &outcome);
    if (is_made && !q->quiet)
        cmd_backup_summary(target, &r, &outcome, q->json);
    status = cmd_backup_report(rc, &err);
    if (es_is_full(rc))
        cmd_message("an earlier backup stays until the new one is complete: free some space on its disk, or back up to "
                    "a directory on a larger one");
    cmd_leave_store(db);
    return status;
}

static int show_loss(void *context, const struct esdb_finding *f) {
    ++*(uint64_t *)context;
    if (f->file[0])
        cmd_message("%s, offset %llu: %s", f->file, (unsigned long long)f->offset, f->text);
    else
        cmd_message("%s", f->text);
    return 0;
}

static bool is_salvage_of_store(const struct request *q) {
    esdb *db = NULL;
    const bool is_store =
        q->salvage && esdb_open(q->backup.where, ESDB_EXAMINE, &db, NULL) == 0 && es_backup_kind_of(db) == ES_NO_BACKUP;
    esdb_close(db);
    return is_store;
}

static int restore(struct request *q, const char *target) {
    struct esdb_backup_result r = {0};
    struct esdb_error err = {0};
    uint64_t losses = 0;
    const struct cmd_limit to = cmd_limit("to");
    const struct esdb_verify_options salvage = {.finding = show_loss, .context = &losses};
    const bool decides_erasures = !cmd_has("erasures") && !cmd_has("no-erasures");
    struct es_repeated repeated = {0};
    const struct es_restoring how = {.o = {cmd_has("copy"), to.position, to.until_us, cmd_text("erasures")},
                                     .salvage = q->salvage ? &salvage : NULL,
                                     .archive = cmd_text("archive"),
                                     .checks_past = true,
                                     .names_erased = !q->quiet || cmd_has("to"),
                                     .skips_erasures = cmd_has("no-erasures"),
                                     .original = decides_erasures ? cmd_store_directory_if_any() : NULL,
                                     .repeated = &repeated};
    cmd_progress_begin(&q->progress, "restored");
    int rc = es_restore_from(&q->backup, target, &how, &r, &err);
    int status = finish(q, rc == ESDB_EINCOMPLETE ? 0 : rc, &r, &err); /* the store is there all the same */
    if (es_is_full(rc))
        cmd_backup_tell_archive_option(q->backup.where, how.archive);
    if (status == 0 && decides_erasures)
        status = cmd_backup_tell_erasures(target, &repeated, is_salvage_of_store(q));
    if (status == 0 && (!q->quiet || es_is_watched()) &&
        (how.archive || es_backup_has_outside_archives(q->backup.where)))
        cmd_backup_tell_last_step(target, how.archive);
    if (status == 0 && (!q->quiet || es_is_watched()))
        cmd_backup_tell_configured(target, how.archive);
    if (rc == 0 && !es_backup_has_outside_archives(q->backup.where) &&
        !es_backup_declines_outside_archives(q->backup.where))
        cmd_backup_check_directories(target);
    if (status == 0)
        status = cmd_report(rc, &err);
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
        es_warn(ES_WARN_IGNORED_OPTION, "%s will not be compressed as its name says; use --compress=%s", q->tar,
                is_lz4 ? "lz4" : "zstd");
}

/* Returns the action. Rejects the options and operands that it does not take. */
static enum action check_form(const struct cmd_args *args, bool is_continuous) {
    const char *word = args->count > 0 ? args->operands[0] : "";
    const bool restores = strcmp(word, "restore") == 0;
    const struct form {
        bool applies;
        enum action action;
        int operands;
        const char *name, *usage, *options, *if_continuous, *if_ordinary;
    } forms[] = {
        {restores && cmd_has("salvage"), RESTORE, 3, "--salvage", "DAMAGED and TARGET",
         "salvage erasures no-erasures archive quiet json", "history", ""},
        {restores, RESTORE, 3, "restore", "BACKUP and TARGET", "to erasures no-erasures archive quiet json", "history",
         "copy"},
        /* A single operand is a directory, even if it is named list or forget. */
        {args->count > 1 && strcmp(word, "list") == 0, LIST, 2, "list", "one TARGET", "json", "", ""},
        {args->count > 1 && strcmp(word, "forget") == 0, FORGET, 3, "forget", "TARGET and HISTORY", "quiet json", "",
         ""},
        {cmd_has("check"), CHECK, 0, "--check", "no TARGET", "check quiet store", "", ""},
        {cmd_has("verify"), VERIFY, 1, "--verify", "one BACKUP", "verify quiet json", "history store", ""},
        {cmd_has("follow"), FOLLOW, 1, "--follow", "one TARGET",
         "follow once interval keep with-archive no-archive quiet json store", "", ""},
        {cmd_has("tar"), TAR, 0, "--tar", "no TARGET", "tar with-archive no-archive name compress quiet json store", "",
         ""},
        {true, BACK_UP, 1, "an ordinary backup", "one TARGET", "copy with-archive no-archive quiet json store", "", ""},
    };
    const struct form *form = forms;
    while (!form->applies)
        form++;
    if (args->count == 2 && strcmp(word, "verify") == 0)
        cmd_usage_error("unknown action 'verify'; use --verify BACKUP");
    if (!restores && cmd_was_given("archive"))
        cmd_usage_error("--archive requires restore; a backup finds the directories of archives by itself");
    if (args->count == form->operands + 1 && !cmd_was_given("store") && form->action != CHECK &&
        es_has_word(form->options, "store"))
        cmd_usage_error("%s takes %s; name the store with -S STORE", form->name, form->usage);
    if (args->count != form->operands)
        cmd_usage_error("%s takes %s", form->name, form->usage);
    for (const struct es_option_group *g = groups; g->title; g++)
        for (const struct es_option *o = g->options; o->name; o++) {
            if (!cmd_was_given(o->name) || es_has_word(form->options, o->name) ||
                es_has_word("color timeout strict no-warn", o->name))
                continue;
            if (!es_has_word(form->if_continuous, o->name) && !es_has_word(form->if_ordinary, o->name))
                cmd_usage_error("--%s cannot be used with %s", o->name, form->name);
            if (es_has_word(form->if_continuous, o->name) != is_continuous)
                cmd_usage_error("%s: --%s requires %s backup", form->name, o->name,
                                is_continuous ? "an ordinary" : "a continuous");
        }
    return form->action;
}

/* Points out operands that were probably meant as something else. */
static void check_place(const struct request *q) {
    const char *where = q->backup.where;
    struct stat st;
    bool exists = stat(where, &st) == 0, is_command = fmt_begins(where, "exec:");
    if ((q->action == RESTORE || q->action == VERIFY) && exists && S_ISREG(st.st_mode))
        cmd_usage_error("%s: not a directory; extract a tar archive first, with tar -xf", where);
    if (q->action == BACK_UP && q->is_continuous && (strchr(where, ' ') || !is_command))
        cmd_usage_error("%s: is the target of a continuous backup; use --follow, or --follow --once", where);
    if (q->action == BACK_UP && (strcmp(where, "list") == 0 || strcmp(where, "forget") == 0))
        es_warn(ES_WARN_UNNAMED, "making a backup in ./%s; the action '%s' takes a TARGET", where, where);
    bool is_remote = !exists && (is_command ? strcmp(where, "exec:") == 0 : where[strcspn(where, ":/")] == ':');
    if (is_remote && q->action != BACK_UP)
        cmd_usage_error("%s: write 'exec:esdb-rclone REMOTE:PATH' for a remote, or ./%s for a directory", where,
                        ES_SHELL_WORD(where));
    if (cmd_has("timeout") && (!is_command || !q->is_continuous || q->action == BACK_UP))
        cmd_usage_error("--timeout requires a continuous backup at exec:CMD");
}

static uint64_t parse_history(const char *text) {
    if (text && (strlen(text) != 8 || strspn(text, "0123456789abcdef") != 8 || text[0] == '0'))
        cmd_usage_error("invalid history '%s'; 'esdb-backup list TARGET' shows them", text);
    return text ? strtoull(text, NULL, 16) : 0;
}

static void parse(struct request *q, const struct cmd_args *args) {
    struct es_target *t = &q->backup;
    q->salvage = cmd_has("salvage");
    q->quiet = cmd_has("quiet");
    q->json = cmd_has("json");
    q->tar = cmd_text("tar");
    q->compress = cmd_has("compress");
    for (const struct cmd_given *g = cmd_first("compress"); g; g = cmd_next(g))
        if (g->operand_after && esdb_codec_parse(g->operand_after, &q->codec, NULL) == 0)
            cmd_usage_error("--compress: write --compress=%s", g->operand_after);
    q->codec = cmd_codec("compress");
    if (q->compress && !q->tar)
        cmd_usage_error("--compress requires --tar; a directory has the segments as they are in the store");
    cmd_require("name", "tar");
    cmd_refuse_both("no-erasures", "erasures");
    cmd_refuse_both("no-archive", "with-archive");
    cmd_refuse_both("once", "interval");
    cmd_refuse_both("history", "store");
    *t = (struct es_target){.limits.stop = CMD_STOP_FLAG, .progress = show_progress, .context = &q->progress};
    t->where = args->count > 0 ? args->operands[args->count > 1] : "";
    q->is_continuous = es_is_continuous(t->where);
    if (cmd_has("verify") && cmd_store_given() && args->count == 1 && !q->is_continuous)
        cmd_usage_error("%s: no continuous backup is there; an ordinary one is verified without --store", t->where);
    q->action = check_form(args, q->is_continuous);
    t->limits.timeout_ms = cmd_milliseconds_in("timeout", 1, 86400000, TIMEOUT_MS, "from 1ms to 24h");
    t->keep_us = cmd_value("keep", es_parse_removal_age, KEEP_MS * 1000);
    t->history = parse_history(q->action == FORGET ? args->operands[2] : cmd_text("history"));
    check_place(q);
    if (q->tar)
        apply_suffix(q);
}

int main(int argc, char **argv) {
    struct request q = {0};
    struct cmd_args args;
    int status;

    cmd_begin(&tool, &args, argc, argv);
    parse(&q, &args);
    if (q.action == RESTORE)
        status = restore(&q, args.operands[2]);
    else if (q.action == CHECK)
        status = cmd_backup_check_age(cmd_value("check", es_parse_age, 0));
    else if (q.action == LIST)
        status = cmd_backup_list(&q.backup);
    else if (q.action == FORGET)
        status = cmd_backup_forget(&q.backup);
    else if (q.action == FOLLOW)
        status = cmd_backup_follow(&q.backup);
    else if (q.action == VERIFY)
        status = q.is_continuous ? cmd_backup_drill(&q.backup) : cmd_backup_verify(q.backup.where, q.json, q.quiet);
    else if (q.action == TAR)
        status = cmd_backup_tar(q.tar, cmd_text("name"), q.compress ? &q.codec : NULL, q.json, q.quiet);
    else
        status = back_up(&q, q.backup.where);
    return cmd_finish(status);
}
