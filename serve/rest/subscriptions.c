/* subscriptions.c: durable subscriptions: creating them, taking and answering events, and the actions of esdb-sub. */
#include <inttypes.h>
#include <sodium.h>

#include "libcore/ops/reader_checks.h"
#include "libcore/subscription/seek.h"
#include "serve/auth/sources.h"
#include "serve/rest/held.h"
#include "serve/rest/query.h"
#include "serve/runner/tool.h"

#define TAKE_EVENTS 100
#define TAKE_BYTES (1u << 20) /* no further event is taken once the answer has this size */
#define LEASE_MS 30000
#define LEASE_MAX_MS 3600000
#define LOOK_MS 250 /* for events that others give back, which the log does not show */

/* After an error, the next request starts again from what is in the store. */
static void fail(struct http_request *r, int rc, const struct esdb_error *err) {
    sv_release_held(r);
    r->out.len = 0;
    sv_fail(r, rc, err);
}

/* Names of clients are separate for each issuer of tokens. */
static uint64_t client_number(const struct http_request *r, const char *name) {
    const char *issuer = sv_client(r);

    return sv_hash(sv_hash(HTTP_HASH_START, issuer, strlen(issuer) + 1), name, strlen(name)) | 1;
}

/* ---- taking ---- */

struct taking {
    uint64_t client, limit, lease_ms, deadline_ms;
};

static void take(struct http_request *r);

static void go_to_holder(struct http_request *r) {
    sv_work_on(r, r->names[0], take);
}

/* A consumer says a thing only once, so the request must not go on waiting. */
static void tell_client(void *request, const char *text) {
    struct http_request *r = request;
    struct taking *t = r->state;

    sv_warn(r, text);
    t->deadline_ms = 0;
}

/* Returns why there are no more. */
static int take_some(struct http_request *r, struct es_answers *a, struct esdb_error *err) {
    const struct taking *t = r->state;
    struct esdb_event e;
    int rc = 0;

    while (r->listed < t->limit && r->out.len < TAKE_BYTES && !sv_must_stop(r) &&
           (rc = es_answers_take(a, t->client, t->lease_ms, tell_client, r, &e, err)) == 0 &&
           (rc = sv_check_copy(r, &e, err)) == 0)
        sv_list_event(r, &e);
    es_answers_warn(a);
    return rc;
}

static void wait_for_events(struct http_request *r, const struct es_answers *a, uint64_t end, uint64_t left_ms) {
    const struct es_interest interest = es_answers_interest(a);

    sv_await_interest(r, &interest, end, left_ms < LOOK_MS ? (int)left_ms : LOOK_MS, go_to_holder);
}

static void take(struct http_request *r) {
    struct taking *t = r->state;
    struct es_answers *a = sv_hold(r);
    struct esdb_error err = {0};
    uint64_t end, now;
    int rc;

    if (!a)
        return;
    if ((rc = esdb_end_position(r->db, &end, &err)) == 0)
        rc = take_some(r, a, &err);
    if (sv_must_stop(r)) { /* the events are read again, and their leases do not count as failures */
        sv_release_held(r);
        r->out.len = 0;
        return;
    }
    now = es_monotonic_ms();
    if (rc == ESDB_ECORRUPT && r->listed == 0 && sv_release_if_healed(r))
        rc = ESDB_PAUSED;
    if (rc < 0 && (rc != ESDB_ECORRUPT || r->listed == 0)) /* damage is reported to the next request */
        fail(r, rc, &err);
    else if (r->listed == 0 && rc == ES_ANSWERS_STOPPED) /* no error of the holder, so the leases go on */
        sv_conflict(r,
                    "%s: stays stopped (--park stop) until its parked events are retried or dropped; below the "
                    "subscription's URL, GET parked, and then POST parked/retry?every or parked/drop?every",
                    r->names[0]);
    else if (r->listed == 0 && rc == ESDB_PAUSED) /* an empty answer says that nothing waits */
        go_to_holder(r);
    else if (r->listed == 0 && now < t->deadline_ms && !r->stopping)
        wait_for_events(r, a, end, t->deadline_ms - now);
}

