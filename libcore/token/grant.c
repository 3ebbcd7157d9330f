#include "libcore/token/grant.h"

#include <stdio.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/token/jwt.h"

#define SCHEME "esdb://"
#define SCHEME_LEN (sizeof SCHEME - 1)
#define STREAMS "stream/"
#define SUBSCRIPTIONS "subscription/"
#define STORE "store"

static const struct {
    const char *name;
    const char *kind; /* of its resources: what precedes their names */
    bool is_exact;    /* no '*' includes it, so a token that is older than the action cannot have it */
} actions[] = {
    [ESDB_STREAM_READ] = {"stream/read", STREAMS, false},
    [ESDB_STREAM_APPEND] = {"stream/append", STREAMS, false},
    [ESDB_STREAM_DELETE] = {"stream/delete", STREAMS, false},
    [ESDB_SNAPSHOT_READ] = {"snapshot/read", STREAMS, false},
    [ESDB_SNAPSHOT_WRITE] = {"snapshot/write", STREAMS, false},
    [ESDB_SUBSCRIPTION_READ] = {"subscription/read", SUBSCRIPTIONS, false},
    [ESDB_SUBSCRIPTION_CONSUME] = {"subscription/consume", SUBSCRIPTIONS, false},
    [ESDB_SUBSCRIPTION_MANAGE] = {"subscription/manage", SUBSCRIPTIONS, false},
    [ESDB_STORE_READ] = {"store/read", STORE, false},
    [ESDB_ADMIN_SCHEMA] = {"admin/schema", STORE, true},
    [ESDB_ADMIN_LINK] = {"admin/link", STORE, true},
    [ESDB_ADMIN_ERASE] = {"admin/erase", STORE, true},
    [ESDB_ADMIN_SCAVENGE] = {"admin/scavenge", STORE, true},
};
#define ACTIONS (sizeof actions / sizeof *actions)

const char *esdb_action_name(enum esdb_action action) {
    return (size_t)action < ACTIONS ? actions[action].name : NULL;
}

static bool is_on_store(size_t action) {
    return strcmp(actions[action].kind, STORE) == 0;
}

/* ---- stores ---- */

void es_store_uri(const unsigned char store_id[16], char out[ES_STORE_URI_LEN + 1]) {
    memcpy(out, SCHEME, SCHEME_LEN);
    es_uuid_print(store_id, out + SCHEME_LEN);
}

/* Parses the UUID at the beginning of text. Only lower case is accepted, because resources are compared as text. */
static bool read_uuid(const char *text, unsigned char out[16]) {
    char uuid[37];
    if (strspn(text, "0123456789abcdef-") < sizeof uuid - 1)
        return false;
    memcpy(uuid, text, sizeof uuid - 1);
    uuid[sizeof uuid - 1] = '\0';
    return es_uuid_parse(uuid, out);
}

bool es_has_store_uri(const char *text) {
    unsigned char id[16];
    return fmt_begins(text, SCHEME) && read_uuid(text + SCHEME_LEN, id);
}

bool esdb_store_id_parse(const char *text, unsigned char out[16]) {
    text += fmt_begins(text, SCHEME) ? SCHEME_LEN : 0;
    return strlen(text) == ES_STORE_URI_LEN - SCHEME_LEN && read_uuid(text, out);
}

/* ---- syntax ---- */

static bool is_printable(const char *text) {
    size_t len = strlen(text);
    return len > 0 && fmt_utf8_valid(text, len, NULL) && !fmt_has_control(text, len);
}

static bool has_inner_star(const char *text) {
    const char *star = strchr(text, '*');
    return star && star[1] != '\0';
}

const char *es_grant_wrong(const struct esdb_grant *g) {
    if (!is_printable(g->action) || !is_printable(g->resource))
        return "action and resource must be non-empty UTF-8 without control characters";
    if (!es_has_store_uri(g->resource) || g->resource[ES_STORE_URI_LEN] != '/' || !g->resource[ES_STORE_URI_LEN + 1])
        return "a resource must have the form esdb://STORE-ID/PATH";
    if (has_inner_star(g->action) || has_inner_star(g->resource))
        return "'*' is only allowed at the end";
    return NULL;
}

/* ---- coverage ---- */

/* Returns whether an action or resource of a grant covers `text` or, if `open`, everything that begins with it. */
static bool covers(const char *granted, const char *text, size_t len, bool open) {
    size_t n = strlen(granted);
    if (n > 0 && granted[n - 1] == '*')
        return len >= n - 1 && memcmp(granted, text, n - 1) == 0;
    return !open && len == n && memcmp(granted, text, n) == 0;
}

static bool includes(const char *granted, const char *wanted) {
    size_t len = strlen(wanted);
    bool open = len > 0 && wanted[len - 1] == '*';
    return covers(granted, wanted, len - open, open);
}

static bool includes_action(const char *granted, size_t action) {
    return actions[action].is_exact ? strcmp(granted, actions[action].name) == 0
                                    : includes(granted, actions[action].name);
}

/* `wanted` may end in '*', or be unknown. */
static bool may_pass_on(const char *granted, const char *wanted) {
    for (size_t i = 0; i < ACTIONS; i++)
        if (strcmp(wanted, actions[i].name) == 0)
            return includes_action(granted, i);
    return includes(granted, wanted);
}

bool es_link_covers(const struct esdb_token_link *link, const struct esdb_grant *g) {
    for (size_t i = 0; i < link->grant_count; i++)
        if (may_pass_on(link->grants[i].action, g->action) && includes(link->grants[i].resource, g->resource))
            return true;
    return false;
}

