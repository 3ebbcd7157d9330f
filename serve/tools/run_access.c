/* run_access.c: see run_access.h.
 *
 * Whatever is not in the tables is refused, so a new option or action cannot be used by address until it is entered here.
 * No option names a file or a command. */
#include "serve/tools/run_access.h"

#include "serve/http/server.h"
#include "serve/rest/held.h"

/* "name" has no value, "name?" may have one, and "name=" needs one: otherwise the tool would take the next word for it. */
#define SELECTION                                                                                              \
    "all link= literal regex partition= type= where= tag= all-tags id= match= select= select-timeout= upcast " \
    "invert-match "
#define TIME "since= until= as-of= "
#define OUTPUT "output= json fields= jq= jq-timeout= raw-output null "
#define FRESH "consistent wait-for= timeout= "

static const struct {
    const char *tool, *options;
} tools[] = {
    {"esdb-read", SELECTION TIME OUTPUT FRESH
     "color= from= to= versions= limit= first reverse count count-by= sum= any exit-status explain? with-archive"},
    {"esdb-tail",
     SELECTION OUTPUT "color= lines= from= since= until-end heartbeat? name= change group wait if-free "
                      "lease= once exit-status ack= max-queue= overflow= warn-at= pull ack-every= batch= "
                      "window= workers= order= retries= backoff= backoff-max= timeout= stop-timeout= park="},
    {"esdb-fold", SELECTION TIME "color= right init= deep no-finalize skip-invalid per-stream absent= exit-status "
                                 "reduce= sum= count= stats jq-timeout= name= change upto= save-snapshot? no-snapshot "
                                 "with-archive"},
    {"esdb-stream",
     FRESH "color= literal count exit-status json link= at= expect= hard confirm= before= max-age= max-count= update"},
    {"esdb-snapshot", "color= version= metadata= raw history= at= upto= json keep= quiet as-of="},
    {"esdb-sub", SELECTION "color= from= group exit-status max= warn= nagios force every json"},
    {"esdb-trace", OUTPUT "color= all by= max= limit= reverse exit-status"},
    {"esdb-stat", "color= json watch? limit= prometheus"},
};

/* What the operands after the action are. */
enum operands {
    NOTHING,       /* the action is needed on all streams or subscriptions */
    SUMMARY,       /* none; some forms show subscriptions, too */
    NAMES,         /* none: as above */
    NAME_AND_MORE, /* a name, then a position or a time */
    PARKED_EVENTS, /* likewise, and the subscription's streams must be readable */
    STREAMS,       /* as for esdb-read */
    POLICY,        /* a pattern */
    NEW_SELECTION, /* a name, then streams */
    FOLLOWED,      /* streams, or those of --name */
    FOLDED,
};

static const struct rule {
    const char *tool;
    const char *first, *second; /* the words of the action, as lists; NULL: it has no such word */
    enum esdb_action action;
    enum operands operands;
} rules[] = {
    {"esdb-read", NULL, NULL, ESDB_STREAM_READ, STREAMS},
    {"esdb-tail", NULL, NULL, ESDB_STREAM_READ, FOLLOWED},
    {"esdb-fold", NULL, NULL, ESDB_STREAM_READ, FOLDED},
    {"esdb-trace", NULL, NULL, ESDB_STREAM_READ, NOTHING},
    {"esdb-stat", NULL, NULL, ESDB_STORE_READ, SUMMARY},
    {"esdb-stream", "list", NULL, ESDB_STREAM_READ, STREAMS},
    {"esdb-stream", "info version exists", NULL, ESDB_STREAM_READ, NAMES},
    {"esdb-stream", "delete undelete truncate", NULL, ESDB_STREAM_DELETE, NAMES},
    {"esdb-stream", "set", NULL, ESDB_STREAM_DELETE, POLICY},
    {"esdb-snapshot", "load list exists", NULL, ESDB_SNAPSHOT_READ, NAMES},
    {"esdb-snapshot", "save delete prune", NULL, ESDB_SNAPSHOT_WRITE, NAMES},
    {"esdb-sub", "list", NULL, ESDB_SUBSCRIPTION_READ, NOTHING},
    {"esdb-sub", "info lag check exists", NULL, ESDB_SUBSCRIPTION_READ, NAMES},
    {"esdb-sub", "create", NULL, ESDB_SUBSCRIPTION_MANAGE, NEW_SELECTION},
    {"esdb-sub", "ack seek", NULL, ESDB_SUBSCRIPTION_MANAGE, NAME_AND_MORE},
    {"esdb-sub", "remove", NULL, ESDB_SUBSCRIPTION_MANAGE, NAMES},
    {"esdb-sub", "parked", "list show", ESDB_SUBSCRIPTION_READ, PARKED_EVENTS},
    {"esdb-sub", "parked", "retry drop", ESDB_SUBSCRIPTION_MANAGE, NAME_AND_MORE},
};

