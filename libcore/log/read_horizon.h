/* read_horizon.h: the read horizon, up to which readers may return events. FORMAT.md section 11. */
#ifndef ES_LOG_READ_HORIZON_H
#define ES_LOG_READ_HORIZON_H

#include "libcore/files/handle.h"

/* The visible part of the log: everything up to frame `index`. */
struct es_horizon {
    uint64_t index;
    uint64_t segment;      /* name of the segment that contains it */
    uint64_t end_offset;   /* just past it */
    uint64_t end_position; /* position of the next event */
    uint64_t checksum;     /* of that frame */
    uint64_t last_epoch_us;
    uint64_t
        lost_segment;   /* 0, or a newer segment that is not visible: damaged header, or frames before it are missing */
    const char *damage; /* NULL, or the damage right after the visible part, where more frames must have been */
    uint64_t damage_offset;
    const char *newer; /* NULL, or what has a newer format right after the visible part: nothing later is visible */
    uint64_t newer_offset;
};

/* Returns ESDB_ECORRUPT or ESDB_EUSAGE, with the location, if something after the visible part cannot be read. */
int es_horizon_is_whole(esdb *db, const struct es_horizon *v, struct esdb_error *err);

/* Determines the visible part. With a valid head page, uses its watermarks. Otherwise, if this handle may write and the
 * log ends cleanly, makes the head page valid first; else walks the log. Never changes the log, and never fails because
 * of damage: everything readable is visible. The watermarks of a page of another mount count once they are seen to advance. */
int es_horizon(esdb *db, struct es_horizon *out, struct esdb_error *err);

/* The same for a caller that only needs the part before a position: *out may be behind, but not before that. */
int es_horizon_reaching(esdb *db, uint64_t end_position, struct es_horizon *out, struct esdb_error *err);

/* The same for callers to which less than everything acknowledged is a wrong result. Without a valid head page this is
 * not known: waits, up to the lock time-out, until another process has made it valid. ESDB_EPOISONED: no process can;
 * ESDB_EUNAVAILABLE: none did. Also returns the errors of es_horizon_is_whole. */
int es_horizon_all(esdb *db, struct es_horizon *out, struct esdb_error *err);

/* For a standalone store: makes every whole frame visible that the log has now. A writer that was killed before its sync
 * leaves frames that would otherwise appear with the next append. A handle that may not write can only wait for another
 * process to do that. ESDB_EUNAVAILABLE: they did not become durable in time. */
int es_horizon_settle(esdb *db, int timeout_ms, struct esdb_error *err);

/* For a new handle that can write: rebuilds a head page that does not name this mount, before a read relies on it. On a node,
 * only the daemon can. An appender leaves a page of another mount to its recovery. Returns whether the page was rebuilt. */
bool es_horizon_stamp_head(esdb *db);

#endif
