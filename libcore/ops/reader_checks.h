/* reader_checks.h: what the tools and the server tell a reader about its selection, beyond the reports of its cursor. */
#ifndef ES_OPS_READER_CHECKS_H
#define ES_OPS_READER_CHECKS_H

#include "libcore/esdb.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/store/range_check.h"

/* Lets the warnings of a fold advise options of esdb-fold, which would be of no use to a program. */
void es_fold_advise_options(esdb_fold *f);

/* Returns the archives that a fold has read, or NULL. */
esdb_archive *es_fold_locations(const esdb_fold *f);

/* Returns whether an event from this cursor, or from archives that are merged with it, is the notice of an erasure. */
bool es_cursor_gave_notice(const esdb_cursor *c, const struct esdb_event *e);

/* ---- removed events ----
 *
 * A read lacks only those removed events of its range that could change its answer. None can once the events that it finds have
 * filled its limit, or have all of its ids. */

#define ES_ARCHIVES_DENIED "the token does not cover the archived copies that an earlier link has made"

/* Makes the cursors of this handle search other locations than the store knows, or with `are_always_read` whatever its log says. */
void es_use_archives(esdb *db, es_archive_opener open, bool are_always_read);

/* Finds whether a read must open archives; it must if in doubt. This touches none. Ask after opening the cursor of the log, which
 * reports what is removed later. To see whether the log fills a limit, this reads it, but for at most one step of the query. */
enum es_archive_need es_find_archive_need(esdb *db, const struct esdb_query *q);

static inline bool es_read_needs_archives(esdb *db, const struct esdb_query *q) {
    return es_find_archive_need(db, q) == ES_NEEDS_ARCHIVES;
}

/* Returns the question of a reader whose options are these texts, each of which may be NULL. It ends where the query does. */
struct es_question es_question_of(const struct esdb_query *q, enum es_question_kind kind, const char *since,
                                  const char *from, const char *versions);

/* Gives a failure if destroyed or lost events refuse the answer, and returns the result of es_failure(). A strict audience also gets
 * a note if a count or a statistic covers only what is left. `archive` is NULL unless the read has opened archives. */
int es_check_missing_events(esdb *db, const struct esdb_query *q, struct es_question question, esdb_archive *archive,
                            bool lacks_no_removed);

/* The same for the query of a cursor that has just been opened. */
static inline int es_cursor_check_missing(esdb *db, const esdb_cursor *c, const struct esdb_query *q,
                                          struct es_question question) {
    return es_check_missing_events(db, q, question, es_cursor_locations(c), es_cursor_lacks_nothing(c));
}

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

/* Returns whether an event before this position may have been destroyed in any way: by retention, a truncation, a deletion, an
 * erasure, or damage. True if in doubt. */
bool es_may_have_destroyed_before(esdb *db, uint64_t position);

/* Returns whether retention or a truncation has removed events that were appended by then. True if in doubt. */
bool es_has_removed_until(esdb *db, uint64_t epoch_us);

#endif