/* ---- options ---- */

/* Returns whether a list, separated by spaces, has the word; as above for an option. */
static bool has_word(const char *list, const char *word, bool has_value) {
    size_t len = strlen(word);

    if (strpbrk(word, "?= "))
        return false;
    for (const char *at = list; *at; at += strspn(at, " ")) {
        size_t entry = strcspn(at, " ");

        if (strncmp(at, word, len) == 0 &&
            (entry == len ? !has_value : entry == len + 1 && (at[len] == '?' || (at[len] == '=' && has_value))))
            return true;
        at += entry;
    }
    return false;
}

static bool refuse_option(struct http_request *r, const char *name) {
    static const struct {
        const char *name, *why;
    } reasons[] = {
        {"system", "system streams contain data of all streams and commands of the server's host, so no grant covers "
                   "them; use esdb-sub, esdb-snapshot and esdb-stream, or the directory"},
        {"with-archive", "WHERE would name a file or a command of the server's host; omit it to read the store's own "
                         "archives, or use the directory"},
        {"prometheus", "it cannot name a file; redirect the output"},
    };
    const char *why = "the server does not offer it";

    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (strcmp(name, reasons[i].name) == 0)
            why = reasons[i].why;
    return sv_invalid(r, "--%.100s cannot be used with an address: %s", name, why);
}

static bool allow_options(struct http_request *r, const char *tool) {
    const char *options = NULL;
    size_t names = 0, links = 0;

    for (size_t i = 0; i < sizeof tools / sizeof *tools; i++)
        if (strcmp(tools[i].tool, tool) == 0)
            options = tools[i].options;
    if (!options)
        return sv_problem(r, 404, 2, "%s cannot be used with an address", tool);
    for (const struct http_pair *p = r->target.pairs; p < r->target.pairs + r->target.pair_count; p++) {
        if (!has_word(options, p->name, p->value != NULL))
            return refuse_option(r, p->name);
        names += strcmp(p->name, "name") == 0;
        links += strcmp(p->name, "link") == 0;
    }
    /* The tool would take the last one, and the checks the first. */
    return (names < 2 && links < 2) || sv_invalid(r, "--%s is given twice", names > 1 ? "name" : "link");
}

/* ---- operands ---- */

struct check {
    struct http_request *r;
    struct http_pair *operands;
    size_t count;
};

/* Returns the first operand, or "", and removes it. */
static const char *shift(struct check *c) {
    const char *first = c->count > 0 ? c->operands->value : "";

    if (c->count > 0)
        memmove(c->operands, c->operands + 1, --c->count * sizeof *c->operands);
    return first;
}

static bool may_change(struct http_request *r, enum esdb_action action) {
    bool reads = action == ESDB_STREAM_READ || action == ESDB_SNAPSHOT_READ || action == ESDB_SUBSCRIPTION_READ ||
                 action == ESDB_STORE_READ;

    return reads || !sv_options.read_only || sv_problem(r, 403, 7, "this server is read-only");
}

static bool allow_name(struct http_request *r, enum esdb_action action, const char *name) {
    return may_change(r, action) && sv_allow(r, action, fmt_text(name));
}

static bool allow_pattern(struct http_request *r, enum esdb_action action, const char *pattern) {
    struct esdb_text text = fmt_text(pattern);

    return may_change(r, action) &&
           sv_allow_query(r, action, &(struct esdb_query){.streams = &text, .stream_count = 1});
}

static bool allow_streams(const struct check *c, enum esdb_action action) {
    bool is_allowed;

    c->r->target.pair_count += c->count;
    is_allowed = may_change(c->r, action) && sv_allow_named(c->r, action);
    c->r->target.pair_count -= c->count;
    return is_allowed;
}

