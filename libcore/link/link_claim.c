/* link_claim.c: who runs a link. On one host it is the process that holds the link's lock byte, which the kernel
 * releases when the process dies. Other nodes of a replicated store cannot see that byte, so there each checkpoint is
 * also a lease. */
#include <fcntl.h>

#include "format/system_streams.h"
#include "libcore/link/link.h"
#include "libcore/os/calls.h"

/* The byte that a subscription with the name of the link's stream would have. None can have such a name. */
static uint64_t lock_byte(const char *name) {
    char room[FMT_NAME_ROOM];
    return es_sub_lock_byte(fmt_name_join(room, FMT_LINK_PREFIX, fmt_text(name)), 0);
}

bool es_link_lock(esdb *db, const char *name) {
    return es_try_lock(db->lock, lock_byte(name)) == 0;
}

void es_link_unlock(esdb *db, const char *name) {
    es_unlock(db->lock, lock_byte(name));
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
    if (es_lease_find_node(l->db, &node, NULL) < 0)
        return ESDB_LINK_STARTED;
    if (es_link_has_foreign_lease(l, node))
        return es_link_lease_lasts(l) ? ESDB_LINK_RUNNING : ESDB_LINK_NO_RUNNER;
    return local_state(l);
}
