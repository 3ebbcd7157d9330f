/* write.c: writes states of a subscription. Each write expects the version last seen, so that no change by
 * another process is lost. */
#include <assert.h>

#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

/* Checkpoints have a span of their own, and acknowledgements and renewals are routine. */
static void trace(const esdb_subscription *s, const struct es_sub_change *change) {
    static const char *const states[ES_SUB_KINDS] = {[ES_SUB_CREATED] = "created",   [ES_SUB_CHANGED] = "changed",
                                                     [ES_SUB_CLAIMED] = "claimed",   [ES_SUB_SOUGHT] = "moved",
                                                     [ES_SUB_RELEASED] = "released", [ES_SUB_REMOVED] = "removed"};
    struct esdb_span about = {.op = "subscription_change", .store = esdb_path(s->db), .name = es_sub_name(s)};
    if (states[s->state.kind]) {
        esdb_telemetry_note(
            &about, ESDB_FIELDS(ES_WORD("state", states[s->state.kind]), ES_COUNT("position", s->state.position)));
    } else if (change && change->dropped_count > 0) {
        about.op = "backpressure";
        esdb_telemetry_note(&about, ESDB_FIELDS(ES_WORD("reason", "queue"), ES_WORD("state", "dropped"),
                                                ES_COUNT("events", change->dropped_count)));
    }
}

int es_sub_write_state(esdb_subscription *s, struct es_sub_state *next, const struct es_sub_record *record,
                       const struct es_sub_change *change, struct esdb_error *err) {
    uint64_t version = (uint64_t)(s->state.version + 1);
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    assert(next->position >= s->state.position || next->kind == ES_SUB_SOUGHT || next->kind == ES_SUB_CREATED);
    assert(next->epoch >= s->state.epoch);
    assert(record || s->part != 0 || s->state.version < 0 || s->state.kind == ES_SUB_REMOVED ||
           s->record.version == s->state.record);
    int rc = s->batch ? 0 : esdb_batch_open(&s->batch);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->name);
    esdb_batch_clear(s->batch);
    next->record = record ? version : s->record.version;
    es_sub_encode(&data, next, record, change);
    rc = es_system_add_next(s->batch, fmt_text(s->stream), s->state.version, es_sub_type(next->kind), &data, err);
    if (rc == 0 && change && !change->restates && es_sub_is_divided(s))
        rc = es_sub_parts_add(s, change, next->record, err);
    if (rc == 0 && change && change->add_events)
        rc = change->add_events(change->context, s->batch, err);
    bool waits = !change || !(change->flags & ESDB_SAVE_ASYNC) || es_sub_is_divided(s);
    if (rc == 0)
        rc = es_system_append(s->db, s->batch, waits ? 0 : ESDB_NO_WAIT, &receipt, err);
    if (rc != 0)
        return rc;
    next->version = (int64_t)version;
    next->saved_us = receipt.epoch_us;
    s->state = *next;
    s->record.version = next->record;
    if (esdb_telemetry_is_on() && !(change && change->restates))
        trace(s, change);
    return 0;
}

int es_sub_restate(esdb_subscription *s, struct esdb_error *err) {
    struct es_sub_state next = s->state;
    if (next.kind == ES_SUB_DROPPED) /* do not repeat the positions */
        next.kind = ES_SUB_CHECKPOINT;
    return es_sub_write_state(s, &next, &s->record, &(struct es_sub_change){.restates = true}, err);
}

const struct es_sub_record *es_sub_wanted_again(const esdb_subscription *s) {
    bool due = s->part == 0 && s->state.version + 1 >= (int64_t)s->record.version + ES_SUB_RESTATE;
    return due ? &s->record : NULL;
}

uint64_t es_sub_checked(const esdb_subscription *s) {
    return s->checked > s->state.checked ? s->checked : s->state.checked;
}

void es_sub_put_claim(struct es_sub_state *next) {
    next->epoch++;
    es_host_name(next->host, sizeof next->host);
    next->pid = (uint64_t)es_pid();
    next->since_us = es_clock_us();
}

