/* esdb-token: makes keys, and issues, verifies and revokes capability tokens. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/token/token.h"

static const struct es_option signing_options[] = {
    {0, "key", "FILE", "sign with this key file (default: $ESDB_KEY_FILE)", .actions = "issue delegate"},
    {0, "allow", "ACTION=RESOURCE", "add a grant; repeatable (default: all of the key's delegation)",
     .actions = "issue delegate", .other_names = "--scope --grant"},
    {0, "ttl", "DURATION", "lifetime, such as 90s, 15m, 12h or 30d (default: 15m)", .actions = "issue delegate",
     .other_names = "--expires --expires-in --lifetime"},
    {0, "not-before", "TIME", "begin the lifetime at TIME (default: now)", .actions = "issue delegate"},
    {0, "facts", "JSON", "add an object with notes of your own", .actions = "issue delegate"},
    {0, "to", "DID", "with delegate: the key that receives the grants", .actions = "delegate"},
    {0},
};
static const struct es_option verify_options[] = {
    {0, "action", "ACTION", "also require that the token allows this action", .actions = "verify"},
    {0, "resource", "RESOURCE", "on this stream or subscription, or on all that a pattern can match",
     .actions = "verify"},
    {0, "at", "TIME", "compare the token's lifetime with TIME (default: now)", .actions = "verify"},
    {0},
};
static const struct es_option trust_options[] = {
    {0, "max-ttl", "DURATION", "the longest token lifetime to accept (default: 1d)", .actions = "trust"},
    {0, "remove", NULL, "stop trusting the issuer", .actions = "trust"},
    {0},
};
static const struct es_option revoke_options[] = {
    {0, "reason", "TEXT", "with revoke: record why", .actions = "revoke"},
    {0, "all", NULL, "with revocations: include tokens that have expired", .actions = "revocations"},
    {0},
};
static const struct es_option options[] = {
    {0, "json", NULL, "print JSON objects, even on a terminal",
     .actions = "keygen issue delegate inspect verify trust revocations"},
    ES_TABLE_OPTIONS("trust revocations"),
    {0},
};
static const struct es_option warning_options[] = {
    {0, "no-warn", "NAME", "with stale-node: answer even on a node that is out of touch", ES_OPT_NO_WARN,
     .flags = ES_REPEATS},
    {0},
};
static const struct es_option_group groups[] = {{"Options for issue and delegate", signing_options},
                                                {"Options for verify", verify_options},
                                                {"Options for trust", trust_options},
                                                {"Options for revoke and revocations", revoke_options},
                                                {"Options for actions that print", options},
                                                ES_GROUP_STORE,
                                                ES_GROUP_COLOR,
                                                {"Warnings", warning_options},
                                                {0}};
static const struct cmd_tool tool = {
    .name = "esdb-token",
    .synopsis = "keygen FILE\n"
                "issue [options] [--allow ACTION=RESOURCE]...\n"
                "delegate [options] --to DID [--allow ACTION=RESOURCE]...\n"
                "inspect [FILE]\n"
                "verify [--action ACTION --resource RESOURCE] [FILE]\n"
                "trust [--max-ttl DURATION|--remove] [DID...]\n"
                "revoke [--reason TEXT] DID|ID|TOKEN|FILE...\n"
                "revocations [--all|DID...|ID...]",
    .summary = "issue, verify and revoke capability tokens",
    .main_options = "key allow ttl to action resource reason store",
    .lists = "trust revocations",
    .examples = "# Make a key, and let the store trust it\n"
                "esdb-token keygen admin.key | xargs esdb-token trust\n"
                "# Allow reading orders for an hour\n"
                "esdb-token issue --key admin.key --allow 'stream/read=order-*' --ttl 1h >token\n"
                "esdb-token inspect token\n"
                "esdb-token verify --action stream/read --resource order-1 token\n"
                "# Let a service sign its own tokens for 90 days\n"
                "did=$(esdb-token keygen shop.key)\n"
                "esdb-token delegate --key admin.key --to \"$did\" --ttl 90d \\\n"
                "    --allow 'stream/*=order-*' >>shop.key\n"
                "esdb-token issue --key shop.key >shop.token\n"
                "# Revoke a token and a key\n"
                "esdb-token revoke --reason leaked token \"$did\"\n"
                "esdb-token revocations",
    .notes = "Actions on:\n"
             "  streams        stream/read, stream/append, stream/delete, snapshot/read, snapshot/write\n"
             "  subscriptions  subscription/read, subscription/consume, subscription/manage\n"
             "  'store'        store/read, admin/schema, admin/link, admin/erase, admin/scavenge\n"
             "\n"
             "An action or resource may end in '*'. '*=*' allows everything but the admin actions, each of which must\n"
             "be named. No grant covers system streams.\n"
             "issue and delegate work without the store's directory: -S esdb://STORE-ID.\n"
             "Tokens are secrets: inspect and verify read them from FILE or standard input.\n"
             "trust without DID lists the trusted issuers. verify exits with status 7 if it refuses the token.\n"
             "revocations exits with status 4 if a given DID or ID is not revoked.",
    .groups = groups,
    .statuses = CMD_STATUS_APPEND | CMD_STATUS(4),
};

static const struct action {
    const char *name;
    int (*run)(const struct token_request *r);
    int max;              /* number of operands */
    const char *required; /* the first operand; NULL: it is optional */
} actions[] = {
    {"keygen", cmd_token_keygen, 1, "FILE"},
    {"issue", cmd_token_issue, 0, NULL},
    {"delegate", cmd_token_issue, 0, NULL},
    {"inspect", cmd_token_inspect, 1, NULL},
    {"verify", cmd_token_verify, 1, NULL},
    {"trust", cmd_token_trust, INT_MAX, NULL},
    {"revoke", cmd_token_revoke, INT_MAX, "DID, ID, TOKEN or FILE"},
    {"revocations", cmd_token_revocations, INT_MAX, NULL},
};