static void begin_taking(struct http_request *r) {
    struct taking *t = sv_new_state(r, sizeof *t, NULL);
    const char *client = sv_parameter(r, "client");
    uint64_t wait_ms = 0, random;
    char name[17];

    r->audience.follows = true;
    *t = (struct taking){.limit = TAKE_EVENTS, .lease_ms = LEASE_MS};
    if (!sv_offer_list(r) || !sv_number(r, "limit", 1, ESDB_TAKEN_MAX, &t->limit) ||
        !sv_milliseconds(r, "lease", LEASE_MAX_MS, &t->lease_ms) ||
        !sv_milliseconds(r, "wait", HTTP_WAIT_MAX_MS, &wait_ms))
        return;
    if (t->lease_ms == 0) {
        sv_invalid(r, "--lease: must be longer than 0");
        return;
    }
    if (!client) {
        randombytes_buf(&random, sizeof random);
        snprintf(name, sizeof name, "%016" PRIx64, random);
        sv_set_header(r, "Esdb-Client", client = name);
    }
    t->client = client_number(r, client);
    t->deadline_ms = es_monotonic_ms() + wait_ms;
    go_to_holder(r);
}

/* ---- answering ---- */

/* Collects the parameter `position`, whose values may be lists. False: the answer is a problem. */
static bool parse_positions(struct http_request *r, struct es_buffer *positions) {
    const char *value;
    uint64_t position;

    for (size_t at = 0; (value = sv_next_parameter(r, "position", &at)) != NULL;)
        for (const char *rest = value;; rest++) {
            if (!(rest = sv_parse_digits(rest, 10, &position)) || (*rest != ',' && *rest != '\0'))
                return sv_invalid(r, "'%s' is not a POSITION", value);
            es_buffer_add(positions, (const char *)&position, sizeof position);
            if (*rest == '\0')
                break;
        }
    return sv_check_buffer(r, positions);
}

static void give_all(struct http_request *r, struct es_answers *a, const uint64_t *positions, size_t count,
                     enum esdb_handled said) {
    uint64_t client = client_number(r, sv_parameter(r, "client"));
    const char *reason = sv_parameter(r, "reason");
    struct esdb_error err = {0};
    size_t lost = 0;
    int rc = 0;

    for (size_t i = 0; i < count && rc >= 0; i++) {
        rc = es_answers_give(a, client, positions[i], said, reason, &err);
        if (rc != ESDB_END || said == ESDB_FAILED)
            continue;
        if (lost++ == 0)
            es_put_array(&r->members, "positions");
        es_put_number(&r->members, NULL, positions[i]);
    }
    if (lost > 0)
        es_put_array_end(&r->members);
    if (rc < 0 || (rc = es_answers_save(a, &err)) != 0)
        fail(r, rc, &err);
    else if (lost > 0)
        sv_conflict(
            r,
            "%s: %zu of the positions could not be settled: the client has not taken such an event, or it will be "
            "delivered again because the lease has expired or an earlier event of the stream has failed",
            r->names[0], lost);
}

static void answer(struct http_request *r) {
    const char *verb = strrchr(r->route->path, '/') + 1;
    enum esdb_handled said = strcmp(verb, "ack") == 0 ? ESDB_HANDLED : ESDB_FAILED;
    struct es_buffer positions = {0};
    struct es_answers *a;

    if (strcmp(verb, "park") == 0)
        said = ESDB_REFUSED;
    if (parse_positions(r, &positions) && (a = sv_hold(r)) != NULL)
        give_all(r, a, (const void *)positions.at, positions.len / sizeof(uint64_t), said);
    es_buffer_release(&positions);
}

static void renew(struct http_request *r) {
    uint64_t lease_ms = LEASE_MS;
    struct es_answers *a;

    if (sv_milliseconds(r, "lease", LEASE_MAX_MS, &lease_ms) && (a = sv_hold(r)) != NULL)
        esdb_consumer_lease(es_answers_consumer(a), client_number(r, sv_parameter(r, "client")), lease_ms);
}

/* ---- creating ---- */

/* Makes an existing subscription what the request asks for. ESDB_END: it differs, and may not be changed. */
static int adapt(struct http_request *r, esdb_subscription *s, const struct esdb_query *q, struct es_seek seek,
                 struct esdb_error *err) {
    struct esdb_subscription_info info;
    bool differs, seeks = sv_parameter(r, "from");
    char *json;
    int rc;

    if ((rc = esdb_subscription_info(s, &info, err)) != 0 || (rc = esdb_selector_write(q, &json, err)) != 0)
        return rc;
    differs = !fmt_text_is(info.selector, json);
    free(json);
    if (!sv_parameter(r, "change"))
        return differs ? ESDB_END : 0;
    if (differs || seeks)
        sv_release_held(r);
    if (!seeks)
        return differs ? esdb_subscription_change(s, q, 0, err) : 0;
    seek.query = differs ? q : NULL;
    return es_seek_carry_out(s, &seek, err);
}

