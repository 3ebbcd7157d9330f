/* projection.h: what the state of a projection was made from, and whether it still stands for that. FORMAT.md,
 * "Projections". */
#ifndef ES_QUERY_PROJECTION_H
#define ES_QUERY_PROJECTION_H

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"

#define ES_SOURCES_MAX 64u /* beyond so many, a state counts as made from any stream */

/* The users' streams whose data has reached a state through copies: those of links, snapshots, parked events. They are
 * taken from the copies themselves, so it does not matter how these were selected, or what has become of their link. */
struct es_sources {
    struct es_buffer names; /* each after a byte with its length */
    size_t count;
    bool is_any;
};

/* Returns whether the query may select copies, or other events of system streams. */
bool es_may_select_system(const struct esdb_query *q);

/* Notes the source of an event, if it is a copy. 0 or -ENOMEM, here and below. */
int es_sources_add(struct es_sources *s, const struct esdb_event *e);
/* Adds those of a saved state, whose selector is q. */
int es_sources_read(struct es_sources *s, struct esdb_text data, const struct esdb_query *q);
/* Writes the member "sources". */
int es_sources_put(const struct es_sources *s, struct es_buffer *out);

struct es_projection {
    const struct esdb_query *query; /* borrowed */
    struct esdb_text name;          /* borrowed */
    struct es_sources sources;
    uint64_t position; /* the state is that of the store when it ended here */
    uint64_t passed;   /* not lower: later runs found nothing to fold up to here */
    uint64_t saved_us; /* the time of the event that has the state; 0: unknown */
    bool is_unsaved;   /* so no compaction has had the chance to blank it */
};

/* Returns whether the state is known to be older than an event of this time (0: unknown), which it then cannot contain. Times never
 * decrease along the log, and an erasure records that of its event, whose position is forgotten once retention has passed it. */
static inline bool es_projection_is_older(const struct es_projection *p, uint64_t epoch_us) {
    return !p->is_unsaved && p->saved_us > 0 && epoch_us > p->saved_us;
}

/* Returns whether erasing an event makes the state stale. `selected`: the streams of its query. */
struct es_stream_filter;
bool es_projection_may_contain(esdb *db, const struct es_projection *p, struct es_stream_filter *selected,
                               struct esdb_text stream, uint64_t version);

/* In order of gravity. */
enum es_stale {
    ES_NOT_STALE,
    ES_STALE_BY_UNDELETION,
    ES_STALE_BY_ERASURE, /* or permanent deletion: the state must not be kept */
};

/* Finds out whether the events that the projection has passed have changed since. Truncating a stream is
 * no change: a state outlives its events. A run looks for deleted streams by itself, and compares schemas (schema_compare.h). */
int es_projection_check(esdb *db, const struct es_projection *p, enum es_stale *out, struct esdb_error *err);

/* Sets *out if the data of a state that was saved at that time gives ES_STALE_BY_ERASURE. */
int es_projection_is_erased(esdb *db, struct esdb_text name, struct esdb_text data, uint64_t saved_us, bool *out,
                            struct esdb_error *err);

/* ESDB_EINCOMPLETE: events of the query were truncated at or after the position `since`; with_archive: and were not
 * archived, or are hidden there too. excepted: a stream that does not count; "": none. */
int es_projection_check_whole(esdb *db, const struct esdb_query *q, uint64_t since, bool with_archive,
                              const char *excepted, struct esdb_error *err);

#endif