static uint64_t parse_duration(const struct cmd_given *g) {
    static const struct es_unit units[] = {{"", 1},      {"s", 1},      {"m", 60},       {"min", 60}, {"h", 3600},
                                           {"d", 86400}, {"w", 604800}, {"y", 31557600}, {0}};
    uint64_t seconds;

    if (strspn(g->value, "0123456789") <= 10 && es_scaled_parse(g->value, units, false, &seconds) &&
        seconds >= ESDB_TOKEN_TTL_MIN)
        return seconds;
    cmd_usage_error("%s: '%s' is not a duration of at least 60s, such as 15m, 12h or 30d", g->option, g->value);
}

static uint64_t parse_time(const struct cmd_given *g) {
    uint64_t seconds = cmd_value_of(g, es_parse_time) / 1000000;

    return seconds ? seconds : 1; /* 0 would mean "now" */
}

static void add_grant(struct token_request *r, const struct cmd_given *g) {
    static char action_names[ESDB_TOKEN_GRANTS_MAX][32];
    size_t n = r->signing.grant_count++, len = strcspn(g->value, "=");

    if (n == ESDB_TOKEN_GRANTS_MAX)
        cmd_usage_error("--allow: a token can have at most %d grants", ESDB_TOKEN_GRANTS_MAX);
    if (len == 0 || len >= sizeof *action_names || !g->value[len] || !g->value[len + 1])
        cmd_usage_error("--allow: '%s' is not ACTION=RESOURCE, such as 'stream/read=order-*'", g->value);
    memcpy(action_names[n], g->value, len);
    r->grants[n] = (struct esdb_grant){action_names[n], g->value + len + 1};
}

static void take_options(struct token_request *r) {
    r->json = cmd_records_wanted();
    r->remove = cmd_has("remove");
    r->all = cmd_has("all");
    r->key_file = cmd_text("key");
    r->signing.facts = fmt_text(cmd_text("facts"));
    r->signing.delegate_to = cmd_text("to");
    r->action = cmd_text("action");
    r->resource = cmd_text("resource");
    r->reason = cmd_text("reason");
    for (const struct cmd_given *g = cmd_first("allow"); g; g = cmd_next(g))
        add_grant(r, g);
    for (const struct cmd_given *g = cmd_first("ttl"); g; g = cmd_next(g))
        r->signing.ttl = parse_duration(g);
    for (const struct cmd_given *g = cmd_first("max-ttl"); g; g = cmd_next(g))
        r->max_ttl = parse_duration(g);
    for (const struct cmd_given *g = cmd_first("not-before"); g; g = cmd_next(g))
        r->signing.not_before = parse_time(g);
    for (const struct cmd_given *g = cmd_first("at"); g; g = cmd_next(g))
        r->at = parse_time(g);
}

int main(int argc, char **argv) {
    struct token_request r = {0};
    struct cmd_args args;

    cmd_begin(&tool, &args, argc, argv);
    take_options(&r);
    if (args.count > 0 && cmd_token_is_text(args.operands[0])) /* a message must not repeat it */
        args.count = 0;
    const struct action *action = &actions[CMD_FIND_ACTION(&args, actions)];

    r.operands = args.operands + 1;
    r.count = args.count - 1;
    r.signing.grants = r.grants;
    if (cmd_foreign_option(action->name))
        cmd_usage_error("%s does not take this option; see --help", action->name);
    if (strcmp(action->name, "delegate") == 0 && !r.signing.delegate_to)
        cmd_usage_error("delegate: missing --to DID");
    if (action->required && r.count == 0)
        cmd_usage_error("%s: missing %s", action->name, action->required);
    if (cmd_has("output") && r.count > 0)
        cmd_usage_error("%s: --output is for the list, which takes no arguments", action->name);
    if (r.count > action->max)
        cmd_usage_error("%s: too many arguments", action->name);
    return cmd_finish(action->run(&r));
}