static void define(struct http_request *r, const struct esdb_query *q, const struct es_from *from, bool exists) {
    struct esdb_text name = fmt_text(r->names[0]);
    struct esdb_error err = {0};
    esdb_subscription *s = NULL;
    uint64_t start;
    int rc = es_find_from(r->db, from, &start, &err);

    if (start < q->from_position) /* of a link */
        start = q->from_position;
    if (rc == 0 && !exists && (rc = esdb_subscription_create(r->db, name, q, start, 0, false, &s, &err)) == 0)
        r->status = 201;
    else if (rc == 0 && (rc = esdb_subscription_open(r->db, name, 0, &s, &err)) == 0)
        rc = adapt(r, s, q,
                   (struct es_seek){.position = start, .epoch_us = from->epoch_us, .flags = q->flags & ESDB_NO_ARCHIVE},
                   &err);
    esdb_subscription_close(s);
    if (rc == ESDB_END)
        sv_problem(r, 409, ES_EXIT_USAGE, "%s: exists with a different selector; --change replaces it%s", r->names[0],
                   sv_parameter(r, "from") ? ", and also moves the checkpoint unless you leave out --from" : "");
    else if (rc == ESDB_EUNAVAILABLE && exists)
        sv_unavailable(r, "%s; " HTTP_HOLDER_ADVICE, err.text);
    else if (rc != 0)
        sv_fail(r, rc, &err);
    else
        es_warn_of_absent_link_stream(r->db, q);
}

static void create(struct http_request *r) {
    const char *refused = sv_tool_parameter(r, true);
    struct http_query query = {0};
    struct es_from from = {0};
    bool exists;

    if (refused)
        sv_invalid(r, "%s cannot be used for a subscription over HTTP", refused);
    else if (sv_parse_query(r, NULL, &query) && sv_parse_from(r, &from) && sv_join_link(r, &query) &&
             sv_allow_query(r, ESDB_STREAM_READ, &query.q) && sv_confirm(r) && sv_allow_selector(r, &exists)) {
        query.q.flags |= sv_parameter(r, "no-archive") ? ESDB_NO_ARCHIVE : 0;
        define(r, &query.q, &from, exists);
    }
    sv_release_query(&query);
}

/* ---- by esdb-sub ---- */

static void change_by_tool(struct http_request *r) {
    sv_release_held(r);
    sv_run_tool_with(r, &(struct http_tool_extras){.if_unavailable = HTTP_HOLDER_ADVICE});
}

static const struct es_option taking[] = {
    {0, "limit", "N", "at most N events; default 100", .flags = ES_REST},
    {0, "wait", "TIME", "how long to wait for the first one, up to 60s; default 0", .flags = ES_REST},
    {0, "lease", "TIME", "events without an answer within this time count as refused; default 30s", .flags = ES_REST},
    {0, "client", "NAME", "who takes them; default: a new name, returned in the header Esdb-Client", .flags = ES_REST},
    {0},
};
static const struct es_option holder[] = {
    {0, "client", "NAME", "who has taken the events", .flags = ES_REST | ES_REQUIRED}, {0}};
static const struct es_option answered[] = {
    {0, "position", "POSITION", "of an event, or several with commas", .flags = ES_REST | ES_REQUIRED | ES_REPEATS},
    {0},
};
static const struct es_option why[] = {
    {0, "reason", "TEXT", "recorded if the event is parked or keeps failing", .flags = ES_REST}, {0}};
static const struct es_option leasing[] = {
    {0, "lease", "TIME", "from now; 0 gives the events back; default 30s", .flags = ES_REST}, {0}};
static const struct es_option seeking[] = {
    {0, "to", "WHERE", "start, end, pos:N or a time", .flags = ES_REST | ES_REQUIRED | ES_OPERAND},
    {0},
};
static const struct es_option last[] = {
    {0, "position", "POSITION", "this event and all before it are done", .flags = ES_REST | ES_REQUIRED | ES_OPERAND},
    {0},
};
static const struct es_option parked[] = {
    {0, "position", "POSITION", "of a parked event", .flags = ES_REST | ES_REPEATS | ES_OPERAND}, {0}};

