/* backup_removals.h: checks that a store accounts for events which its backup has, and which fall into a hole of its log.
 * An event that compaction could not have removed from this store was never in it. FORMAT.md section 2. */
#ifndef ES_BACKUP_BACKUP_REMOVALS_H
#define ES_BACKUP_BACKUP_REMOVALS_H

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/index/tombstones.h"

struct es_dated_event {
    char stream[FMT_NAME_ROOM]; /* "": none so far */
    uint64_t version, epoch_us;
};

struct es_removal_check {
    esdb *db;
    bool is_same_incarnation;     /* otherwise only users' events count, since a restore removes records too */
    bool is_refuted;              /* the store does not account for one of the events */
    struct es_dated_event newest; /* of the users' events that were checked */
    /* internal */
    struct es_tombstones *tombstones;
    struct es_coverage archived, one_version;
    struct esdb_error error; /* the first one that an event has met */
    struct es_dated_event newest_archived;
};

/* Call it after the hole was seen, so that the tombstones include those that led to it. Release *c in any case. */
int es_removal_check_init(struct es_removal_check *c, esdb *db, bool is_same_incarnation, struct esdb_error *err);
void es_removal_check_release(struct es_removal_check *c);

/* Checks the events of an intact frame of the backup. */
int es_removal_check_frame(struct es_removal_check *c, const struct fmt_frame *f, const unsigned char *bytes,
                           struct esdb_error *err);

/* After the last frame: compares the times of their newest events with what the store knows of those versions. */
void es_removal_check_times(struct es_removal_check *c);

#endif