/* Decides for a name or, if `open`, for all names that begin with it. */
static bool allows(const esdb_token *t, enum esdb_action action, struct esdb_text name, bool open) {
    const struct esdb_token_link *link = &t->jwt[0].link;
    char resource[ES_RESOURCE_SIZE];
    if (!t->verified || (size_t)action >= ACTIONS)
        return false;
    if (is_on_store(action)) {
        name.len = 0;
        open = false;
    }
    if (fmt_is_system(name))
        return false;
    if (name.len > FMT_STREAM_ID_MAX) { /* the caller will reject it, with a better message */
        name.len = FMT_STREAM_ID_MAX;
        open = true;
    }
    size_t kind_len = strlen(actions[action].kind), len = ES_STORE_URI_LEN + 1 + kind_len;
    memcpy(resource, link->audience, ES_STORE_URI_LEN);
    resource[ES_STORE_URI_LEN] = '/';
    memcpy(resource + ES_STORE_URI_LEN + 1, actions[action].kind, kind_len);
    if (name.len > 0)
        memcpy(resource + len, name.at, name.len);
    for (size_t i = 0; i < link->grant_count; i++)
        if (includes_action(link->grants[i].action, action) &&
            covers(link->grants[i].resource, resource, len + name.len, open))
            return true;
    return false;
}

bool esdb_token_allows(const esdb_token *t, enum esdb_action action, struct esdb_text name) {
    return allows(t, action, name, false);
}

/* All matches of a pattern begin with the text before its first wildcard, and may continue in any way. */
bool esdb_token_allows_pattern(const esdb_token *t, enum esdb_action action, struct esdb_text pattern) {
    char prefix[FMT_STREAM_ID_MAX];
    size_t len = 0, i = 0;
    for (; i < pattern.len && len < sizeof prefix && pattern.at[i] != '*' && pattern.at[i] != '?'; i++) {
        i += pattern.at[i] == '\\' && i + 1 < pattern.len;
        prefix[len++] = pattern.at[i];
    }
    return allows(t, action, (struct esdb_text){prefix, len}, i < pattern.len);
}

bool esdb_token_allows_query(const esdb_token *t, enum esdb_action action, const struct esdb_query *q) {
    bool everything = q->flags & (ESDB_ALL | ESDB_REGEX) || q->stream_count == 0;
    if (q->flags & ESDB_WITH_SYSTEM || (everything && !allows(t, action, (struct esdb_text){"", 0}, true)))
        return false;
    for (size_t i = 0; i < q->stream_count; i++)
        if (!(q->flags & ESDB_LITERAL ? esdb_token_allows : esdb_token_allows_pattern)(t, action, q->streams[i]))
            return false;
    return true;
}

/* ---- grants to be issued ---- */

/* Returns the kind of resource of the first action that `action` includes; NULL: it includes none. */
static const char *kind_of(const char *action) {
    for (size_t i = 0; i < ACTIONS; i++)
        if (includes_action(action, i))
            return actions[i].kind;
    return NULL;
}

/* Returns whether a path includes a resource that one of the actions applies to. */
static bool can_apply(const char *action, const char *path) {
    for (size_t i = 0; i < ACTIONS; i++) {
        const char *kind = actions[i].kind;
        bool named = !is_on_store(i);
        if (includes_action(action, i) &&
            (strcmp(path, "*") == 0 || (fmt_begins(path, kind) && named == (path[strlen(kind)] != 0))))
            return true;
    }
    return false;
}

static int print_resource(const struct esdb_grant *g, const char *kind, const char *store, char out[ES_RESOURCE_SIZE]) {
    const char *name = g->resource;
    bool all = strcmp(name, "*") == 0;
    if (fmt_begins(name, SCHEME))
        return snprintf(out, ES_RESOURCE_SIZE, "%s", name);
    if (strcmp(kind, STORE) == 0)
        return snprintf(out, ES_RESOURCE_SIZE, "%s/%s", store, all ? STORE : name);
    if (fmt_begins(name, STREAMS) || fmt_begins(name, SUBSCRIPTIONS) || (all && strcmp(g->action, "*") == 0))
        kind = "";
    return snprintf(out, ES_RESOURCE_SIZE, "%s/%s%s", store, kind, name);
}

int es_grant_resolve(const struct esdb_grant *g, const char *store, char out[ES_RESOURCE_SIZE],
                     struct esdb_error *err) {
    const char *kind = kind_of(g->action);
    if (!kind)
        return es_fail(err, ESDB_EUSAGE,
                       "unknown action '%.40s'; use stream/read|append|delete, snapshot/read|write, "
                       "subscription/read|consume|manage, store/read, admin/schema|link|erase|scavenge or *",
                       g->action);
    int len = print_resource(g, kind, store, out);
    const char *wrong = len < 0 || (size_t)len >= ES_RESOURCE_SIZE
                            ? "the name is too long"
                            : es_grant_wrong(&(struct esdb_grant){g->action, out});
    const char *path = out + ES_STORE_URI_LEN + 1;
    if (!wrong && !can_apply(g->action, path))
        wrong = "the action does not apply to this resource";
    if (!wrong && (fmt_begins(path, STREAMS FMT_SYSTEM_PREFIX) || fmt_begins(path, SUBSCRIPTIONS FMT_SYSTEM_PREFIX)))
        wrong = "system streams cannot be granted";
    return wrong ? es_fail(err, ESDB_EUSAGE, "%.40s=%.300s: %s", g->action, g->resource, wrong) : 0;
}