const struct http_route sv_subscription_routes[] = {
    {"PUT", "/subscriptions/{name}", "createSubscription", "Create a subscription, unless it exists", "define", create,
     HTTP_HOLDER,
     .parameters = {HTTP_STREAMS,
                    HTTP_FILTERS,
                    HTTP_ALL(es_parse_options),
                    HTTP_ALL(es_erasure_options),
                    HTTP_ALL(es_sub_create_options),
                    HTTP_ALL(es_sub_start_options),
                    {es_tail_named_options, "change"},
                    HTTP_ARGUMENTS}},
    {"POST", "/subscriptions/{name}/take", "takeEvents", "Take events of a subscription", "consume", begin_taking,
     .parameters = {HTTP_ALL(taking)}, .exposes = "Esdb-Client", .gives = HTTP_LINES, .negotiates = true},
    {"POST", "/subscriptions/{name}/ack", "acknowledgeEvents", "Acknowledge events, in any order", "consume", answer,
     HTTP_HOLDER, .parameters = {HTTP_ALL(holder), HTTP_ALL(answered)}},
    {"POST", "/subscriptions/{name}/refuse", "refuseEvents", "Have events delivered again later", "consume", answer,
     HTTP_HOLDER, .parameters = {HTTP_ALL(holder), HTTP_ALL(answered), HTTP_ALL(why)}},
    {"POST", "/subscriptions/{name}/park", "parkEvents", "Park events", "consume", answer, HTTP_HOLDER,
     .parameters = {HTTP_ALL(holder), HTTP_ALL(answered), HTTP_ALL(why)}},
    {"POST", "/subscriptions/{name}/lease", "renewLease", "Extend or end the lease of a client's events", "consume",
     renew, HTTP_HOLDER, .parameters = {HTTP_ALL(holder), HTTP_ALL(leasing)}},

    {"GET", "/subscriptions", "listSubscriptions", "List subscriptions", "esdb-sub list", sv_run_tool,
     .parameters = {HTTP_ALL(es_sub_list_options), HTTP_TABLE, HTTP_ALL(es_consistent_option)}, .gives = HTTP_LINES},
    {"GET", "/lag", "getLags", "Get the lag of all subscriptions", "esdb-sub lag", sv_run_tool,
     .parameters = {HTTP_ALL(es_sub_lag_options), HTTP_TABLE, HTTP_ALL(es_consistent_option)}, .gives = HTTP_LINES},
    {"GET", "/subscriptions/{name}", "describeSubscription", "Describe a subscription", "esdb-sub info", sv_run_tool,
     .parameters = {HTTP_ALL(es_consistent_option)}, .gives = HTTP_JSON},
    {"GET", "/subscriptions/{name}/lag", "getLag", "Get the lag of a subscription", "esdb-sub lag", sv_run_tool,
     .parameters = {HTTP_ALL(es_sub_lag_options), HTTP_ALL(es_consistent_option)}, .gives = HTTP_JSON},
    {"DELETE", "/subscriptions/{name}", "removeSubscription", "Remove a subscription", "esdb-sub remove --json",
     change_by_tool, HTTP_HOLDER, .parameters = {HTTP_ALL(es_sub_change_options)}, .gives = HTTP_JSON},
    {"POST", "/subscriptions/{name}/seek", "seekSubscription", "Move a subscription", "esdb-sub seek --json",
     change_by_tool, HTTP_HOLDER,
     .parameters = {HTTP_ALL(seeking), HTTP_ALL(es_sub_start_options), HTTP_ALL(es_sub_change_options)},
     .gives = HTTP_JSON},
    {"POST", "/subscriptions/{name}/checkpoint", "advanceSubscription", "Acknowledge all events up to a position",
     "esdb-sub ack --json", change_by_tool, HTTP_HOLDER, .parameters = {HTTP_ALL(last)}, .gives = HTTP_JSON},
    {"GET", "/subscriptions/{name}/parked", "listParked", "List parked events", "esdb-sub parked list", sv_run_tool,
     .parameters = {HTTP_ALL(parked), HTTP_ALL(es_sub_list_options), HTTP_ALL(es_consistent_option)},
     .gives = HTTP_LINES},
    {"GET", "/subscriptions/{name}/parked/show", "showParked", "List parked events with their content",
     "esdb-sub parked show", sv_run_tool,
     .parameters = {HTTP_ALL(parked), HTTP_ALL(es_sub_list_options), HTTP_ALL(es_consistent_option)},
     .gives = HTTP_LINES},
    {"POST", "/subscriptions/{name}/parked/retry", "retryParked", "Have parked events delivered again",
     "esdb-sub parked retry --json", sv_run_tool, .parameters = {HTTP_ALL(parked), HTTP_ALL(es_sub_parked_options)},
     .gives = HTTP_LINES},
    {"POST", "/subscriptions/{name}/parked/drop", "dropParked", "Give up parked events", "esdb-sub parked drop --json",
     sv_run_tool, .parameters = {HTTP_ALL(parked), HTTP_ALL(es_sub_parked_options)}, .gives = HTTP_LINES},
    {0},
};
