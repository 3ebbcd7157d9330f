/* access.c: see access.h.
 *
 * A token is verified on a worker when a connection first presents it. Its expiry, revocations and trust are checked again
 * before every step on a worker, when a step has something for the client, and when anything is appended for it, by the server
 * (http/workers.c) or by a tool (libcore/store/guard.h). */
#include "serve/auth/access.h"

#include <assert.h>
#include <inttypes.h>
#include <strings.h>

#include "format/system_streams.h"
#include "libcore/options/tools.h"
#include "serve/auth/rules.h"
#include "serve/auth/sources.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

/* A verified token, shared by a connection and its requests. */
struct http_grants {
    esdb_token *token;
    const struct http_store *store;
    unsigned users;
};

static void drop_grants(struct http_grants *g) {
    assert(!sv_this_worker());
    if (!g || --g->users > 0)
        return;
    esdb_token_free(g->token);
    free(g);
}

const esdb_token *sv_token(const struct http_request *r) {
    const struct http_grants *g = sv_exchange(r)->grants;

    return g ? g->token : NULL;
}

const char *sv_client(const struct http_request *r) {
    return sv_token(r) ? esdb_token_link(sv_token(r), 0)->issuer : "";
}

char *sv_authority(const struct http_request *r) {
    const struct esdb_token_link *link = NULL;
    struct es_buffer text = {0};

    for (size_t i = 0; sv_token(r) && esdb_token_link(sv_token(r), i); i++)
        link = esdb_token_link(sv_token(r), i);
    es_buffer_printf(&text, "%s%s", link ? link->issuer : "", link ? link->audience : "");
    for (size_t i = 0; link && i < link->grant_count; i++)
        es_buffer_printf(&text, "\n%s\n%s", link->grants[i].action, link->grants[i].resource);
    return es_buffer_take(&text);
}

/* ---- grants ---- */

static bool is_system(struct esdb_text name, bool is_pattern) {
    size_t at = is_pattern && name.len > 1 && name.at[0] == '\\';

    return fmt_is_system((struct esdb_text){name.at + at, name.len - at});
}

bool sv_refuse_system(struct http_request *r, struct esdb_text name) {
    return sv_deny(r, "%.*s: system streams are not available over HTTP", (int)name.len, name.at);
}

bool sv_may(const struct http_request *r, enum esdb_action action, struct esdb_text name) {
    return !is_system(name, false) && (!sv_token(r) || esdb_token_allows(sv_token(r), action, name));
}

bool sv_allow(struct http_request *r, enum esdb_action action, struct esdb_text name) {
    bool is_allowed = sv_may(r, action, name);

    if (!is_allowed || action != ESDB_STREAM_APPEND) /* that is asked for each event; its batch has each stream once */
        sv_log_name(r, action, name);
    if (is_allowed)
        return true;
    if (is_system(name, false))
        return sv_refuse_system(r, name);
    return sv_deny(r, "the token does not allow %s%s%.*s", esdb_action_name(action), name.len > 0 ? " on " : "",
                   (int)name.len, name.at);
}

bool sv_allow_pattern(struct http_request *r, enum esdb_action action, struct esdb_text pattern) {
    sv_log_name(r, action, pattern);
    if (is_system(pattern, true))
        return sv_refuse_system(r, pattern);
    return !sv_token(r) || esdb_token_allows_pattern(sv_token(r), action, pattern) ||
           sv_deny(r, "the token does not allow %s on %.*s", esdb_action_name(action), (int)pattern.len, pattern.at);
}

bool sv_may_all(const struct http_request *r, enum esdb_action action) {
    return !sv_token(r) || esdb_token_allows_pattern(sv_token(r), action, fmt_text("*"));
}

bool sv_may_named(const struct http_request *r, enum esdb_action action) {
    const esdb_token *t = sv_token(r);
    const char *name;

    if (sv_may_all(r, action))
        return true;
    if (!sv_parameter(r, "stream") || sv_parameter(r, "all") || sv_parameter(r, "regex"))
        return false;
    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        if (!(sv_parameter(r, "literal") ? esdb_token_allows : esdb_token_allows_pattern)(t, action, fmt_text(name)))
            return false;
    return true;
}

/* ---- tokens ---- */

static const char *bearer_of(const struct http_request *r) {
    const char *value = sv_header(r, "Authorization");

    return value && strncasecmp(value, "Bearer ", 7) == 0 ? value + 7 + strspn(value + 7, " ") : NULL;
}

/* Returns the trusted issuers and revocations of r->db. NULL: the answer is a problem. */
static esdb_access *access_of(struct http_request *r) {
    struct http_handle *h = sv_exchange(r)->handle;

    if (!h->access)
        sv_ok(r, esdb_access_open(h->db, &h->access, sv_error()));
    return h->access;
}

static bool check_verdict(struct http_request *r, int rc, const struct esdb_error *err) {
    return rc == ESDB_EDENIED ? sv_problem(r, 401, ES_EXIT_DENIED, "%s", err->text) : rc == 0 || sv_fail(r, rc, err);
}

static int check_token(struct http_request *r, struct esdb_error *err) {
    return esdb_token_check(sv_exchange(r)->handle->access, sv_token(r), es_clock_us() / 1000000, err);
}

static bool is_still_admitted(struct http_request *r) {
    if (!sv_token(r))
        return true;
    if (!access_of(r))
        return false;
    struct esdb_error *err = sv_error();

    return check_verdict(r, check_token(r, err), err);
}

