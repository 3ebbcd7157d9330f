/* rules.c: see rules.h. A command that is not in the table is refused. tests/http/grants.txt has what the rules come to. */
#include "serve/auth/rules.h"

#include <assert.h>

#include "format/system_streams.h"
#include "serve/auth/sources.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

/* What the action is needed on. The name is the variable in the path of a route. A tool has operands instead. */
enum resource {
    STORE,
    ALL,       /* all streams, or all subscriptions */
    STREAMS,   /* the name; or all that the operands or the parameters can match */
    NAMES,     /* the name; or each operand; or all */
    NAME,      /* the name; or the first operand */
    PATTERN,   /* likewise, as a pattern */
    SELECTION, /* as NAME, or --name; and the client must be able to read what that selects, and is to select */
    PARKED,    /* likewise, and the streams of its parked events */
    BODY,      /* the name; or the route calls sv_allow() for each stream in the body */
    COMMAND,   /* the route calls sv_allow_tool() */

    /* The store, for an admin action, and what the operands need beyond that. */
    ADMIN,    /* nothing: they name types or links */
    INPUT,    /* there are none: they would name files */
    NEW_LINK, /* the client must be able to read what the link is to select */
    LINKS,    /* it must be able to read each link */
    RUNNER,   /* it must be able to read all streams */
    POLICIES, /* they are no system streams */
};

enum condition {
    ALWAYS = 0,
    WITH_NAME = 1 << 0,      /* --name */
    WITH_ERASE = 1 << 1,     /* --erase or --erase-selected */
    WITH_DRY_RUN = 1 << 2,   /* --dry-run */
    WITHOUT_POLICY = 1 << 3, /* no pattern and no limit */
    WITH_LINK = 1 << 4,      /* --link */
};