static bool allow_names(const struct check *c, enum esdb_action action) {
    if (sv_parameter(c->r, "link"))
        return action == ESDB_STREAM_READ ? allow_streams(c, action)
                                          : sv_problem(c->r, 403, 7, "a link cannot be changed over HTTP");
    for (size_t i = 0; i < c->count; i++)
        if (!allow_name(c->r, action, c->operands[i].value))
            return false;
    return c->count > 0 || allow_pattern(c->r, action, "*");
}

/* Checks the action on a subscription, and that the client may read both what it selects and what it is to select. */
static bool allow_subscription(const struct check *c, enum esdb_action action, const char *name) {
    struct http_request *r = c->r;
    bool exists, selects = c->count > 0 || sv_parameter(r, "all") || sv_parameter(r, "id") || sv_parameter(r, "link");

    r->names[0] = name;
    if (!allow_name(r, action, name) || !sv_allow_selector(r, &exists) ||
        (selects && !allow_streams(c, ESDB_STREAM_READ)))
        return false;
    return !(sv_parameter(r, "change") || (selects && !exists)) || allow_name(r, ESDB_SUBSCRIPTION_MANAGE, name);
}

static bool allow_operands(struct check *c, const struct rule *rule) {
    struct http_request *r = c->r;
    const char *name = sv_parameter(r, "name");
    bool sets = sv_parameter(r, "max-age") || sv_parameter(r, "max-count");

    switch (rule->operands) {
    case NOTHING:
        return allow_pattern(r, rule->action, "*");
    case SUMMARY:
        return (c->count == 0 || sv_invalid(r, "the store is named by the address")) &&
               allow_name(r, rule->action, "") &&
               (!(sv_parameter(r, "watch") || sv_parameter(r, "prometheus")) ||
                allow_pattern(r, ESDB_SUBSCRIPTION_READ, "*"));
    case NAMES:
        return allow_names(c, rule->action);
    case NAME_AND_MORE:
        return allow_name(r, rule->action, shift(c));
    case PARKED_EVENTS:
        name = shift(c);
        return allow_subscription(&(struct check){r, NULL, 0}, rule->action, name) && sv_allow_parked(r);
    case POLICY:
        return sv_parameter(r, "link") ? allow_names(c, rule->action)
               : sets || c->count > 0  ? allow_pattern(r, rule->action, shift(c))
                                       : allow_pattern(r, ESDB_STREAM_READ, "*");
    case NEW_SELECTION:
        name = shift(c);
        return allow_subscription(c, rule->action, name);
    case FOLLOWED:
        return name ? allow_subscription(c, ESDB_SUBSCRIPTION_CONSUME, name) && sv_allow_parked(r)
                    : allow_streams(c, rule->action);
    case FOLDED:
        return (name ? allow_subscription(c, ESDB_SUBSCRIPTION_MANAGE, name) : allow_streams(c, rule->action)) &&
               (!sv_parameter(r, "save-snapshot") || allow_streams(c, ESDB_SNAPSHOT_WRITE));
    default:
        return allow_streams(c, rule->action);
    }
}

static bool fits(const struct rule *rule, const char *tool, const struct check *c) {
    return strcmp(rule->tool, tool) == 0 &&
           (!rule->first || (c->count > 0 && has_word(rule->first, c->operands[0].value, false))) &&
           (!rule->second || (c->count > 1 && has_word(rule->second, c->operands[1].value, false)));
}

bool sv_allow_run(struct http_request *r, const char *tool, size_t operands) {
    struct check c = {r, r->target.pairs + r->target.pair_count, operands};
    const struct rule *rule = rules, *end = rules + sizeof rules / sizeof *rules;
    bool is_allowed;

    r->names[0] = NULL;
    if (!allow_options(r, tool))
        return false;
    while (rule < end && !fits(rule, tool, &c))
        rule++;
    if (rule == end)
        return sv_invalid(r, "'%.100s' cannot be used with an address: the server does not offer it", shift(&c));
    if (rule->first)
        shift(&c);
    if (rule->second)
        shift(&c);
    is_allowed = allow_operands(&c, rule);
    if (rule->operands != FOLLOWED && rule->operands != FOLDED)
        r->names[0] = NULL;
    return is_allowed;
}
