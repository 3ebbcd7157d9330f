#include "replicate/health/observe.h"

#include "libcore/observe/spans.h"
#include "replicate/node/daemon_internal.h"

#define STUCK_MS 300u /* without a commit although frames wait for one: a node that lags may be needed for a majority */

static struct {
    bool knows_health, was_healthy;
    uint64_t committed, progress_ms;
    uint64_t memory_ms;
} seen;

static struct esdb_span about(const struct rd_daemon *d, const char *op) {
    return (struct esdb_span){.op = op, .store = d->options->store, .name = {d->config->node, strlen(d->config->node)}};
}

void rd_observe_role(const struct rd_daemon *d) {
    struct esdb_span election = about(d, "election");
    const char *role = d->leads ? "leader" : d->leader != 0 ? "follower" : "candidate";
    if (d->leads && !d->ready) /* it is reported once it accepts appends */
        return;
    esdb_telemetry_note(&election, ESDB_FIELDS(ES_WORD("role", role), ES_COUNT("term", d->term),
                                               ES_WORD("leader", rd_leader_name(d, ""))));
}

static void observe_health(const struct rd_daemon *d) {
    struct esdb_span health = about(d, "health");
    struct rd_diagnosis why;
    bool healthy = !rd_is_unhealthy(d, &why);
    if (seen.knows_health && healthy == seen.was_healthy)
        return;
    seen.knows_health = true;
    seen.was_healthy = healthy;
    esdb_telemetry_note(&health, ESDB_FIELDS(ES_WORD("state", healthy ? "healthy" : "unhealthy"),
                                             ES_WORD("reason", healthy ? "" : why.text)));
}

static bool is_idle(const struct rd_daemon *d) {
    return rep_committed(d->driver) + 1 == rep_next_index(d->driver);
}

void rd_observe_tick(struct rd_daemon *d, esdb *db) {
    uint64_t committed = rep_committed(d->driver);
    if (committed != seen.committed || is_idle(d))
        seen.progress_ms = rd_now(d);
    seen.committed = committed;
    if (esdb_telemetry_is_on())
        observe_health(d);
    esdb_memory_tend(db, UINT64_MAX, &seen.memory_ms);
}

bool rd_others_must_wait(const struct rd_daemon *d) {
    bool commits = d->leader != 0 && (is_idle(d) || rd_now(d) - seen.progress_ms < STUCK_MS);
    return commits && (d->cluster.formed || d->roster.finalized) && esdb_memory_defers();
}
