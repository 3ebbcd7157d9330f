/* write.c: writes states of a subscription. Each write expects the version last seen, so that no change by
 * another process is lost. */
#include <errno.h>
#include <string.h>

#include "libcore/base/json_put.h"
#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

static int add_event(esdb_subscription *s, const struct es_sub_state *next, const struct es_sub_record *record,
                     const char *more, struct esdb_error *err) {
    struct es_buffer data = {0};
    const char *type = es_sub_type(next->kind);
    if (!s->batch) {
        int rc = esdb_batch_open(&s->batch);
        if (rc < 0)
            return es_fail(err, rc, "%s", s->name);
    }
    esdb_batch_clear(s->batch);
    int rc = es_sub_encode(&data, next, record, more);
    struct esdb_new_event e = {
        .stream_id = {s->stream, s->stream_len}, .event_type = {type, strlen(type)}, .system = true};
    e.data = (struct esdb_text){(char *)data.at, data.len};
    if (rc == 0)
        rc = esdb_batch_expect(s->batch, e.stream_id, s->state.version, err);
    if (rc == 0)
        rc = esdb_batch_add(s->batch, &e, err);
    es_buffer_release(&data);
    return rc == -ENOMEM ? es_fail(err, rc, "%s", s->name) : rc;
}

int es_sub_write_state(esdb_subscription *s, struct es_sub_state *next, struct es_sub_record *record, const char *more,
                       unsigned flags, struct esdb_error *err) {
    struct esdb_receipt receipt;
    struct esdb_error why = {0};
    uint64_t version = (uint64_t)(s->state.version + 1);
    if (record)
        record->version = version;
    next->record = record ? version : s->record.version;
    int rc = add_event(s, next, record, more, err);
    if (rc < 0)
        return rc;
    rc = esdb_append(s->db, s->batch, flags & ESDB_SAVE_ASYNC ? ESDB_NO_WAIT : 0, &receipt, &why);
    if (rc == ESDB_ECONFLICT)
        return ES_SUB_OVERTAKEN;
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    next->version = (int64_t)version;
    next->saved_us = receipt.epoch_us;
    s->state = *next;
    return 0;
}

int es_sub_restate(esdb_subscription *s, struct esdb_error *err) {
    struct es_sub_state next = s->state;
    struct es_sub_record record = s->record;
    struct es_buffer saved = {0};
    if (next.kind == ES_SUB_DROPPED) /* do not repeat the positions */
        next.kind = ES_SUB_CHECKPOINT;
    int rc = es_splice_member(&saved, "saved_us", next.saved_us);
    if (rc == 0)
        rc = es_buffer_add(&saved, "", 1);
    if (rc < 0)
        es_fail(err, rc, "%s", s->name);
    else
        rc = es_sub_write_state(s, &next, &record, (const char *)saved.at, 0, err);
    es_buffer_release(&saved);
    if (rc == 0)
        s->record.version = record.version;
    return rc;
}

struct es_sub_record *es_sub_wanted_again(const esdb_subscription *s, struct es_sub_record *record) {
    bool due =
        s->part == 0 && s->record.selector && s->state.version + 1 >= (int64_t)s->record.version + ES_SUB_RESTATE;
    *record = s->record;
    return due ? record : NULL;
}

uint64_t es_sub_checked(const esdb_subscription *s) {
    return s->checked > s->state.checked ? s->checked : s->state.checked;
}

void es_sub_note_checked(esdb_subscription *s, uint64_t checked, bool has_warned) {
    s->checked = checked;
    s->has_warned |= has_warned;
}

struct es_sub_state es_sub_follow_up(const esdb_subscription *s, enum es_sub_kind kind) {
    struct es_sub_state next = s->state;
    next.kind = kind;
    next.checked = es_sub_checked(s);
    if (s->held && !s->claimed) {
        next.epoch++;
        es_host_name(next.host, sizeof next.host);
        next.pid = (uint64_t)es_pid();
        next.since_us = es_clock_us();
    }
    es_sub_lease_follow_up(s, &next);
    return next;
}

int es_sub_carry_out(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    int rc = ES_SUB_OVERTAKEN;
    if (s->part == 0 && s->record.parts > 0)
        return es_sub_parts_change(s, c, err);
    for (int i = 0; rc == ES_SUB_OVERTAKEN && i < ES_SUB_CONFLICTS_MAX; i++) {
        struct es_sub_state next = es_sub_follow_up(s, c->kind);
        struct es_sub_record record, *again = es_sub_wanted_again(s, &record);
        if (s->held && !s->claimed) { /* another process may have written in between */
            int taken = es_sub_lease_wait(s, 0, err);
            if (taken < 0)
                return taken;
        }
        if (c->record) {
            record = *c->record;
            again = &record;
        }
        if (c->moves || c->position > next.position)
            next.position = c->position;
        if (c->moves)
            next.checked = c->checked;
        if (c->deposes) {
            next.epoch += !s->held || s->claimed;
            next.host[0] = '\0';
        }
        if (c->frees)
            next.lease.ms = 0;
        if (c->more) {
            next.counts.delivered += c->more->delivered;
            next.counts.retried += c->more->retried;
            next.counts.parked += c->more->parked;
            next.counts.dropped += c->more->dropped;
            next.counts.warned += c->more->warned;
        }
        rc = es_sub_write_state(s, &next, again, c->data, c->flags, err);
        s->leased = s->leases && rc >= 0;
        if (rc == 0 && s->held)
            s->claimed = true;
        if (rc == 0) {
            s->checked = 0;
            s->has_warned = false;
        }
        if (rc == 0 && again && !c->record)
            s->record.version = record.version;
        int reloaded = rc == ES_SUB_OVERTAKEN ? es_sub_catch_up(s, err) : 0;
        if (rc == ES_SUB_OVERTAKEN && reloaded == 0)
            reloaded = es_sub_reload(s, err);
        if (reloaded < 0) {
            s->leased = false;
            return reloaded;
        }
    }
    return rc == ES_SUB_OVERTAKEN
               ? es_fail(err, ESDB_EUNAVAILABLE, "%s: is being changed by other processes; try again", s->name)
               : rc;
}
