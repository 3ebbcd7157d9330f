/* log_files.h: a cheap check that all segments of the log are there, for /health, esdb-stat and esdb-doctor.
 *
 * The head page and the indexes go on describing a segment that was deleted or cut short, so figures that come from them
 * prove nothing about the log. This check compares them with the files. It reads two headers for each segment, and so does not
 * notice changed bytes among the events: esdb_verify() does. */
#ifndef ES_OPS_LOG_FILES_H
#define ES_OPS_LOG_FILES_H

#include "libcore/esdb.h"

struct es_log_files {
    uint64_t segments;
    uint64_t unindexed; /* sealed segments without a usable index, of which only the header was checked */
    uint64_t largest;   /* the size of the largest file */
};

/* ESDB_ECORRUPT: a segment is missing or too short, or its header is damaged. *out is set in any case, and covers the
 * segments before the error. */
int es_check_log_files(esdb *db, struct es_log_files *out, struct esdb_error *err);

/* Checks what an appender checks when it recovers the log: every frame of the newest segment, and that each segment continues
 * the one before. This reads a whole segment. ESDB_ECORRUPT: appends fail, now or after the next restart. */
int es_check_log_end(esdb *db, struct esdb_error *err);

/* Returns the error with which the store would refuse to be opened for appending, whoever asks. Takes no lock. */
int es_check_takes_appends(const esdb *db, struct esdb_error *err);

#endif
