/* replica_sync.c: syncs from another thread than the one that writes, and the conversion of a store into a replicated
 * one. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/files/active_segment.h"
#include "libcore/files/segment.h"
#include "libcore/files/settings.h"
#include "libcore/log/commit.h"
#include "libcore/log/lock.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/replica/replica_internal.h"
#include "libcore/store/store.h"

struct es_replica_syncer {
    struct es_replica *replica;
    esdb *db;
    uint64_t cuts;
};

/* ---- syncing ---- */

int es_replica_syncer_open(struct es_replica *r, struct es_replica_syncer **out, struct esdb_error *err) {
    struct es_replica_syncer *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "%s", r->db->path);
    s->replica = r;
    int rc = es_open(r->db->path, ESDB_APPEND, &s->db, err);
    if (rc < 0) {
        free(s);
        return rc;
    }
    *out = s;
    return 0;
}

void es_replica_syncer_close(struct es_replica_syncer *s) {
    if (s)
        esdb_close(s->db);
    free(s);
}

void es_replica_syncer_close_replaced(struct es_replica_syncer *s, unsigned turn) {
    es_close_replaced(s->db, turn);
}

int es_replica_sync(struct es_replica_syncer *s, uint64_t *upto, struct esdb_error *err) {
    int rc = es_lock_sync_untimed(s->db, err);
    if (rc < 0)
        return rc;
    if ((rc = es_check_place(s->db, err)) < 0) { /* frames written there would be lost */
        es_unlock_sync_quietly(s->db);
        return rc;
    }
    uint64_t cuts = s->replica->cuts;
    if (cuts != s->cuts) { /* a segment of the same name may be another file now */
        es_active_close(s->db);
        es_segments_close(s->db);
        s->cuts = cuts;
    }
    rc = es_lead(s->db, NULL, err);
    if (rc == 0)
        *upto = es_head_synced(s->db);
    es_unlock_sync_quietly(s->db);
    return rc;
}

/* ---- converting a store ---- */

int es_replica_convert(const char *path, uint64_t incarnation, struct es_raft_state *state, struct esdb_error *err) {
    esdb *db;
    struct es_tail tail;
    int rc = es_open(path, ESDB_APPEND, &db, err);
    if (rc < 0)
        return rc;
    rc = es_lock_append(db, err);
    if (rc == 0) {
        rc = es_tail_load(db, &tail, err);
        if (rc == 0 && incarnation == 0)
            rc = ESDB_EUSAGE;
        db->settings.incarnation = incarnation;
        if (rc == 0)
            rc = es_raft_state_create(db, state, err); /* first: without it, no vote */
        db->settings.replicated = true;
        if (rc == 0)
            rc = es_settings_create(db, err);
        es_unlock_append(db);
    }
    esdb_close(db);
    return rc;
}
