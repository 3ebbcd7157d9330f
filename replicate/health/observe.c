/* observe.c: telemetry of the node, and what it does under memory pressure. */
#include "libcore/observe/spans.h"
#include "replicate/health/health.h"

static struct esdb_span about(const struct rd_host *host, const char *op) {
    return (struct esdb_span){.op = op, .store = host->store, .name = fmt_text(host->config->node)};
}

void rd_observe_role(const struct rd_members *m) {
    struct esdb_span election = about(m->host, "election");
    if (m->host->leads && !m->host->ready) /* it is reported once it accepts appends */
        return;
    esdb_telemetry_note(&election, ESDB_FIELDS(ES_WORD("role", rd_own_role(m->host)), ES_COUNT("term", m->host->term),
                                               ES_WORD("leader", rd_leader_name(m, ""))));
}

void rd_observe_node(struct rd_health *h, const struct rd_node_health *n) {
    struct esdb_span probe = about(h->host, "probe");
    if (n->has_failed)
        rd_say(h->host, "%s has failed: it %s; see esdb-cluster check", n->name,
               rd_condition_text(n->report.condition));
    else
        rd_say(h->host, "%s has recovered", n->name);
    esdb_telemetry_note(&probe,
                        ESDB_FIELDS(ES_WORD("peer", n->name), ES_WORD("state", n->has_failed ? "failed" : "recovered"),
                                    ES_WORD("kind", rd_condition_word(n->report.condition))));
}

static void observe_health(struct rd_health *h) {
    struct esdb_span health = about(h->host, "health");
    struct rd_diagnosis why;
    bool healthy = !rd_is_unhealthy(h, &why);
    if (h->knows_health && healthy == h->was_healthy)
        return;
    h->knows_health = true;
    h->was_healthy = healthy;
    esdb_telemetry_note(&health, ESDB_FIELDS(ES_WORD("state", healthy ? "healthy" : "unhealthy"),
                                             ES_WORD("reason", healthy ? "" : why.text)));
}

void rd_observe_tick(struct rd_health *h) {
    if (esdb_telemetry_is_on())
        observe_health(h);
    esdb_memory_tend(rd_log_db(h->host->log), UINT64_MAX, &h->memory_ms);
}
