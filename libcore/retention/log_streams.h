/* log_streams.h: decides whether a stream without a snapshot is a log, whose events may expire without one.
 *
 * It is a log if the user has declared that, or else if it never had a snapshot and no similar stream has one. Streams are similar if
 * they are under the same policy or size limit. Since "*" says nothing about the purpose of a stream, their names must then also agree
 * up to the first character that is no letter. */
#ifndef ES_RETENTION_LOG_STREAMS_H
#define ES_RETENTION_LOG_STREAMS_H

#include "format/limits.h"
#include "libcore/retention/policy.h"

/* Returns the letters with which a name begins. Every character beyond ASCII counts as a letter. */
struct esdb_text es_stream_stem(struct esdb_text stream);

/* Set the first two members, and zero the rest. Nothing is read before the first question, so an idle scavenge pays nothing. */
struct es_log_streams {
    esdb *db;
    bool with_size_limits; /* they take part in the removal */

    bool has_members, has_declarations;
    struct es_policies policies;
    struct esdb_size_limit *limits;
    struct esdb_text *saved; /* the streams that have had snapshots, in byte order */
    size_t limit_count, saved_count;
    struct es_buffer members; /* those streams again, sorted by their groups of similar streams */
    struct es_log_declarations declarations;
};
void es_log_streams_release(struct es_log_streams *l);

/* The first answers for a stream that has no snapshot, and the second for one that never had any. */
int es_log_streams_are_declared(struct es_log_streams *l, struct esdb_text stream, bool *is_log,
                                struct esdb_error *err);
int es_log_streams_presume(struct es_log_streams *l, struct esdb_text stream, bool *is_log, struct esdb_error *err);

/* The streams of a plan that keep their events only because similar streams have snapshots. */
struct es_unsaved_streams {
    uint64_t count;
    struct esdb_text first;                /* belongs to the plan */
    char similar[FMT_STREAM_NAME_MAX + 1]; /* a stream like the first one that has a snapshot */
    char pattern[FMT_STREAM_NAME_MAX + 2]; /* with which to declare the first one and its like to be logs */
};
int es_plan_find_unsaved(esdb *db, const esdb_plan *p, struct es_unsaved_streams *out, struct esdb_error *err);

#endif
