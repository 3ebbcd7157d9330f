/* parts.c: partitioned subscriptions as a whole. The subscription's own stream contains the selector, and
 * those of its partitions ("$subpart:K/N:NAME") their positions. A change of the whole is written to all of these in
 * one frame, so that every holder of a partition sees it. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

uint32_t es_sub_count_locked(const esdb_subscription *s, uint32_t first, uint32_t last) {
    int fd = s->db->lock, own = -1;
    uint32_t count = 0;
    if (fd < 0)
        fd = own = es_openat(s->db->dir, "lock", O_RDONLY, 0);
    for (uint32_t i = first; fd >= 0 && i <= last; i++)
        count += es_is_locked(fd, es_sub_lock_byte(es_sub_name(s), i));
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
        es_sub_add_counts(&out->counts, &part.counts);
        elsewhere += es_sub_lease_guess(s, &part) > 0;
    }
    out->position = position;
    out->parts_held = es_sub_count_locked(s, 1, s->record.parts) + elsewhere;
    out->members = es_sub_count_locked(s, ES_SUB_MEMBER_FIRST, ES_SUB_MEMBER_LAST) + (s->member > 0);
    out->held |= out->parts_held > 0;
    return 0;
}

/* ---- changing all ---- */

int es_sub_parts_add(const esdb_subscription *s, const struct es_sub_change *c, uint64_t record,
                     struct esdb_error *err) {
    int rc = 0;
    for (uint32_t i = 1; rc == 0 && i <= s->record.parts; i++) {
        char room[FMT_STREAM_NAME_MAX + 1];
        struct es_buffer data = {0};
        struct es_sub_state next;
        rc = es_sub_load_state(s, i, &next, err);
        if (rc < 0 || (c->kind == ES_SUB_ACKED && next.position >= c->position))
            continue;
        es_sub_apply(c, &next);
        if (c->kind != ES_SUB_ACKED) {
            next.epoch++;
            next.host[0] = '\0';
        }
        next.lease.changed = (uint64_t)(next.version + 1);
        next.kind = c->kind;
        next.record = record;
        es_sub_encode(&data, &next, NULL, NULL);
        rc = es_system_add_next(s->batch, es_sub_stream(s, i, room), next.version, es_sub_type(next.kind), &data, err);
    }
    return rc;
}

/* ---- holding all ---- */

void es_sub_parts_release(const esdb_subscription *s, uint32_t count) {
    for (uint32_t i = 1; i <= count; i++)
        es_unlock(s->db->lock, es_sub_lock_byte(es_sub_name(s), i));
}

static int part_held(const esdb_subscription *s, uint32_t i, const struct es_sub_state *part, struct esdb_error *err) {
    return part->host[0] ? es_fail(err, ESDB_EUNAVAILABLE, "%s: process %llu on %s holds part %u", s->name,
                                   (unsigned long long)part->pid, part->host, i)
                         : es_fail(err, ESDB_EUNAVAILABLE, "%s: partition %u is held by another process", s->name, i);
}

/* Waits for a lease of a partition on another node as for one of the whole. */
static int wait_part(esdb_subscription *s, uint32_t i, struct esdb_error *err) {
    struct es_sub_state part;
    int rc = es_sub_load_state(s, i, &part, err);
    uint64_t left = rc < 0 ? 0 : es_sub_lease_left(s, i, &part);
    const struct es_wait wait = es_sub_lease_watch_begin(left);
    while (left > 0) {
        if (es_sub_lease_guess(s, &part) > 0 || !es_sub_lease_watch_goes_on(s, &wait))
            return part_held(s, i, &part, err);
        es_sub_pause(s, left);
        rc = es_sub_load_state(s, i, &part, err);
        left = rc < 0 ? 0 : es_sub_lease_left(s, i, &part);
    }
    return rc;
}

int es_sub_parts_hold(esdb_subscription *s, struct esdb_error *err) {
    for (uint32_t i = 1; i <= s->record.parts; i++) {
        int rc = es_try_lock(s->db->lock, es_sub_lock_byte(es_sub_name(s), i));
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
    while ((rc = es_sub_lease_wait(s, deadline, err)) == 0) {
        struct es_sub_state next = s->state;
        next.kind = ES_SUB_RENEWED;
        if (next.lease.node != s->node || next.lease.ms == 0) {
            next.kind = ES_SUB_CLAIMED;
            es_sub_put_claim(&next);
        }
        s->leases = s->held = true;
        es_sub_lease_follow_up(s, &next);
        s->leases = s->held = false;
        rc = es_sub_write_state(s, &next, es_sub_wanted_again(s), NULL, err);
        if (rc != ES_SUB_OVERTAKEN)
            return rc < 0 ? rc : es_sub_catch_up(s, err);
        if ((rc = es_sub_catch_up(s, err)) < 0 || (rc = es_sub_load(s, err)) < 0)
            break;
    }
    return rc;
}

int esdb_subscription_join(esdb_subscription *s, int timeout_ms, struct esdb_error *err) {
    if (!(s->db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", s->db->path);
    int leased = lease_whole(s, timeout_ms, err);
    if (leased < 0)
        return leased;
    for (uint32_t i = ES_SUB_MEMBER_FIRST; !s->member && i <= ES_SUB_MEMBER_LAST; i++) {
        int rc = es_try_lock(s->db->lock, es_sub_lock_byte(es_sub_name(s), i));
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
