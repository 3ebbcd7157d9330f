/* link_claim.c: who runs a link. On one host it is the process that holds the link's lock byte, which the kernel
 * releases when the process dies. Other nodes of a replicated store cannot see that byte, so there each checkpoint is
 * also a lease. */
#include <fcntl.h>
#include <stdio.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/files/raft_state.h"
#include "libcore/link/link.h"
#include "libcore/os/calls.h"

/* The byte that a subscription with the name of the link's stream would have. None can have such a name. */
static uint64_t lock_byte(const char *name) {
    char stream[FMT_STREAM_NAME_MAX + 1];
    int len = snprintf(stream, sizeof stream, FMT_LINK_PREFIX "%s", name);
    uint64_t hash = fmt_checksum(stream, (size_t)len) & ((UINT64_C(1) << 54) - 1);
    return ES_LOCK_SUBSCRIPTIONS + hash * ES_LOCK_SUBSCRIPTION_BYTES;
}

bool es_link_lock(esdb *db, const char *name) {
    return es_try_lock(db->lock, lock_byte(name)) == 0;
}

void es_link_unlock(esdb *db, const char *name) {
    es_unlock(db->lock, lock_byte(name));
}

int es_link_find_node(esdb *db, uint64_t *out, struct esdb_error *err) {
    struct es_raft_state raft = {0};
    int rc = db->settings.replicated ? es_raft_state_load(db, &raft, err) : 0;
    if (rc == 0)
        *out = raft.node;
    return rc;
}

bool es_link_has_foreign_lease(const esdb_link *l, uint64_t node) {
    return l->db->settings.replicated && l->checkpoint.lease_ms > 0 && l->checkpoint.node != node;
}

bool es_link_lease_lasts(const esdb_link *l) {
    return es_clock_us() / 1000 < l->checkpoint.saved_us / 1000 + l->checkpoint.lease_ms;
}

/* Looks through a descriptor of its own, to which the handle's own lock is visible too. */
static enum esdb_link_state local_state(const esdb_link *l) {
    int fd = es_openat(l->db->dir, "lock", O_RDONLY, 0);
    if (fd < 0)
        return ESDB_LINK_STARTED;
    bool locked = es_is_locked(fd, lock_byte(l->name));
    es_close(&fd);
    return locked ? ESDB_LINK_RUNNING : ESDB_LINK_NO_RUNNER;
}

enum esdb_link_state es_link_state(const esdb_link *l) {
    uint64_t node;
    if (!l->record.program.at)
        return ESDB_LINK_VIEW;
    if (!es_link_is_started(l))
        return ESDB_LINK_STOPPED;
    if (es_link_find_node(l->db, &node, NULL) < 0)
        return ESDB_LINK_STARTED;
    if (es_link_has_foreign_lease(l, node))
        return es_link_lease_lasts(l) ? ESDB_LINK_RUNNING : ESDB_LINK_NO_RUNNER;
    return local_state(l);
}
