/* esdb-token: makes keys, and issues, verifies and revokes capability tokens. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/token/token.h"

enum {
    OPT_JSON = 256,
    OPT_KEY,
    OPT_ALLOW,
    OPT_TTL,
    OPT_NOT_BEFORE,
    OPT_FACTS,
    OPT_TO,
    OPT_ACTION,
    OPT_RESOURCE,
    OPT_AT,
    OPT_MAX_TTL,
    OPT_REMOVE,
    OPT_REASON,
    OPT_ALL,
};

static const struct es_option signing_options[] = {
    {0, "key", "FILE", "sign with this key file (default: $ESDB_KEY_FILE)", .id = OPT_KEY},
    {0, "allow", "ACTION=RESOURCE", "add a grant; repeatable (default: all of the key's delegation)", .id = OPT_ALLOW},
    {0, "ttl", "DURATION", "lifetime, such as 90s, 15m, 12h or 30d (default: 15m)", .id = OPT_TTL},
    {0, "not-before", "TIME", "begin the lifetime at TIME (default: now)", .id = OPT_NOT_BEFORE},
    {0, "facts", "JSON", "add an object with notes of your own", .id = OPT_FACTS},
    {0, "to", "DID", "with delegate: the key that receives the grants", .id = OPT_TO},
    {0},
};
static const struct es_option verify_options[] = {
    {0, "action", "ACTION", "also require that the token allows this action", .id = OPT_ACTION},
    {0, "resource", "RESOURCE", "on this stream or subscription, or on all that a pattern can match",
     .id = OPT_RESOURCE},
    {0, "at", "TIME", "compare the token's lifetime with TIME (default: now)", .id = OPT_AT},
    {0},
};
static const struct es_option trust_options[] = {
    {0, "max-ttl", "DURATION", "accept tokens that live this long (default: 1d)", .id = OPT_MAX_TTL},
    {0, "remove", NULL, "stop trusting the issuer", .id = OPT_REMOVE},
    {0},
};
static const struct es_option revoke_options[] = {
    {0, "reason", "TEXT", "with revoke: record why", .id = OPT_REASON},
    {0, "all", NULL, "with revocations: include tokens that have expired", .id = OPT_ALL},
    {0},
};
static const struct es_option options[] = {
    {0, "json", NULL, "print JSON objects, even on a terminal", .id = OPT_JSON},
    {0},
};
static const struct es_option_group groups[] = {{"Options for issue and delegate", signing_options},
                                                {"Options for verify", verify_options},
                                                {"Options for trust", trust_options},
                                                {"Options for revoke and revocations", revoke_options},
                                                {"Options for actions that print", options},
                                                ES_GROUP_STORE,
                                                ES_GROUP_COLOR,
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
                "revocations [--all]",
    .summary = "issue, verify and revoke capability tokens",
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
             "  'store'        store/read\n"
             "\n"
             "An action or resource may end in '*'; '*=*' allows everything. No grant covers system streams.\n"
             "issue and delegate work without the store's directory: -S esdb://STORE-ID.\n"
             "Tokens are secrets: inspect and verify read them from FILE or standard input.\n"
             "trust without DID lists the trusted issuers. verify exits with status 7 if it refuses the token.",
    .groups = groups,
    .statuses = CMD_STATUS_APPEND | CMD_STATUS(4),
};

#define O(id) (1u << ((id)-OPT_JSON))
#define SIGNING (O(OPT_JSON) | O(OPT_KEY) | O(OPT_ALLOW) | O(OPT_TTL) | O(OPT_NOT_BEFORE) | O(OPT_FACTS))

static const struct action {
    const char *name;
    int (*run)(const struct token_request *r);
    unsigned options;
    int max;              /* number of operands */
    const char *required; /* the first operand; NULL: it is optional */
} actions[] = {
    {"keygen", cmd_token_keygen, O(OPT_JSON), 1, "FILE"},
    {"issue", cmd_token_issue, SIGNING, 0, NULL},
    {"delegate", cmd_token_issue, SIGNING | O(OPT_TO), 0, NULL},
    {"inspect", cmd_token_inspect, O(OPT_JSON), 1, NULL},
    {"verify", cmd_token_verify, O(OPT_JSON) | O(OPT_ACTION) | O(OPT_RESOURCE) | O(OPT_AT), 1, NULL},
    {"trust", cmd_token_trust, O(OPT_JSON) | O(OPT_MAX_TTL) | O(OPT_REMOVE), INT_MAX, NULL},
    {"revoke", cmd_token_revoke, O(OPT_REASON), INT_MAX, "DID, ID, TOKEN or FILE"},
    {"revocations", cmd_token_revocations, O(OPT_JSON) | O(OPT_ALL), 0, NULL},
};