bool sv_describe_token(struct http_request *r, struct es_buffer *out) {
    const struct esdb_token_link *link;
    int64_t version;

    if (!sv_ok(r, es_tokens_version(r->db, &version, sv_error())) || !is_still_admitted(r))
        return false;
    es_buffer_printf(out, "%" PRId64, version);
    for (size_t i = 0; (link = esdb_token_link(sv_token(r), i)) != NULL; i++)
        es_buffer_printf(out, " %s %s", link->id, link->issuer);
    return true;
}

static bool have_same_grants(const esdb_token *a, const esdb_token *b) {
    const struct esdb_token_link *first = a ? esdb_token_link(a, 0) : NULL, *second = b ? esdb_token_link(b, 0) : NULL;

    if (!first || !second || strcmp(first->issuer, second->issuer) != 0 || first->grant_count != second->grant_count)
        return first == second;
    for (size_t i = 0; i < first->grant_count; i++)
        if (strcmp(first->grants[i].action, second->grants[i].action) != 0 ||
            strcmp(first->grants[i].resource, second->grants[i].resource) != 0)
            return false;
    return true;
}

bool sv_take_over_token(struct http_request *running, struct http_request *r) {
    struct http_exchange *x = sv_exchange(running);
    struct http_grants *g = sv_exchange(r)->grants;

    if (running->store != r->store || !have_same_grants(sv_token(running), sv_token(r)))
        return sv_deny(r, "the token has another issuer or other grants than the first one");
    if (g && g != x->renewed && g != x->grants) {
        drop_grants(x->renewed);
        x->renewed = g;
        g->users++;
    }
    return true;
}

static void admit_with_token(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);
    uint64_t end = esdb_token_link(x->grants->token, 0)->expires * 1000, now = es_clock_us() / 1000;

    x->grants->users++;
    drop_grants(x->peer->grants);
    x->peer->grants = x->grants;
    x->expires_ms = es_monotonic_ms() + (end > now ? end - now : 0) + 1;
    sv_admit_to_route(r);
}

static void verify(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);
    esdb_access *access = access_of(r);
    struct esdb_error *err = sv_error();
    uint64_t now_s = es_clock_us() / 1000000;
    esdb_token *token;

    if (!access)
        return;
    if (!check_verdict(r, esdb_token_verify(access, fmt_text(bearer_of(r)), now_s, &token, err), err)) {
        sv_log_refused_token(r, bearer_of(r));
        return;
    }
    x->grants = sv_alloc(sizeof *x->grants);
    *x->grants = (struct http_grants){token, r->store, 1};
    sv_on_loop(r, admit_with_token);
}

/* ---- clients without a token ---- */

/* Returns why the client needs a token; NULL: it does not. A browser or a proxy of the server's user acts for others. */
static const char *why_token(struct http_exchange *x) {
    const char *host = sv_header(&x->r, "Host"), *origin = sv_header(&x->r, "Origin");

    if (sv_options.without_token)
        return NULL;
    sv_identify(x->peer);
    if (x->peer->kind != HTTP_PEER_OWNER)
        return x->peer->kind == HTTP_PEER_LOCAL ? "from other users" : "from other hosts";
    if (host && !x->peer->is_unix && !sv_is_local_host(host)) /* DNS rebinding */
        return "unless the Host is localhost or a loopback address";
    if (origin && !sv_is_own_origin(&x->r, origin))
        return "from other origins";
    if (sv_header(&x->r, "Forwarded") || sv_header(&x->r, "X-Forwarded-For") || sv_header(&x->r, "Via"))
        return "through a proxy";
    return NULL;
}

static void admit(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);
    struct http_grants *cached = x->peer->grants;
    const char *bearer = bearer_of(r), *why;

    if (r->route->is_public) {
        sv_begin_route(r);
    } else if (bearer && cached && cached->store == r->store && esdb_token_is(cached->token, fmt_text(bearer))) {
        x->grants = cached;
        cached->users++;
        admit_with_token(r);
    } else if (bearer) {
        sv_work(r, verify);
    } else if (sv_header(r, "Authorization")) {
        sv_problem(r, 401, ES_EXIT_DENIED, "the Authorization header must be: Bearer TOKEN");
    } else if ((why = why_token(x)) != NULL) {
        sv_problem(r, 401, ES_EXIT_DENIED, "a token is required %s; see esdb-token(1)", why);
    } else {
        sv_log_admitted(r);
        sv_admit_to_route(r);
    }
}

/* ---- the access log ---- */

/* Adds what the route and its path say, which is all there is if the request was refused early. Other variables of a path, such
 * as the id of an actor, are data. */
static void log_route(const struct http_request *r) {
    const struct http_route *route = r->route;
    const char *variable = strchr(route->path, '{');

    if (strcmp(route->tool, "run") == 0) {
        const char *tool = r->target.segments[r->target.segment_count - 1];

        sv_log_action(r, es_served_tool(tool) ? tool : route->tool, NULL);
        return;
    }
    enum esdb_action action = sv_route_action(route);

    sv_log_action(r, route->tool, esdb_action_name(action));
    if (variable && !fmt_begins(variable, "{id}"))
        sv_log_name(r, action, fmt_text(r->names[0]));
}

const struct http_guard sv_token_guard = {admit,       is_still_admitted, check_token, sv_check_sources,
                                          drop_grants, sv_token,          log_route};