struct es_sub_state es_sub_follow_up(const esdb_subscription *s, enum es_sub_kind kind) {
    struct es_sub_state next = s->state;
    next.kind = kind;
    next.checked = es_sub_checked(s);
    if (s->link_us)
        next.link_us = s->link_us;
    if (s->held && !s->claimed)
        es_sub_put_claim(&next);
    es_sub_lease_follow_up(s, &next);
    return next;
}

void es_sub_add_counts(struct esdb_subscription_counts *sum, const struct esdb_subscription_counts *more) {
    sum->delivered += more->delivered;
    sum->retried += more->retried;
    sum->parked += more->parked;
    sum->dropped += more->dropped;
    sum->warned += more->warned;
}

void es_sub_apply(const struct es_sub_change *c, struct es_sub_state *next) {
    if (c->moves || c->position > next->position)
        next->position = c->position;
    if (c->moves) {
        next->checked = c->checked;
        next->parked_before_seek = c->parked_before_seek;
    }
    if (c->moves || c->record || c->kind == ES_SUB_ACKED) /* somebody has decided how it goes on */
        next->link_us = 0;
    if (c->frees)
        next->lease.ms = 0;
}

/* Its partitions have the holders, and only they go forwards. */
static int try_divided(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    struct es_sub_state next = es_sub_follow_up(s, c->kind);
    es_sub_apply(c, &next);
    if (!c->moves)
        next.position = s->state.position;
    next.epoch += c->deposes;
    next.host[0] = '\0';
    return es_sub_write_state(s, &next, c->record, c, err);
}

/* If the answer to a claim is lost, the node repeats the append. That conflicts with the claim itself once a scavenge has restated
 * it under another event id. Notes such a claim as this handle's. Returns ES_SUB_OVERTAKEN, or an error. */
static int recognize_claim(esdb_subscription *s, const struct es_sub_state *claim, struct esdb_error *err) {
    struct es_sub_state now;
    int rc = es_sub_catch_up(s, err);
    if (rc == 0)
        rc = es_sub_load_state(s, s->part, &now, err);
    if (rc == 0 && now.epoch == claim->epoch && now.pid == claim->pid && now.since_us == claim->since_us) {
        s->state.epoch = claim->epoch;
        s->claimed = true;
    }
    return rc < 0 ? rc : ES_SUB_OVERTAKEN;
}

static int try_change(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    struct es_sub_state next = es_sub_follow_up(s, c->kind);
    bool claims = s->held && !s->claimed;
    int rc = claims ? es_sub_lease_wait(s, 0, err) : 0; /* another process may have written in between */
    if (rc < 0)
        return rc;
    es_sub_apply(c, &next);
    if (c->deposes) {
        next.epoch += !claims;
        next.host[0] = '\0';
    }
    if (c->more)
        es_sub_add_counts(&next.counts, c->more);
    rc = es_sub_write_state(s, &next, c->record ? c->record : es_sub_wanted_again(s), c, err);
    if (rc == ES_SUB_OVERTAKEN && claims && s->node)
        rc = recognize_claim(s, &next, err);
    s->leased = s->leases && rc >= 0;
    if (rc != 0)
        return rc;
    s->claimed |= s->held;
    s->checked = 0;
    s->has_warned = false;
    return 0;
}

int es_sub_carry_out(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    for (int i = 0; i < ES_SUB_CONFLICTS_MAX; i++) {
        int rc = es_sub_is_divided(s) ? try_divided(s, c, err) : try_change(s, c, err);
        if (rc != ES_SUB_OVERTAKEN)
            return rc;
        rc = es_sub_catch_up(s, err);
        if (rc == 0 && c->contends && !s->claimed)
            return ES_SUB_OVERTAKEN;
        if (rc < 0 || (rc = esdb_subscription_look(s, err)) < 0) {
            s->leased = false;
            return rc;
        }
    }
    return es_system_contended(es_sub_name(s), err);
}
