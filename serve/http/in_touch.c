/* in_touch.c: a node that is out of touch answers neither from its old events nor by its old grants. A client can accept the former,
 * and only the operator the latter. See server.h.
 *
 * A request is checked once, before it reads anything. One that has passed goes on like a follower: the events that it can get
 * precede any revocation that this node lacks. */
#include "libcore/append/in_touch.h"

#include "libcore/base/advice.h"
#include "libcore/base/wait.h"
#include "libcore/options/value.h"
#include "serve/http/server.h"

#define POLL_MS 25
#define TIMEOUT_MAX_MS 3600000 /* as for --consistent */

/* The routes of esdb-stat, and those without warnings, describe the node. Where a POST reads, its tool checks for itself. */
static bool needs_current_events(const struct http_request *r) {
    const struct http_route *route = r->route;

    return strcmp(route->method, "GET") == 0 && !route->is_public && !route->never_warns &&
           !fmt_begins(route->tool, "esdb-stat") && !(r->audience.silenced & ES_WARNING_BIT(ES_WARN_STALE_NODE));
}

static bool relies_on_grants(const struct http_request *r) {
    return sv_exchange(r)->grants && !sv_options.accepts_old_grants;
}

/* The leader checks the token of an append, and input belongs to a request that has passed. */
static bool needs_current_grants(const struct http_request *r) {
    return relies_on_grants(r) && strcmp(r->route->tool, "esdb-append") != 0 &&
           strcmp(r->route->path, "/tools/input") != 0;
}

static bool refuse_grants(struct http_request *r) {
    return sv_unavailable(r, ES_OUT_OF_TOUCH ", and cannot tell whether the token is still valid; use another node");
}

static uint64_t patience_ms(const struct http_request *r) {
    const char *timeout =
        sv_parameter(r, "consistent") || sv_parameter(r, "wait-for") ? sv_parameter(r, "timeout") : NULL;
    uint64_t ms;

    if (fmt_begins(r->route->path, "/tools/")) /* the tools try again by themselves, and may have other addresses */
        return 0;
    return timeout && es_parse_duration(timeout, &ms, NULL) == 0 && ms <= TIMEOUT_MAX_MS ? ms : ES_USUAL_WAIT_MS;
}

/* Returns false if there is no time left. */
static bool put_off_step(struct http_exchange *x) {
    struct http_worker *worker = x->next.worker;
    const uint64_t now = es_monotonic_ms();

    if (x->touch_due_ms == 0)
        x->touch_due_ms = now + patience_ms(&x->r);
    if (now >= x->touch_due_ms || x->r.stopping)
        return false;
    sv_await(&x->r, fmt_text(NULL), UINT64_MAX, POLL_MS, x->next.step);
    x->next.worker = worker;
    return true;
}

bool sv_pass_node(struct http_exchange *x) {
    struct http_request *r = &x->r;

    if (x->has_passed_node || !(needs_current_events(r) || needs_current_grants(r)))
        return true;
    if (es_is_in_touch(r->db)) {
        r->timed_out = r->timed_out && x->touch_due_ms == 0; /* the step has not asked for that wait */
        x->has_passed_node = true;
        return true;
    }
    if (put_off_step(x))
        return false;
    /* The first step of a request comes before its token is verified. */
    if (sv_header(r, "Authorization") && !sv_options.accepts_old_grants)
        return refuse_grants(r);
    return sv_unavailable(r, ES_OUT_OF_TOUCH "; use another node, or add %s to accept old data",
                          ES_ADVICE("--no-warn stale-node"));
}

bool sv_check_grants_are_current(struct http_request *r) {
    return !relies_on_grants(r) || es_is_in_touch(r->db) || refuse_grants(r);
}