static uint64_t parse_duration(const struct cmd_args *args) {
    static const struct es_unit units[] = {{"", 1},      {"s", 1},      {"m", 60},       {"min", 60}, {"h", 3600},
                                           {"d", 86400}, {"w", 604800}, {"y", 31557600}, {0}};
    uint64_t seconds;

    if (strspn(args->value, "0123456789") <= 10 && es_scaled_parse(args->value, units, false, &seconds) &&
        seconds >= ESDB_TOKEN_TTL_MIN)
        return seconds;
    cmd_usage_error("%s: '%s' is not a duration of at least 60s, such as 15m, 12h or 30d", args->option, args->value);
}

static uint64_t parse_time(const struct cmd_args *args) {
    uint64_t seconds = cmd_time(args) / 1000000;

    return seconds ? seconds : 1; /* 0 would mean "now" */
}

static void add_grant(struct token_request *r, const struct cmd_args *args) {
    static char action_names[ESDB_TOKEN_GRANTS_MAX][32];
    size_t n = r->signing.grant_count++, len = strcspn(args->value, "=");

    if (n == ESDB_TOKEN_GRANTS_MAX)
        cmd_usage_error("--allow: a token can have at most %d grants", ESDB_TOKEN_GRANTS_MAX);
    if (len == 0 || len >= sizeof *action_names || !args->value[len] || !args->value[len + 1])
        cmd_usage_error("--allow: '%s' is not ACTION=RESOURCE, such as 'stream/read=order-*'", args->value);
    memcpy(action_names[n], args->value, len);
    r->grants[n] = (struct esdb_grant){action_names[n], args->value + len + 1};
}

static void take_option(struct token_request *r, int id, const struct cmd_args *args) {
    r->json |= id == OPT_JSON;
    r->remove |= id == OPT_REMOVE;
    r->all |= id == OPT_ALL;
    if (id == OPT_KEY)
        r->key_file = args->value;
    else if (id == OPT_ALLOW)
        add_grant(r, args);
    else if (id == OPT_TTL)
        r->signing.ttl = parse_duration(args);
    else if (id == OPT_NOT_BEFORE)
        r->signing.not_before = parse_time(args);
    else if (id == OPT_FACTS)
        r->signing.facts = fmt_text(args->value);
    else if (id == OPT_TO)
        r->signing.delegate_to = args->value;
    else if (id == OPT_ACTION)
        r->action = args->value;
    else if (id == OPT_RESOURCE)
        r->resource = args->value;
    else if (id == OPT_AT)
        r->at = parse_time(args);
    else if (id == OPT_MAX_TTL)
        r->max_ttl = parse_duration(args);
    else if (id == OPT_REASON)
        r->reason = args->value;
}

int main(int argc, char **argv) {
    struct token_request r = {0};
    struct cmd_args args;
    unsigned given = 0;
    int id;

    cmd_begin(&tool, &args, argc, argv);
    while ((id = cmd_next_option(&args)) != 0) {
        given |= O(id);
        take_option(&r, id, &args);
    }
    if (args.count > 0 && cmd_token_is_text(args.operands[0])) /* a message must not repeat it */
        args.count = 0;
    const struct action *action = &actions[CMD_FIND_ACTION(&args, actions)];

    r.operands = args.operands + 1;
    r.count = args.count - 1;
    r.signing.grants = r.grants;
    if (given & ~action->options)
        cmd_usage_error("%s does not take this option; see --help", action->name);
    if (action->options & O(OPT_TO) && !r.signing.delegate_to)
        cmd_usage_error("delegate: missing --to DID");
    if (action->required && r.count == 0)
        cmd_usage_error("%s: missing %s", action->name, action->required);
    if (r.count > action->max)
        cmd_usage_error("%s: too many arguments", action->name);
    return cmd_finish(action->run(&r));
}
