/* parts.c: partitioned subscriptions as a whole. The subscription's own stream contains the selector, and
 * those of its partitions ("$subpart:K/N:NAME") their positions. A change of the whole is written to all of these in
 * one frame, so that every holder of a partition sees it. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

static void add_counts(struct esdb_subscription_counts *sum, const struct esdb_subscription_counts *c) {
    sum->delivered += c->delivered;
    sum->retried += c->retried;
    sum->parked += c->parked;
    sum->dropped += c->dropped;
    sum->warned += c->warned;
}

uint32_t es_sub_count_locked(const esdb_subscription *s, uint32_t first, uint32_t last) {
    int fd = s->db->lock, own = -1;
    uint32_t count = 0;
    if (fd < 0)
        fd = own = es_openat(s->db->dir, "lock", O_RDONLY, 0);
    for (uint32_t i = first; fd >= 0 && i <= last; i++)
        count += es_is_locked(fd, es_sub_lock_byte(s, i));
    es_close(&own);
    return count;
}

int es_sub_parts_info(const esdb_subscription *s, struct esdb_subscription_info *out, struct esdb_error *err) {
    uint64_t position = UINT64_MAX;
    uint32_t elsewhere = 0;
    for (uint32_t i = 1; i <= s->record.parts; i++) {
        struct es_sub_state part;
        int rc = es_sub_load_state(s, i, &part, err);
        if (rc < 0)
            return rc;
        if (part.position < position)
            position = part.position;
        if (part.saved_us > out->saved_us)
            out->saved_us = part.saved_us;
        add_counts(&out->counts, &part.counts);
        elsewhere += es_sub_lease_guess(s, &part) > 0;
    }
    out->position = position;
    out->parts_held = es_sub_count_locked(s, 1, s->record.parts) + elsewhere;
    out->members = es_sub_count_locked(s, ES_SUB_MEMBER_FIRST, ES_SUB_MEMBER_LAST) + (s->member > 0);
    out->held |= out->parts_held > 0;
    return 0;
}

/* ---- changing all ---- */

static int add(esdb_batch *b, struct esdb_text stream, const struct es_sub_state *next, int64_t expected,
               const struct es_sub_record *record, const char *more, struct esdb_error *err) {
    struct es_buffer data = {0};
    const char *type = es_sub_type(next->kind);
    int rc = es_sub_encode(&data, next, record, more);
    struct esdb_new_event e = {
        .stream_id = stream, .event_type = {type, strlen(type)}, .data = {(char *)data.at, data.len}, .system = true};
    if (rc < 0)
        es_fail(err, rc, "%.*s", (int)stream.len, stream.at);
    if (rc == 0)
        rc = esdb_batch_expect(b, stream, expected, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &e, err);
    es_buffer_release(&data);
    return rc;
}

static int add_part(const esdb_subscription *s, esdb_batch *b, uint32_t i, const struct es_sub_change *c,
                    uint64_t record, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct es_sub_state next;
    int rc = es_sub_load_state(s, i, &next, err);
    if (rc < 0)
        return rc;
    int64_t expected = next.version;
    if (c->kind == ES_SUB_ACKED && next.position >= c->position)
        return 0;
    if (c->moves || c->position > next.position)
        next.position = c->position;
    if (c->moves)
        next.checked = c->checked;
    if (c->kind != ES_SUB_ACKED) {
        next.epoch++;
        next.host[0] = '\0';
    }
    if (c->frees)
        next.lease.ms = 0;
    next.lease.changed = (uint64_t)(expected + 1);
    next.kind = c->kind;
    next.record = record;
    return add(b, es_sub_stream(s, i, room), &next, expected, NULL, NULL, err);
}

/* 1: a conflict with another process. */
static int try_change(esdb_subscription *s, const struct es_sub_change *c, esdb_batch *b, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct es_sub_state next = es_sub_follow_up(s, c->kind);
    struct es_sub_record record = c->record ? *c->record : s->record;
    struct esdb_receipt receipt;
    struct esdb_error why = {0};
    int64_t version = s->state.version + 1;
    next.record = c->record ? (uint64_t)version : s->record.version;
    if (c->moves) {
        next.position = c->position;
        next.checked = c->checked;
    }
    next.epoch += c->deposes;
    next.host[0] = '\0';
    if (c->frees)
        next.lease.ms = 0;
    record.version = next.record;
    esdb_batch_clear(b);
    int rc = add(b, es_sub_stream(s, 0, room), &next, s->state.version, c->record ? &record : NULL, c->data, err);
    for (uint32_t i = 1; rc == 0 && i <= s->record.parts; i++)
        rc = add_part(s, b, i, c, next.record, err);
    if (rc < 0)
        return rc;
    rc = esdb_append(s->db, b, 0, &receipt, &why);
    if (rc == ESDB_ECONFLICT)
        return ES_SUB_OVERTAKEN;
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    next.version = version;
    next.saved_us = receipt.epoch_us;
    s->state = next;
    return 0;
}

int es_sub_parts_change(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->name);
    rc = ES_SUB_OVERTAKEN;
    for (int i = 0; rc == ES_SUB_OVERTAKEN && i < ES_SUB_CONFLICTS_MAX; i++) {
        rc = try_change(s, c, b, err);
        int again = rc == ES_SUB_OVERTAKEN ? es_sub_catch_up(s, err) : 0;
        if (rc == ES_SUB_OVERTAKEN && again == 0)
            again = es_sub_reload(s, err);
        if (again < 0)
            rc = again;
    }
    esdb_batch_close(b);
    return rc == ES_SUB_OVERTAKEN
               ? es_fail(err, ESDB_EUNAVAILABLE, "%s: is being changed by other processes; try again", s->name)
               : rc;
}

