/* reader_checks.h: what the tools and the server tell a reader about its selection, beyond the reports of its cursor. */
#ifndef ES_OPS_READER_CHECKS_H
#define ES_OPS_READER_CHECKS_H

#include "libcore/esdb.h"

/* Lets the warnings of a fold advise options of esdb-fold, which would be of no use to a program. */
void es_fold_advise_options(esdb_fold *f);

/* Returns whether an event from this cursor, or from archives that are merged with it, is the notice of an erasure. */
bool es_cursor_gave_notice(const esdb_cursor *c, const struct esdb_event *e);

/* ---- removed events ----
 *
 * A read lacks only those removed events of its range that could change its answer. None can once the events that it finds have
 * filled its limit, or have all of its ids. */

struct es_read_purpose {
    bool decides;     /* an append will rest on the result (--seen) */
    bool only_counts; /* it does not matter which events fill the query's limit */
    bool is_whole; /* es_read_needs_archives() has met no removal, so es_check_missing_events() need not search again */
};

/* Returns whether a read must open archives; true if in doubt. It touches none. Ask after opening the cursor of the log, which
 * reports what is removed later. To see whether the log fills a limit, this reads it, but for at most one step of the query. */
bool es_read_needs_archives(esdb *db, const struct esdb_query *q, struct es_read_purpose *purpose);

/* For a read that has a start, or that decides: gives a failure if it needs events that were destroyed or lost, and returns the
 * result of es_failure(). A read of whatever is left must not ask. `archive` is NULL unless the read has opened archives. */
int es_check_missing_events(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose,
                            esdb_archive *archive);

/* Where a follower without a bookmark begins. */
struct es_follower_start {
    uint64_t last;     /* with so many of the newest events; UINT64_MAX: at the time or position */
    uint64_t epoch_us; /* 0: at the position */
    uint64_t position; /* may be ESDB_FROM_END */
    bool is_named;     /* the user has written a position, a time or versions, and not only "start" */
    bool is_bounded;   /* it stops at the end of the log or saves its place, so its last events are not just context */
    bool wants_only_log;
};

/* A follower cannot read archives. Returns ESDB_EINCOMPLETE if it would leave out archived events. Otherwise, if the start is
 * named, this gives the failures of es_check_missing_events(), but returns 0. */
int es_check_follower_start(esdb *db, const struct esdb_query *q, struct es_follower_start start,
                            struct esdb_error *err);

/* Gives a hint if the query upcasts as of an earlier position, with schemas that have changed since. */
void es_hint_at_past_schemas(esdb *db, const struct esdb_query *q);

/* Warns if the query names "$link:NAME" of a link without a program, which never has events. */
void es_warn_of_absent_link_stream(esdb *db, const struct esdb_query *q);

/* esdb_link_open() for a handle that serves nothing else. Leaves no segment open, since a scavenge could not free it. */
int es_link_open_to_keep(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err);

uint64_t es_link_created_us(const esdb_link *link); /* tells it from others of its name */

/* Decides on a reader that resumes, and has noted that it reads the link created at `read_us`; 0: it has noted none. Its
 * position cannot tell: a follower may pass the creation of the next link before it notices. ESDB_EINCOMPLETE: it would miss
 * events. 0: it can continue; if that is because the new copies follow the old ones, err->text is a warning. link may be NULL. */
int es_link_check_reader(const esdb_link *link, uint64_t read_us, struct esdb_error *err);

/* Lets a follower notice that its link is gone. Zero: it has none. */
struct es_followed_link {
    const char *name; /* borrowed */
    uint64_t created_us, next_ms;
};

struct es_followed_link es_followed_link_of(const char *name, const esdb_link *link); /* both may be NULL */

/* Looks at most once a second. ESDB_EINCOMPLETE: the link was deleted, and maybe created again. */
int es_followed_link_check(struct es_followed_link *w, esdb *store, struct esdb_error *err);

/* Returns whether retention or a truncation has removed events that were appended by then. True if in doubt. */
bool es_has_removed_until(esdb *db, uint64_t epoch_us);

#endif
