/* limits.c: what a client may demand of the tools that the server runs for it. See child.h. */
#include <pthread.h>

#include "libcore/options/value.h"
#include "serve/auth/access.h"
#include "serve/http/server.h"
#include "serve/runner/child.h"

#define JQ_TIMEOUT_MAX_MS 10000
#define ROUTE_TURNS 64
#define ADDRESS_TURNS 256

/* ---- parameters ---- */

/* The tool reports an invalid value. */
static bool allow_jq_timeout(struct http_request *r, const char *name) {
    const char *value;
    uint64_t ms;

    for (size_t at = 0; (value = sv_next_parameter(r, name, &at)) != NULL;)
        if (es_parse_duration(value, &ms, NULL) == 0 && ms > JQ_TIMEOUT_MAX_MS)
            return sv_invalid(r, "--%s: the server allows at most %ds", name, JQ_TIMEOUT_MAX_MS / 1000);
    return true;
}

bool sv_allow_demands(struct http_request *r) {
    if (sv_is_owner(r))
        return true;
    /* With an id or a tag, its counts would show whether any stream has that. */
    if (sv_parameter(r, "explain") && !sv_may_all(r, ESDB_STREAM_READ))
        return sv_deny(r, "--explain counts the events of all streams, and needs stream/read on *");
    return allow_jq_timeout(r, "jq-timeout") && allow_jq_timeout(r, "select-timeout");
}

/* ---- turns ---- */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *route_holders[ROUTE_TURNS], *address_holders[ADDRESS_TURNS]; /* owned; NULL: free */

bool sv_take_turn(struct http_request *r, enum http_tool_kind kind, bool refuses) {
    char **holders = kind == HTTP_FOR_ROUTE ? route_holders : address_holders, **vacant = NULL;
    char *client = sv_authority(r);
    unsigned turns = kind == HTTP_FOR_ROUTE ? ROUTE_TURNS : ADDRESS_TURNS, own = 0, left = 0;

    if (!client)
        return refuses && sv_unavailable(r, "out of memory");
    pthread_mutex_lock(&mutex);
    for (unsigned i = 0; i < turns; i++) {
        if (!holders[i]) {
            left++;
            vacant = &holders[i];
        } else if (*client && strcmp(holders[i], client) == 0) {
            own++;
        }
    }
    if (vacant && own < left) {
        *vacant = client;
        ((struct http_child *)r->state)->turn = vacant;
        client = NULL;
        sv_counts.tools++;
    }
    pthread_mutex_unlock(&mutex);
    free(client);
    if (own < left || !refuses)
        return own < left;
    return left == 0 ? sv_unavailable(r, "the server is already running %u tools", turns)
                     : sv_unavailable(r, "the server is already running this client's share of %u tools", own);
}

void sv_end_turn(struct http_child *c) {
    if (!c->turn)
        return;
    pthread_mutex_lock(&mutex);
    free(*c->turn);
    *c->turn = NULL;
    pthread_mutex_unlock(&mutex);
    c->turn = NULL;
    sv_counts.tools--;
}