/* The first row that fits applies. */
static const struct rule {
    const char *words[3]; /* the tool and its action, each a list of alternatives; NULL: there is no such word */
    enum esdb_action action;
    enum resource resource;
    enum condition condition;
    enum { READS, CHANGES } effect; /* of a tool; for a route, the method tells */
} rules[] = {
    {{"esdb-append"}, ESDB_STREAM_APPEND, BODY, ALWAYS, CHANGES},
    {{"esdb-read"}, ESDB_STREAM_READ, STREAMS, ALWAYS, READS},
    {{"esdb-tail"}, ESDB_SUBSCRIPTION_CONSUME, PARKED, WITH_NAME, CHANGES},
    {{"esdb-fold"}, ESDB_SUBSCRIPTION_MANAGE, SELECTION, WITH_NAME, CHANGES},
    {{"esdb-tail esdb-fold"}, ESDB_STREAM_READ, STREAMS, ALWAYS, READS},
    {{"esdb-trace"}, ESDB_STREAM_READ, ALL, ALWAYS, READS}, /* causes and effects lead anywhere */
    {{"esdb-stat"}, ESDB_STORE_READ, STORE, ALWAYS, READS},
    {{"esdb-cluster", "status"}, ESDB_STORE_READ, STORE, ALWAYS, READS},
    {{"esdb-stream", "list"}, ESDB_STREAM_READ, STREAMS, ALWAYS, READS},
    {{"esdb-stream", "info version exists"}, ESDB_STREAM_READ, NAMES, ALWAYS, READS},
    {{"esdb-stream", "delete undelete truncate"}, ESDB_STREAM_DELETE, NAMES, ALWAYS, CHANGES},
    {{"esdb-stream", "set"}, ESDB_STREAM_READ, ALL, WITHOUT_POLICY, READS},
    {{"esdb-stream", "set"}, ESDB_ADMIN_LINK, ADMIN, WITH_LINK, CHANGES},
    {{"esdb-stream", "set"}, ESDB_STREAM_DELETE, PATTERN, ALWAYS, CHANGES},
    {{"esdb-snapshot", "load list exists"}, ESDB_SNAPSHOT_READ, NAMES, ALWAYS, READS},
    {{"esdb-snapshot", "save delete prune"}, ESDB_SNAPSHOT_WRITE, NAMES, ALWAYS, CHANGES},
    {{"esdb-sub", "list"}, ESDB_SUBSCRIPTION_READ, ALL, ALWAYS, READS},
    {{"esdb-sub", "info lag check exists"}, ESDB_SUBSCRIPTION_READ, NAMES, ALWAYS, READS},
    {{"esdb-sub", "create"}, ESDB_SUBSCRIPTION_MANAGE, SELECTION, ALWAYS, CHANGES},
    {{"esdb-sub", "ack seek"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS, CHANGES},
    {{"esdb-sub", "remove"}, ESDB_SUBSCRIPTION_MANAGE, NAMES, ALWAYS, CHANGES},
    {{"esdb-sub", "parked", "list show"}, ESDB_SUBSCRIPTION_READ, PARKED, ALWAYS, READS},
    {{"esdb-sub", "parked", "retry drop"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS, CHANGES},

    {{"esdb-schema", "list get version test"}, ESDB_ADMIN_SCHEMA, ADMIN, ALWAYS, READS},
    {{"esdb-schema", "check upcast"}, ESDB_ADMIN_SCHEMA, INPUT, ALWAYS, READS},
    {{"esdb-schema", "enforce"}, ESDB_ADMIN_SCHEMA, ADMIN, WITHOUT_POLICY, READS},
    {{"esdb-schema", "register unregister enforce"}, ESDB_ADMIN_SCHEMA, ADMIN, ALWAYS, CHANGES},
    {{"esdb-link", "list"}, ESDB_ADMIN_LINK, ADMIN, ALWAYS, READS},
    {{"esdb-link", "info"}, ESDB_ADMIN_LINK, LINKS, ALWAYS, READS},
    {{"esdb-link", "create"}, ESDB_ADMIN_LINK, NEW_LINK, ALWAYS, CHANGES},
    {{"esdb-link", "start stop delete"}, ESDB_ADMIN_LINK, ADMIN, ALWAYS, CHANGES},
    {{"esdb-link", "run"}, ESDB_ADMIN_LINK, RUNNER, ALWAYS, CHANGES},
    {{"esdb-scavenge"}, ESDB_ADMIN_ERASE, POLICIES, WITH_ERASE, CHANGES},
    {{"esdb-scavenge"}, ESDB_ADMIN_SCAVENGE, POLICIES, WITH_DRY_RUN, READS},
    {{"esdb-scavenge"}, ESDB_ADMIN_SCAVENGE, POLICIES, ALWAYS, CHANGES},

    /* No tools. These routes check the streams themselves, as they come to them. */
    {{"define"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS, CHANGES},
    {{"consume"}, ESDB_SUBSCRIPTION_CONSUME, NAME, ALWAYS, CHANGES},
    {{"look-up"}, ESDB_STREAM_READ, BODY, ALWAYS, READS},
    {{"run"}, ESDB_STREAM_READ, COMMAND, ALWAYS, READS},
};

/* ---- finding the rule ---- */

static const struct rule *find_rule(const char *const words[3], unsigned conditions) {
    for (const struct rule *rule = rules; rule < rules + sizeof rules / sizeof *rules; rule++) {
        bool fits = (rule->condition & ~conditions) == 0;

        for (size_t i = 0; fits && i < 3 && rule->words[i]; i++)
            fits = words[i] && es_has_word(rule->words[i], words[i]);
        if (fits)
            return rule;
    }
    return NULL;
}

static const struct rule *rule_of(const struct http_route *route) {
    char line[64] = "", *rest = line;
    const char *words[3];

    memccpy(line, route->tool, '\0', sizeof line - 1);
    for (size_t i = 0; i < 3; i++)
        words[i] = strsep(&rest, " ");
    const struct rule *rule = find_rule(words, (strstr(route->tool, "--name=") ? WITH_NAME : 0) |
                                                   (strchr(route->path, '{') ? 0 : WITHOUT_POLICY));

    assert(rule);
    return rule;
}

enum esdb_action sv_route_action(const struct http_route *route) {
    return route->is_public ? ESDB_STREAM_READ : rule_of(route)->action;
}

/* ---- applying it ---- */

static bool may_change(struct http_request *r) {
    return !sv_options.read_only || sv_deny(r, "this server is read-only");
}

/* name NULL: the streams in the parameters. */
static bool allow_streams(struct http_request *r, enum esdb_action action, const char *name) {
    return name ? sv_allow(r, action, fmt_text(name)) : sv_allow_named(r, action);
}

/* Writing a snapshot takes a grant for all streams, since the link may have other sources by the time it is written. */
static bool allow_link_operand(struct http_request *r, enum esdb_action action) {
    const char *link = sv_parameter(r, "link");

    if (action != ESDB_STREAM_READ && action != ESDB_SNAPSHOT_READ && action != ESDB_SNAPSHOT_WRITE)
        return sv_deny(r, "a link cannot be changed over HTTP");
    if (!sv_allow_named(r, ESDB_STREAM_READ))
        return false;
    if (action == ESDB_SNAPSHOT_READ && !sv_may_read_link_snapshots(r, link))
        return sv_deny(r, "the token does not allow snapshot/read on all sources of the link %s", link);
    return action != ESDB_SNAPSHOT_WRITE || sv_allow_pattern(r, action, FMT_TEXT("*"));
}

/* A kind of snapshot is deleted from all streams that match a pattern. */
static bool allow_operand(struct http_request *r, enum esdb_action action, const char *name) {
    return (sv_parameter(r, "kind") ? sv_allow_pattern : sv_allow)(r, action, fmt_text(name));
}

static bool allow_operands(struct http_request *r, enum esdb_action action) {
    const char *name;

    if (sv_parameter(r, "link"))
        return allow_link_operand(r, action);
    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (!allow_operand(r, action, name))
            return false;
    return sv_parameter(r, "stream") || sv_allow_pattern(r, action, FMT_TEXT("*"));
}

/* Where a tool would report that the subscription is missing, or that it needs streams, a route does so, or takes all. */
static bool allow_selection(struct http_request *r, const struct rule *rule, bool is_route) {
    bool selects =
        sv_parameter(r, "stream") || sv_parameter(r, "all") || sv_parameter(r, "id") || sv_parameter(r, "link");
    struct esdb_text name = fmt_text(r->names[0]);
    bool exists = true;

    if (!sv_allow(r, rule->action, name) ||
        !sv_allow_selector(r, is_route && rule->resource == PARKED ? NULL : &exists))
        return false;
    if ((selects || (is_route && !exists)) && !sv_allow_named(r, ESDB_STREAM_READ))
        return false;
    if ((sv_parameter(r, "change") || (selects && !exists)) &&
        !(may_change(r) && sv_allow(r, ESDB_SUBSCRIPTION_MANAGE, name)))
        return false;
    return rule->resource != PARKED || sv_allow_parked(r);
}

/* Servers were opened to everyone before they could do any of this, so --insecure-no-token does not extend to it. */
static bool allow_admin(struct http_request *r, enum esdb_action action) {
    if (sv_options.without_token && !sv_token(r))
        return sv_deny(r, "%s needs a token that allows it, even with --insecure-no-token", esdb_action_name(action));
    return sv_allow(r, action, FMT_TEXT(""));
}

/* The reason for skipping an event may quote it, and it may have been a copy of any stream. */
static bool allow_skipped(struct http_request *r) {
    return sv_allow_pattern(r, ESDB_STREAM_READ, FMT_TEXT("*"));
}

static bool allow_links(struct http_request *r) {
    const char *name;

    if (sv_parameter(r, "skipped"))
        return allow_skipped(r);
    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (!sv_allow_link(r, name))
            return false;
    return true;
}

static bool allow_runner(struct http_request *r) {
    if (!sv_parameter(r, "once"))
        return sv_invalid(r, "run needs --once with an address: a runner that stays belongs on the store's host");
    return allow_skipped(r); /* it reports them */
}

static bool allow_policies(struct http_request *r, enum esdb_action action) {
    const char *pattern;

    for (size_t at = 0; (pattern = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (!sv_allow_pattern(r, action, fmt_text(pattern)))
            return false;
    return true;
}

static bool allow_resource(struct http_request *r, const struct rule *rule, bool is_route) {
    const char *name = r->names[0];

    switch (rule->resource) {
    case STORE:
        return sv_parameter(r, "stream") ? sv_invalid(r, "the store is named by the address")
                                         : sv_allow(r, rule->action, FMT_TEXT(""));
    case ALL:
        return sv_allow_pattern(r, rule->action, FMT_TEXT("*"));
    case STREAMS:
        return allow_streams(r, rule->action, name);
    case NAMES:
        return name ? allow_operand(r, rule->action, name) : allow_operands(r, rule->action);
    case NAME:
        return sv_allow(r, rule->action, fmt_text(name));
    case PATTERN:
        return sv_allow_pattern(r, rule->action, fmt_text(name));
    case SELECTION:
    case PARKED:
        return allow_selection(r, rule, is_route);
    case BODY:
        return !name || sv_allow(r, rule->action, fmt_text(name));
    case COMMAND:
        return true;
    case ADMIN:
        return allow_admin(r, rule->action);
    case INPUT:
        return sv_parameter(r, "stream") ? sv_invalid(r, "a client cannot name a file; its events are the input")
                                         : allow_admin(r, rule->action);
    case NEW_LINK:
        return allow_admin(r, rule->action) && sv_allow_named(r, ESDB_STREAM_READ);
    case LINKS:
        return allow_admin(r, rule->action) && allow_links(r);
    case RUNNER:
        return allow_admin(r, rule->action) && allow_runner(r);
    case POLICIES:
        return allow_admin(r, rule->action) && allow_policies(r, rule->action);
    }
    return false;
}

/* Some options need more than their command. */
static bool allow(struct http_request *r, const struct rule *rule, bool is_route) {
    if (!allow_resource(r, rule, is_route))
        return false;
    if (sv_parameter(r, "erase-selected")) /* what a filter finds tells of the content */
        return sv_allow_named(r, ESDB_STREAM_READ);
    if (sv_parameter(r, "save-snapshot"))
        return may_change(r) && allow_streams(r, ESDB_SNAPSHOT_WRITE, rule->resource == STREAMS ? r->names[0] : NULL);
    if (sv_parameter(r, "watch") || sv_parameter(r, "prometheus"))
        return sv_allow_pattern(r, ESDB_SUBSCRIPTION_READ, FMT_TEXT("*"));
    return true;
}

/* ---- routes ---- */

/* Parked events are listed as of the checks, so these must not be made on a node that is behind. */
static void admit_on_worker(struct http_request *r) {
    if (rule_of(r->route)->resource == PARKED && sv_parameter(r, "consistent") && !sv_confirm(r))
        return;
    if (allow(r, rule_of(r->route), true))
        sv_on_loop(r, sv_begin_route);
}

static bool names_link(const struct http_request *r) {
    const char *name;

    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (fmt_is_link_stream(fmt_text(name)))
            return true;
    return sv_parameter(r, "link");
}

void sv_admit_to_route(struct http_request *r) {
    const struct rule *rule = rule_of(r->route);

    if (strcmp(r->route->method, "GET") != 0 && rule->resource != COMMAND && !may_change(r))
        return;
    if (rule->resource == SELECTION || rule->resource == PARKED || names_link(r))
        sv_work(r, admit_on_worker);
    else if (allow(r, rule, true))
        sv_begin_route(r);
}

/* ---- tools by address ---- */

/* Returns the first operand, or "", and removes it. */
static const char *shift(struct http_request *r) {
    struct http_target *t = &r->target;
    size_t after = 0;
    const char *first = sv_next_parameter(r, "stream", &after);

    if (!first)
        return "";
    memmove(t->pairs + after - 1, t->pairs + after, (t->pair_count - after) * sizeof *t->pairs);
    t->pair_count--;
    return first;
}

static unsigned conditions_of(const struct http_request *r, const char *const words[3]) {
    bool has_policy = words[2] || sv_parameter(r, "max-age") || sv_parameter(r, "max-count") ||
                      sv_parameter(r, "max-size") || sv_parameter(r, "remove") ||
                      sv_parameter(r, "no-require-snapshot") || sv_parameter(r, "link");
    bool erases = sv_parameter(r, "erase") || sv_parameter(r, "erase-selected");

    return (sv_parameter(r, "name") ? WITH_NAME : 0) | (erases ? WITH_ERASE : 0) |
           (sv_parameter(r, "dry-run") ? WITH_DRY_RUN : 0) | (has_policy ? 0 : WITHOUT_POLICY) |
           (sv_parameter(r, "link") ? WITH_LINK : 0);
}

/* Returns what a route would have in its path. */
static const char *take_name(struct http_request *r, const struct rule *rule) {
    if (rule->condition == WITH_NAME)
        return sv_parameter(r, "name");
    if (rule->resource != NAME && rule->resource != PATTERN && rule->resource != SELECTION &&
        rule->resource != PARKED && rule->resource != NEW_LINK)
        return NULL;
    const char *name = shift(r);

    while (rule->resource == PARKED && sv_parameter(r, "stream")) /* positions */
        shift(r);
    return name;
}

static void log_action(const struct http_request *r, const struct rule *rule, const char *const words[3]) {
    char command[64];

    snprintf(command, sizeof command, "%s%s%s%s%s", words[0], rule->words[1] ? " " : "", rule->words[1] ? words[1] : "",
             rule->words[2] ? " " : "", rule->words[2] ? words[2] : "");
    sv_log_action(r, command, esdb_action_name(rule->action));
    sv_log_options(r);
}

/* The grant for an admin action names nothing, so checking it does not tell the access log what it is about. */
static void log_admin_names(const struct http_request *r, const struct rule *rule) {
    const char *name;

    for (size_t at = 0; (name = sv_next_parameter(r, "erase", &at)) != NULL;)
        sv_log_event_id(r, name);
    if (rule->resource == NEW_LINK)
        sv_log_name(r, rule->action, fmt_text(r->names[0]));
    else if (rule->resource >= ADMIN && rule->resource != INPUT)
        for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
            sv_log_name(r, rule->action, fmt_text(name));
    if ((rule->condition == WITH_LINK || rule->resource == POLICIES) && sv_parameter(r, "link"))
        sv_log_name(r, rule->action, fmt_text(sv_parameter(r, "link")));
}

bool sv_allow_tool(struct http_request *r, const char *tool) {
    const char *words[3] = {tool};
    size_t at = 0;

    for (size_t i = 1; i < 3; i++)
        words[i] = sv_next_parameter(r, "stream", &at);
    const struct rule *rule = find_rule(words, conditions_of(r, words));

    if (!rule || rule->resource == BODY || rule->resource == COMMAND)
        return sv_invalid(r, "'%.100s' cannot be used with an address: the server does not offer it", shift(r));
    for (size_t i = 1; i < 3 && rule->words[i]; i++)
        shift(r);
    r->names[0] = take_name(r, rule);
    log_action(r, rule, words);
    log_admin_names(r, rule);
    bool is_allowed = (rule->effect == READS || may_change(r)) && allow(r, rule, false);

    if (rule->condition != WITH_NAME)
        r->names[0] = NULL;
    return is_allowed;
}