/* ---- holding all ---- */

void es_sub_parts_release(const esdb_subscription *s, uint32_t count) {
    for (uint32_t i = 1; i <= count; i++)
        es_unlock(s->db->lock, es_sub_lock_byte(s, i));
}

static int part_held(const esdb_subscription *s, uint32_t i, const struct es_sub_state *part, struct esdb_error *err) {
    return part->host[0] ? es_fail(err, ESDB_EUNAVAILABLE, "%s: process %llu on %s holds part %u", s->name,
                                   (unsigned long long)part->pid, part->host, i)
                         : es_fail(err, ESDB_EUNAVAILABLE, "%s: partition %u is held by another process", s->name, i);
}

/* Waits for a lease of a partition on another node as for one of the whole. */
static int wait_part(esdb_subscription *s, uint32_t i, struct esdb_error *err) {
    struct es_sub_state part;
    for (;;) {
        int rc = es_sub_load_state(s, i, &part, err);
        uint64_t left = rc < 0 ? 0 : es_sub_lease_left(s, i, &part);
        if (left == 0)
            return rc;
        if (es_sub_lease_guess(s, &part) > 0)
            return part_held(s, i, &part, err);
        es_sleep_ms(left < 100 ? (int)left : 100);
    }
}

int es_sub_parts_hold(esdb_subscription *s, struct esdb_error *err) {
    for (uint32_t i = 1; i <= s->record.parts; i++) {
        int rc = es_try_lock(s->db->lock, es_sub_lock_byte(s, i));
        struct es_sub_state part;
        if (rc == 0 && (rc = wait_part(s, i, err)) == 0)
            continue;
        es_sub_parts_release(s, rc == -EAGAIN ? i - 1 : i);
        if (rc == ESDB_EUNAVAILABLE)
            return rc;
        if (rc != -EAGAIN)
            return es_fail(err, rc, "%s/lock", s->db->path);
        rc = es_sub_load_state(s, i, &part, err);
        if (rc < 0)
            return rc;
        return part_held(s, i, &part, err);
    }
    return 0;
}

/* ---- groups ---- */

/* The lease of the whole belongs to all members, which are on one node. */
static int lease_whole(esdb_subscription *s, int timeout_ms, struct esdb_error *err) {
    uint64_t deadline = timeout_ms < 0 ? UINT64_MAX : es_monotonic_ms() + (uint64_t)timeout_ms;
    int rc = es_sub_find_node(s, err);
    if (rc < 0 || !s->node)
        return rc;
    for (rc = ES_SUB_OVERTAKEN; rc == ES_SUB_OVERTAKEN;) {
        struct es_sub_record record;
        rc = es_sub_lease_wait(s, deadline, err);
        if (rc < 0)
            return rc;
        struct es_sub_state next = s->state;
        next.kind = ES_SUB_RENEWED;
        if (next.lease.node != s->node || next.lease.ms == 0) {
            next.kind = ES_SUB_CLAIMED;
            next.epoch++;
            es_host_name(next.host, sizeof next.host);
            next.pid = (uint64_t)es_pid();
            next.since_us = es_clock_us();
        }
        s->leases = s->held = true;
        es_sub_lease_follow_up(s, &next);
        s->leases = s->held = false;
        rc = es_sub_write_state(s, &next, es_sub_wanted_again(s, &record), NULL, 0, err);
        int again = rc == ES_SUB_OVERTAKEN ? es_sub_catch_up(s, err) : 0;
        if (again == 0 && rc == ES_SUB_OVERTAKEN)
            again = es_sub_load(s, err);
        if (again < 0)
            return again;
    }
    return rc < 0 ? rc : es_sub_catch_up(s, err);
}

int esdb_subscription_join(esdb_subscription *s, int timeout_ms, struct esdb_error *err) {
    if (!(s->db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", s->db->path);
    int leased = lease_whole(s, timeout_ms, err);
    if (leased < 0)
        return leased;
    for (uint32_t i = ES_SUB_MEMBER_FIRST; !s->member && i <= ES_SUB_MEMBER_LAST; i++) {
        int rc = es_try_lock(s->db->lock, es_sub_lock_byte(s, i));
        if (rc == 0)
            s->member = i;
        else if (rc != -EAGAIN)
            return es_fail(err, rc, "%s/lock", s->db->path);
    }
    return s->member ? 0
                     : es_fail(err, ESDB_EUNAVAILABLE, "%s: the group already has %u members", s->name,
                               ES_SUB_MEMBER_LAST - ES_SUB_MEMBER_FIRST + 1);
}

void esdb_subscription_members(const esdb_subscription *s, uint32_t *count, uint32_t *before) {
    *before = s->member ? es_sub_count_locked(s, ES_SUB_MEMBER_FIRST, s->member - 1) : 0;
    *count = *before + (s->member ? 1 + es_sub_count_locked(s, s->member + 1, ES_SUB_MEMBER_LAST)
                                  : es_sub_count_locked(s, ES_SUB_MEMBER_FIRST, ES_SUB_MEMBER_LAST));
}
