/* archive_stream.h: decides which archive of a stream a reader needs next, and how soon.
 *
 * Within a stream and a history, versions, positions and times ascend together. A *landmark* bounds the position and time of one
 * version. So a lower bound holds for all later versions too, and an upper bound for all earlier ones. The log's records of removals
 * give only one bound for each of their ends (removals.h). The ends of the store's own archives are exact, once those are verified.
 * A manifest alone may choose which archive is opened first, but never lets one be passed over. */
#ifndef ES_ARCHIVE_STREAM_H
#define ES_ARCHIVE_STREAM_H

#include "libcore/archive/cursor/archive_sieve.h"
#include "libcore/index/tombstones.h"

enum es_landmark_kind { ES_LOWER_BOUND = 1, ES_UPPER_BOUND = 2, ES_BOTH_BOUNDS = ES_LOWER_BOUND | ES_UPPER_BOUND };

struct es_landmark {
    uint64_t version, position, epoch_us;
};

struct es_stream_archive {
    struct es_listed_archive listed;
    struct es_sifting *sifting; /* owned; NULL: it is not being read ahead */
    bool was_opened;
    bool is_gone;
    struct es_time_trail *trail; /* at its end; owned; NULL: not known */
};

struct es_archived_stream {
    struct esdb_text name;
    const struct esdb_query *q;
    struct es_hidden_versions hidden;
    struct es_stream_archive *archives; /* in the order of reading; borrowed */
    size_t count;
    size_t next;                    /* those before it were opened, or are outside the range */
    struct es_stream_archive *jump; /* where the range seems to begin; it is opened first. NULL: none */
    bool has_searched;              /* for that */
    bool is_unbounded;              /* it takes no landmarks, so all archives are needed at once */
    struct es_buffer lower_bounds;  /* struct es_landmark, by version */
    struct es_buffer upper_bounds;  /* likewise */
    struct es_version_range wanted; /* the range of the query, as far as is known; from > to: empty */
    int64_t dates_ahead;            /* the sum over the trails of its archives so far */
};

/* A *rank* is a position, counted in the order of reading. This converts both ways. */
static inline uint64_t es_rank(const struct esdb_query *q, uint64_t position) {
    return q->flags & ESDB_REVERSE ? ~position : position;
}

/* Completes a stream of which the name, the query and the archives are set. Release it in any case. */
int es_archived_stream_init(struct es_archived_stream *s, esdb *db, struct esdb_error *err);
void es_archived_stream_release(struct es_archived_stream *s);

/* Without memory it is left out, which only costs time. */
void es_archived_stream_mark(struct es_archived_stream *s, enum es_landmark_kind kind, struct es_landmark m);

/* Finds a rank that no event of the remaining archives precedes. False: none remains. */
bool es_archived_stream_bound(struct es_archived_stream *s, uint64_t *rank);

/* Returns the archive that is to be opened after `previous` (NULL: first), or NULL if there is none or it is not known yet. */
struct es_stream_archive *es_archived_stream_next(struct es_archived_stream *s,
                                                  const struct es_stream_archive *previous);

/* Returns the versions that can be within the positions and times of any query. */
struct es_version_range es_archived_stream_range(const struct es_archived_stream *s, const struct esdb_query *q);

/* For an archive that has disappeared: lists again, and gives it the key that an erasure has made of it, or else sets is_gone. */
int es_archived_stream_find_again(struct es_archived_stream *s, struct es_stream_archive *a, struct esdb_error *err);

/* ESDB_EINCOMPLETE: one of these versions is wanted, has left the log and was not erased, but no archive has it any more. */
int es_archived_stream_check(const struct es_archived_stream *s, const struct es_listed_archive *was,
                             struct esdb_error *err);

#endif
