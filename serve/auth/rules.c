/* rules.c: see rules.h. A command that is not in the table is refused. tests/http/grants.txt has what the rules come to. */
#include "serve/auth/rules.h"

#include <assert.h>

#include "format/system_streams.h"
#include "serve/auth/sources.h"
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
};

enum condition { ALWAYS, WITH_NAME /* --name */, WITHOUT_POLICY /* no pattern and no limit */ };

/* The first row that fits applies. */
static const struct rule {
    const char *words[3]; /* the tool and its action, each a list of alternatives; NULL: there is no such word */
    enum esdb_action action;
    enum resource resource;
    enum condition condition;
} rules[] = {
    {{"esdb-append"}, ESDB_STREAM_APPEND, BODY, ALWAYS},
    {{"esdb-read"}, ESDB_STREAM_READ, STREAMS, ALWAYS},
    {{"esdb-tail"}, ESDB_SUBSCRIPTION_CONSUME, PARKED, WITH_NAME},
    {{"esdb-fold"}, ESDB_SUBSCRIPTION_MANAGE, SELECTION, WITH_NAME},
    {{"esdb-tail esdb-fold"}, ESDB_STREAM_READ, STREAMS, ALWAYS},
    {{"esdb-trace"}, ESDB_STREAM_READ, ALL, ALWAYS}, /* causes and effects lead anywhere */
    {{"esdb-stat"}, ESDB_STORE_READ, STORE, ALWAYS},
    {{"esdb-cluster", "status"}, ESDB_STORE_READ, STORE, ALWAYS},
    {{"esdb-stream", "list"}, ESDB_STREAM_READ, STREAMS, ALWAYS},
    {{"esdb-stream", "info version exists"}, ESDB_STREAM_READ, NAMES, ALWAYS},
    {{"esdb-stream", "delete undelete truncate"}, ESDB_STREAM_DELETE, NAMES, ALWAYS},
    {{"esdb-stream", "set"}, ESDB_STREAM_READ, ALL, WITHOUT_POLICY},
    {{"esdb-stream", "set"}, ESDB_STREAM_DELETE, PATTERN, ALWAYS},
    {{"esdb-snapshot", "load list exists"}, ESDB_SNAPSHOT_READ, NAMES, ALWAYS},
    {{"esdb-snapshot", "save delete prune"}, ESDB_SNAPSHOT_WRITE, NAMES, ALWAYS},
    {{"esdb-sub", "list"}, ESDB_SUBSCRIPTION_READ, ALL, ALWAYS},
    {{"esdb-sub", "info lag check exists"}, ESDB_SUBSCRIPTION_READ, NAMES, ALWAYS},
    {{"esdb-sub", "create"}, ESDB_SUBSCRIPTION_MANAGE, SELECTION, ALWAYS},
    {{"esdb-sub", "ack seek"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS},
    {{"esdb-sub", "remove"}, ESDB_SUBSCRIPTION_MANAGE, NAMES, ALWAYS},
    {{"esdb-sub", "parked", "list show"}, ESDB_SUBSCRIPTION_READ, PARKED, ALWAYS},
    {{"esdb-sub", "parked", "retry drop"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS},

    /* No tools. These routes check the streams themselves, as they come to them. */
    {{"define"}, ESDB_SUBSCRIPTION_MANAGE, NAME, ALWAYS},
    {{"consume"}, ESDB_SUBSCRIPTION_CONSUME, NAME, ALWAYS},
    {{"look-up"}, ESDB_STREAM_READ, BODY, ALWAYS},
    {{"run"}, ESDB_STREAM_READ, COMMAND, ALWAYS},
};

/* ---- finding the rule ---- */

static const struct rule *find_rule(const char *const words[3], bool has_name, bool has_policy) {
    for (const struct rule *rule = rules; rule < rules + sizeof rules / sizeof *rules; rule++) {
        bool fits = rule->condition == ALWAYS || (rule->condition == WITH_NAME ? has_name : !has_policy);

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
    const struct rule *rule = find_rule(words, strstr(route->tool, "--name="), strchr(route->path, '{'));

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

static bool allow_operands(struct http_request *r, enum esdb_action action) {
    const char *name;

    if (sv_parameter(r, "link"))
        return action == ESDB_STREAM_READ ? sv_allow_named(r, action)
                                          : sv_deny(r, "a link cannot be changed over HTTP");
    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (!sv_allow(r, action, fmt_text(name)))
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
        return name ? sv_allow(r, rule->action, fmt_text(name)) : allow_operands(r, rule->action);
    case NAME:
        return sv_allow(r, rule->action, fmt_text(name));
    case PATTERN:
        return sv_parameter(r, "link") ? allow_operands(r, rule->action)
                                       : sv_allow_pattern(r, rule->action, fmt_text(name));
    case SELECTION:
    case PARKED:
        return allow_selection(r, rule, is_route);
    case BODY:
        return !name || sv_allow(r, rule->action, fmt_text(name));
    case COMMAND:
        return true;
    }
    return false;
}

/* Some options need more than their command. */
static bool allow(struct http_request *r, const struct rule *rule, bool is_route) {
    if (!allow_resource(r, rule, is_route))
        return false;
    if (sv_parameter(r, "save-snapshot"))
        return may_change(r) && allow_streams(r, ESDB_SNAPSHOT_WRITE, rule->resource == STREAMS ? r->names[0] : NULL);
    if (sv_parameter(r, "watch") || sv_parameter(r, "prometheus"))
        return sv_allow_pattern(r, ESDB_SUBSCRIPTION_READ, FMT_TEXT("*"));
    return true;
}

/* ---- routes ---- */

static void admit_on_worker(struct http_request *r) {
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

static bool only_reads(enum esdb_action action) {
    return action == ESDB_STREAM_READ || action == ESDB_SNAPSHOT_READ || action == ESDB_SUBSCRIPTION_READ ||
           action == ESDB_STORE_READ;
}

/* Returns what a route would have in its path. */
static const char *take_name(struct http_request *r, const struct rule *rule) {
    if (rule->condition == WITH_NAME)
        return sv_parameter(r, "name");
    if (rule->resource != NAME && rule->resource != PATTERN && rule->resource != SELECTION && rule->resource != PARKED)
        return NULL;
    const char *name = shift(r);

    while (rule->resource == PARKED && sv_parameter(r, "stream")) /* positions */
        shift(r);
    return name;
}

bool sv_allow_tool(struct http_request *r, const char *tool) {
    const char *words[3] = {tool};
    size_t at = 0;

    for (size_t i = 1; i < 3; i++)
        words[i] = sv_next_parameter(r, "stream", &at);
    bool has_policy = words[2] || sv_parameter(r, "max-age") || sv_parameter(r, "max-count") || sv_parameter(r, "link");
    const struct rule *rule = find_rule(words, sv_parameter(r, "name"), has_policy);

    if (!rule || rule->resource == BODY || rule->resource == COMMAND)
        return sv_invalid(r, "'%.100s' cannot be used with an address: the server does not offer it", shift(r));
    for (size_t i = 1; i < 3 && rule->words[i]; i++)
        shift(r);
    r->names[0] = take_name(r, rule);
    bool is_allowed = (only_reads(rule->action) || may_change(r)) && allow(r, rule, false);

    if (rule->condition != WITH_NAME)
        r->names[0] = NULL;
    return is_allowed;
}
