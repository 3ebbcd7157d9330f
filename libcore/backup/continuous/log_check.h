/* log_check.h: checks that the store's log is intact and leads to a known frame, so that neither damage nor another
 * history is sent. */
#ifndef ES_BACKUP_CONTINUOUS_LOG_CHECK_H
#define ES_BACKUP_CONTINUOUS_LOG_CHECK_H

#include "libcore/backup/continuous/sender.h"

enum { ES_ENDS_IN_HOLE = ES_OTHER_HISTORY + 1 };

struct es_checked_segment {
    uint64_t segment;
    int fd; /* borrowed */
    uint64_t size;
    struct es_log_end end; /* to which its frames must lead */
};

/* Checks the frames from the offset `from` (0: the first) up to f->end. ES_OTHER_HISTORY: they lead elsewhere.
 * ES_ENDS_IN_HOLE: that frame was removed with later ones, so its checksum is gone. */
int es_check_frames(esdb *db, const struct es_checked_segment *f, uint64_t from, struct esdb_error *err);

/* Returns whether a segment has neither a file of its own nor been merged into another one. */
bool es_segment_is_missing(const esdb *db, uint64_t segment);

/* Returns 0 if the store's log is, or continues, that of the state; ES_OTHER_HISTORY; or an error. */
int es_log_continues(const struct es_sender *sender, esdb *db, const struct es_state *s, struct esdb_error *err);

#endif
