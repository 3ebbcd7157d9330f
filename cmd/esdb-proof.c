/* esdb-proof: signs checkpoints of a store's history, verifies it against them, and proves single events. */
#include "cmd/common/cmd.h"
#include "cmd/options/action.h"
#include "cmd/options/long_running.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consistency.h"
#include "libcore/proof/proofs.h"

static const struct es_option options[] = {
    {0, "key", "FILE", "sign with this key file, from esdb-token keygen", .actions = "checkpoint"},
    {0, "new-history", NULL, "sign even if the key has signed another history", .actions = "checkpoint"},
    {0, "signer", "DID", "the public key that you trust; repeatable", .actions = "verify and check",
     .other_names = "--public-key"},
    {0, "checkpoint", "FILE", "prove against this signed checkpoint; default: the newest", .flags = ES_ONCE,
     .actions = "prove"},
    {0, "extends", "FILE", "the earlier checkpoint of a consistency proof", .flags = ES_ONCE,
     .actions = "prove and check"},
    {0, "archive", "WHERE", "a directory, exec:CMD or file:URL; default: all of the store's directories",
     .flags = ES_ONCE, .actions = "verify and prove"},
    {0, "json", NULL, "print JSON objects, even on a terminal", .actions = "verify"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_WARNINGS, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-proof",
    .synopsis = "start\n"
                "checkpoint --key FILE [--new-history]\n"
                "verify --signer DID [options] CHECKPOINT...\n"
                "prove [options] EVENT_ID|pos:N|--extends CHECKPOINT\n"
                "check --signer DID [--extends CHECKPOINT] FILE",
    .summary = "prove that the history was not changed",
    .main_options = "key signer checkpoint extends store",
    .examples = "esdb-proof start && did=$(esdb-token keygen log.key)\n"
                "esdb-proof checkpoint --key log.key >monday\n"
                "esdb-proof verify --signer \"$did\" monday\n"
                "# one event, for somebody without the store\n"
                "esdb-proof prove pos:0 >first.tlog-proof\n"
                "esdb-proof check --signer \"$did\" first.tlog-proof",
    .notes =
        "start turns proofs on permanently. Give signed checkpoints to somebody else:\n"
        "they protect the history only from those who cannot replace them. verify exits 5 if anything before them was\n"
        "changed, and lists recorded removals, such as erasures. check needs no store, and prints what is proven.\n"
        "--signer also takes a file of public keys, and a CHECKPOINT file of verify may hold several.",
    .groups = groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(9) | CMD_STATUS(10),
};

enum action { START, CHECKPOINT, VERIFY, PROVE, CHECK };
static const char *const actions[] = {"start", "checkpoint", "verify", "prove", "check"};

static struct {
    enum action action;
    char **operands; /* after the action */
    size_t count;
    struct es_proof_file proof, old, checkpoint;
    struct es_buffer checkpoints; /* of struct es_proof_file, to verify */
    struct es_buffer signers;     /* of char *, the last of which is NULL */
    struct esdb_text id;
    struct esdb_query event;
    struct es_buffer out, verdict;
} request;

static void select_event(const char *operand) {
    struct esdb_query *q = &request.event;
    esdb_query_init(q);
    q->flags = ESDB_ALL;
    if (!fmt_begins(operand, "pos:")) {
        request.id = fmt_text(operand);
        q->ids = &request.id;
        q->id_count = 1;
    } else if (cmd_parse_position(operand, &q->from_position)) {
        q->to_position = q->from_position;
        q->flags |= ESDB_WITH_SYSTEM;
    } else {
        cmd_usage_error("prove: '%s' is not a position", operand);
    }
}

static void take_arguments(const struct cmd_args *args) {
    static const char *const operands[] = {[VERIFY] = "CHECKPOINT", [PROVE] = "EVENT_ID or pos:N", [CHECK] = "FILE"};
    const enum action action = (enum action)CMD_FIND_ACTION(args, actions);
    const size_t wanted = operands[action] && !(action == PROVE && cmd_has("extends"));
    const bool takes_files = action == VERIFY || action == CHECK;
    request.action = action;
    request.count = (size_t)args->count - 1;
    cmd_check_action_options(actions[action]);
    cmd_refuse_both("extends", "archive");
    if (request.count < wanted)
        cmd_usage_error("%s: missing %s", actions[action], operands[action]);
    if (request.count > wanted && action != VERIFY)
        cmd_usage_error("%s: unexpected argument '%s'", actions[action], args->operands[wanted + 1]);
    if (action == CHECKPOINT && !cmd_has("key"))
        cmd_usage_error("checkpoint: missing --key FILE");
    if (takes_files && !cmd_has("signer"))
        cmd_usage_error("%s: missing --signer DID, the public key of the checkpoints", actions[action]);
    if (action == CHECK && cmd_was_given("store"))
        cmd_usage_error("check uses no store; verify does");
    if (action == PROVE && wanted)
        select_event(args->operands[1]);
    request.old.name = cmd_text("extends");
    request.checkpoint.name = cmd_text("checkpoint");
    request.operands = args->operands + 1;
    request.proof.name = action == CHECK ? request.operands[0] : NULL;
}

static int read_signers(struct esdb_error *err) {
    const char *const end = NULL;
    int rc = 0;
    for (const struct cmd_given *g = cmd_first("signer"); rc == 0 && g; g = cmd_next(g))
        rc = es_signers_read(g->value, &request.signers, err);
    return rc < 0 ? rc : es_buffer_add(&request.signers, &end, sizeof end);
}

static int read_files(esdb *db, struct esdb_error *err) {
    int rc = read_signers(err);
    if (rc == 0 && request.old.name)
        rc = es_proof_file_given(&request.old, err);
    if (rc == 0 && request.proof.name)
        rc = es_proof_file_given(&request.proof, err);
    for (size_t i = 0; rc == 0 && request.action == VERIFY && i < request.count; i++)
        rc = es_checkpoints_read(request.operands[i], &request.checkpoints, err);
    if (rc < 0 || request.action != PROVE)
        return rc;
    if (request.checkpoint.name)
        return es_proof_file_given(&request.checkpoint, err);
    request.checkpoint.name = "the newest checkpoint";
    return es_proofs_newest(db, &request.checkpoint.text, err);
}

static bool is_for_people(void) {
    return cmd_stdout()->terminal && !cmd_has("json");
}

static void print_verdict(void) {
    const struct esdb_text verdict = cmd_buffer_text(&request.verdict);
    cmd_out_plain(cmd_stdout(), verdict.len > 0 ? verdict : FMT_TEXT("No verdict: the store could not be checked."));
    cmd_out_text(cmd_stdout(), "\n");
}

static void print_finding(const char *result, const char *text, struct esdb_text members) {
    struct cmd_out *out = cmd_stdout();
    if (is_for_people()) {
        cmd_out_printf(out, "%s: ", result);
        cmd_out_plain(out, fmt_text(text));
        cmd_out_text(out, "\n");
        return;
    }
    struct es_buffer *record = cmd_record();
    es_put_string(record, "result", result);
    es_put_string(record, "text", text);
    if (members.len > 0)
        es_buffer_printf(record, ",%.*s", (int)members.len, members.at);
    cmd_print_record(record);
}

static int act(esdb *db, struct esdb_error *err) {
    struct es_audit audit = {.checkpoints = (void *)request.checkpoints.at,
                             .count = request.checkpoints.len / sizeof *audit.checkpoints,
                             .signers = (void *)request.signers.at,
                             .report = print_finding};
    const struct es_proof_file *old = request.old.name ? &request.old : NULL;
    if (request.action == START)
        return es_proofs_start(db, err);
    if (request.action == CHECKPOINT)
        return es_proofs_sign(db, cmd_text("key"), cmd_has("new-history"), &request.out, err);
    if (request.action == CHECK)
        return es_proof_check(&request.proof, old, audit.signers, &request.out, err);
    int rc = cmd_archive_open_for_reader(db, cmd_archive_where("archive"), &audit.archives, err);
    if (rc == 0 && request.action == VERIFY)
        rc = es_proofs_verify(db, &audit, &request.verdict, err);
    else if (rc == 0)
        rc = es_prove(audit.archives, &request.event, old, &request.checkpoint, &request.out, err);
    esdb_archive_close(audit.archives);
    return rc;
}

int main(int argc, char **argv) {
    static const unsigned modes[] = {
        [START] = ESDB_APPEND, [CHECKPOINT] = ESDB_APPEND, [VERIFY] = ESDB_EXAMINE, [PROVE] = ESDB_READ};
    struct esdb_error err = {0};
    struct cmd_args args;
    esdb *db = NULL;

    cmd_begin(&tool, &args, argc, argv);
    take_arguments(&args);
    cmd_wait_as_configured();
    int status = request.action == CHECK ? 0 : cmd_open_directory(modes[request.action], &db);
    if (status != 0)
        return cmd_finish(status);
    if (request.action == VERIFY)
        (void)cmd_warn_if_stale(db); /* only the warning is wanted */
    int rc = request.action == PROVE ? cmd_wait_in_touch(db, &err) : 0;
    if (rc == 0)
        rc = read_files(db, &err);
    if (rc == 0)
        rc = act(db, &err);
    if (rc == 0)
        cmd_out_stored_lines(cmd_stdout(), cmd_buffer_text(&request.out));
    cmd_out_flush(cmd_stdout());
    esdb_close(db);
    status = cmd_report(rc, &err);
    if (request.action == VERIFY && is_for_people())
        print_verdict();
    return cmd_finish(status);
}
