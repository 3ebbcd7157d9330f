/* consistency.c: see consistency.h. */
#include "serve/rest/consistency.h"

#include "serve/http/server.h"

#define TIMEOUT_MS 5000 /* these two as for the tools */
#define TIMEOUT_MAX_MS 3600000
#define CONFIRM_MS \
    1000 /* at a time, so that a cluster without a majority does not keep the workers from other requests */
#define PAUSE_MS 100

static int time_left(const struct http_request *r, uint64_t timeout_ms) {
    uint64_t spent_ms = es_monotonic_ms() - sv_exchange(r)->began_ms;

    return spent_ms < timeout_ms && !r->stopping ? (int)(timeout_ms - spent_ms) : 0;
}

static bool reach(struct http_request *r, uint64_t position, uint64_t timeout_ms, http_step *again) {
    int rc = esdb_wait_position(r->db, position, 0, sv_error()), left_ms = time_left(r, timeout_ms);

    if (rc != ESDB_EUNAVAILABLE || left_ms == 0)
        return sv_ok(r, rc);
    sv_await(r, fmt_text(NULL), position, left_ms, again);
    return false;
}

static bool confirm(struct http_request *r, uint64_t timeout_ms, http_step *again) {
    int left_ms = time_left(r, timeout_ms);
    int rc = esdb_confirm(r->db, left_ms < CONFIRM_MS ? left_ms : CONFIRM_MS, sv_error());

    if (rc != ESDB_EUNAVAILABLE || left_ms <= CONFIRM_MS + PAUSE_MS)
        return sv_ok(r, rc);
    sv_await(r, fmt_text(NULL), UINT64_MAX, PAUSE_MS, again);
    return false;
}

bool sv_catch_up(struct http_request *r, http_step *again) {
    bool confirms = sv_parameter(r, "consistent"), waits = sv_parameter(r, "wait-for");
    uint64_t timeout_ms = TIMEOUT_MS, position = 0;

    if (!confirms && !waits)
        return !sv_parameter(r, "timeout") || sv_invalid(r, "--timeout requires --consistent or --wait-for");
    if (!sv_position(r, "wait-for", &position) || !sv_milliseconds(r, "timeout", TIMEOUT_MAX_MS, &timeout_ms))
        return false;
    return (!waits || reach(r, position, timeout_ms, again)) && (!confirms || confirm(r, timeout_ms, again));
}
