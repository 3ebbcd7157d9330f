/* reader_checks.h: what the tools and the server tell a reader about its selection, beyond the reports of its cursor. */
#ifndef ES_OPS_READER_CHECKS_H
#define ES_OPS_READER_CHECKS_H

#include "libcore/esdb.h"

/* Warns if retention has overtaken a reader that continues at the start of the query's range. A position, unlike a bookmark,
 * does not say what its reader has seen, so that is no error. */
int es_warn_if_overtaken(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Lets the warnings of a fold advise options of esdb-fold, which would be of no use to a program. */
void es_fold_advise_options(esdb_fold *f);

struct es_read_purpose {
    bool decides;            /* an append will rest on the result (--seen) */
    bool only_counts;        /* it does not matter which events fill the query's limit */
    bool follows;            /* so it cannot read archives */
    bool takes_what_is_left; /* the rest of a log is a true answer: see es_mention_removal() */
    esdb_archive *archive;   /* whose events the read adds; NULL: none */
};

/* Warns if the result of a read may lack events, as a fold of the same range would. Returns whether some may have been removed. */
bool es_warn_of_missing_events(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose);

/* Returns whether the query limits positions, versions or times. Ask before adding limits that the user did not write. */
bool es_query_has_range(const struct esdb_query *q);

/* What retention has left is a true answer, so the text is only a hint. A strict audience wants all events, and gets it as a note.
 * Ask es_wants_mention_of_removals() first. */
bool es_wants_mention_of_removals(void);
void es_mention_removal(const char *text);

/* Mentions removed events in the range of the query that could change the answer. */
void es_mention_removals_in_range(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose);

/* The same for a follower without a bookmark, if it has a range. It begins with the `last` events of its query, unless that is
 * UINT64_MAX; otherwise at `from_us`, unless that is 0; otherwise at `from_position`. */
void es_mention_removals_to_follower(esdb *db, const struct esdb_query *q, uint64_t from_position, uint64_t from_us,
                                     uint64_t last);

/* Gives a hint if events in the range of the query were moved to archives. */
void es_hint_at_archives(esdb *db, const struct esdb_query *q);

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
