/* esdb-crypt: encrypts fields of JSON lines with a key for each subject, and destroys such keys. */
#include <signal.h>

#include "cmd/crypt/crypt.h"
#include "cmd/options/action.h"
#include "format/text/hex.h"
#include "format/text/utf8.h"

static const struct es_option options[] = {
    {0, "keys", "DIR", .help = "the key directory (default: $ESDB_CRYPT_KEYS)"},
    {0, "master", "FILE", .help = "the master key (default: $ESDB_CRYPT_MASTER)"},
    {0, "subject", "PATH", "the id of the person whose fields follow; repeatable", .actions = "encrypt",
     .other_names = "--user"},
    {0, "field", "PATH", "encrypt this value; repeatable", .actions = "encrypt"},
    {0, "optional", "PATH", "the same for a value that may be absent", .actions = "encrypt"},
    {0, "force", NULL, "with destroy: even if the subject has no key here", .actions = "destroy"},
    {0, "reason", "TEXT", "with destroy: print receipts that give this reason", .actions = "destroy"},
    {0, "dry-run", NULL, "with destroy: only show what would be destroyed", .actions = "destroy"},
    {0, "json", NULL, "print JSON objects, even on a terminal", .actions = "list, destroy and rotate"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_WARNINGS, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-crypt",
    .synopsis = "keygen | rotate NEW_MASTER\nencrypt --subject PATH --field PATH... | decrypt\ndestroy SUBJECT... | "
                "list [SUBJECT...]",
    .summary = "encrypt personal data, and forget it by destroying its key",
    .main_options = "keys master subject field optional force",
    .examples = "esdb-crypt encrypt --subject .data.user --field .data.email <in | esdb-append\n"
                "esdb-read --all | esdb-crypt decrypt\n"
                "esdb-crypt destroy --dry-run u-7\n"
                "esdb-crypt destroy --reason 'request 17' u-7 |\n"
                "    esdb-append --skip-known erasures",
    .notes = "keygen creates the key directory and the master key; rotate changes the latter.\n"
             "encrypt stops with status 9 at a line that has nearly the path of --optional.\n"
             "If a key was destroyed, decrypt prints null, and encrypt stops with status 3.\n"
             "Ciphertext stays as it is if its key is missing (status 4) or it was altered (5).",
    .groups = groups,
    .statuses = (CMD_STATUS_SELECT | CMD_STATUS(3) | CMD_STATUS(9)) & ~CMD_STATUS(6),
};

enum action { KEYGEN, ENCRYPT, DECRYPT, DESTROY, LIST, ROTATE };
static const char *const actions[] = {"keygen", "encrypt", "decrypt", "destroy", "list", "rotate"};

static const char *place(const char *option, const char *variable) {
    const char *path = cmd_has(option) ? cmd_text(option) : getenv(variable);
    if (!path || !*path)
        cmd_usage_error("missing --%s or $%s", option, variable);
    return path;
}

/* Visits the keys of the subjects or, without any, all. Returns the highest exit status. */
static int visit_keys(crypt_visit *visit, char **subjects, int count) {
    struct es_buffer names = {0};
    int worst = 0;
    if (count == 0)
        cmd_crypt_names(&names);
    for (int i = 0; i < count; i++) {
        unsigned char hash[CRYPT_HASH_SIZE];
        if (!cmd_crypt_is_subject(fmt_text(subjects[i])))
            cmd_usage_error("subject number %d must have " CRYPT_SUBJECT_RULE, i + 1);
        cmd_crypt_hash(fmt_text(subjects[i]), hash);
        fmt_hex_print(hash, sizeof hash, cmd_crypt_room(&names, CRYPT_NAME_ROOM));
        names.len += CRYPT_NAME_ROOM;
    }
    for (size_t i = 0; i < names.len / CRYPT_NAME_ROOM; i++) {
        int status = esdb_exit_status(visit(names.chars + i * CRYPT_NAME_ROOM, count ? subjects[i] : NULL));
        worst = MAX(worst, status);
    }
    es_buffer_release(&names);
    return worst;
}

static int run(enum action action, char **operands, int count) {
    const char *keys = place("keys", "ESDB_CRYPT_KEYS"), *master = place("master", "ESDB_CRYPT_MASTER");
    if (action == KEYGEN) {
        cmd_crypt_create(keys, master);
        return 0;
    }
    if (action == ROTATE) {
        cmd_crypt_begin_rotation(keys, master, operands[0]);
        int status = visit_keys(cmd_crypt_rewrap, NULL, 0);
        cmd_crypt_end_rotation();
        return status;
    }
    cmd_crypt_open(keys, master);
    if (action == DESTROY) { /* all of them before any is listed, since the reader may leave */
        signal(SIGPIPE, SIG_IGN);
        int status = visit_keys(cmd_crypt_destroy, operands, count);
        const bool gives_receipts = cmd_has("reason") && !cmd_has("dry-run");
        /* This fails only for the subjects that the destruction has reported, or that --force --dry-run accepts. */
        (void)visit_keys(gives_receipts ? cmd_crypt_receipt : cmd_crypt_list, operands, count);
        return status;
    }
    if (action == LIST)
        return visit_keys(cmd_crypt_list, operands, count);
    return cmd_crypt_filter(action == ENCRYPT ? cmd_crypt_encrypt : cmd_crypt_decrypt);
}

static void check_reason(struct esdb_text reason) {
    if (reason.len == 0 || !fmt_utf8_valid(reason.at, reason.len, NULL))
        cmd_usage_error("--reason must be UTF-8, and not empty");
}

int main(int argc, char **argv) {
    struct cmd_args args;

    cmd_begin(&tool, &args, argc, argv);
    enum action action = CMD_FIND_ACTION(&args, actions);
    int count = args.count - 1;

    cmd_check_action_options(actions[action]);
    if (count == 0 && (action == DESTROY || action == ROTATE))
        cmd_usage_error("%s: missing %s", actions[action], action == DESTROY ? "SUBJECT" : "NEW_MASTER");
    if (action != DESTROY && action != LIST && count > (action == ROTATE ? 1 : 0))
        cmd_usage_error("%s: too many arguments", actions[action]);
    if (cmd_has("reason"))
        check_reason(fmt_text(cmd_text("reason")));
    if (action == ENCRYPT)
        cmd_crypt_take_fields();
    if (sodium_init() < 0)
        return cmd_report(-EIO, NULL);
    return cmd_finish(run(action, args.operands + 1, count));
}
