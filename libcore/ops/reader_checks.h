/* reader_checks.h: what the tools and the server tell a reader about its selection, beyond the reports of its cursor. */
#ifndef ES_OPS_READER_CHECKS_H
#define ES_OPS_READER_CHECKS_H

#include "libcore/esdb.h"

/* Returns ESDB_EINCOMPLETE, with a warning in err, if retention has removed events in the range of the query. A position, unlike a
 * bookmark, does not say what its reader has seen, so that is worth no more than a warning. */
int es_check_bare_position(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Returns whether there is a reason to doubt the result of a fold. Then `text` is a warning with advice for the user of a tool, and
 * esdb_fold_next() does not report it as a notice. */
#define ES_FOLD_WARNING_ROOM 1024
bool es_fold_take_warning(esdb_fold *f, char text[ES_FOLD_WARNING_ROOM]);

/* For a read that a decision rests on (--seen): returns whether its result may lack events, as a fold of the same range would.
 * Then `text` is a warning. `archive` may be NULL. `only_counts`: it does not matter which events fill the query's limit. */
bool es_decision_lacks_events(esdb *db, const struct esdb_query *q, esdb_archive *archive, bool only_counts,
                              char text[ES_FOLD_WARNING_ROOM]);

/* Returns whether the query names "$link:NAME" of a link without a program, which never has events. Then `text` is a warning. */
#define ES_LINK_WARNING_ROOM 640
bool es_names_absent_link_stream(esdb *db, const struct esdb_query *q, char text[ES_LINK_WARNING_ROOM]);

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

#endif
