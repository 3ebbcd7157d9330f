/* erase_progress.h: keeps an erasure on record until it has searched all archives, or the rest was given up.
 *
 * A pass counts only for the erasures whose events it has looked for. So they can be finished in any order, and none of them
 * finishes another. The exception is ES_ERASURE_UNKNOWN, for which any erasure counts, with a warning. */
#ifndef ES_RETENTION_ERASE_PROGRESS_H
#define ES_RETENTION_ERASE_PROGRESS_H

#include "libcore/archive/archive_erasure_records.h"

/* What the user has asked to erase: a selection, or else ids. */
struct es_erasure_request {
    const struct esdb_query *selection;
    const struct esdb_text *ids;
    size_t id_count;
    struct esdb_text source, reason;
    struct esdb_text choice; /* as in struct es_erasure_record */
};

/* Returns the unfinished erasure that the request merely repeats by taking this event, or NULL. */
const struct es_erasure_record *es_erasure_find_recorded(const esdb *db, const struct es_erasure_records *records,
                                                         const struct es_erasure_request *request,
                                                         const struct esdb_event *e);

/* Returns whether es_erasure_note_intended() would record a request now. True if in doubt. */
bool es_erasure_needs_record(esdb *db);

/* Records a request before it changes anything, so that an interruption leaves it unfinished. It concerns what is before the
 * position `end`. Does nothing in a store without archives. Returns one of these values, or an error. */
enum { ES_INTENT_NOT_RECORDED, ES_INTENT_WAS_ON_RECORD, ES_INTENT_RECORDED };
int es_erasure_note_intended(esdb *db, const struct es_erasure_request *request, uint64_t end, struct esdb_error *err);

/* Records what the pass of a request has left out, unless the request is on record already. */
int es_erasure_note_begun(esdb *db, const struct es_erasure_request *request, struct es_archive_pass *pass,
                          struct esdb_error *err);

/* Credits the pass to the earlier erasures that the request repeats. Call it once the events that it has found are erased. */
int es_erasure_note_repeated(esdb *db, const struct es_erasure_request *request, struct es_archive_pass *pass,
                             struct esdb_error *err);

/* The same for a pass that has looked for all of es_erasure_records_ids(). */
int es_erasures_note_resumed(esdb *db, struct es_erasure_records *records, struct es_archive_pass *pass,
                             struct esdb_error *err);

/* ESDB_EINCOMPLETE: the erasure has yet to search something that was not given up. Writes nothing. */
int es_erasure_check(esdb *db, const struct es_erasure_records *records, const struct es_erasure_record *r,
                     struct esdb_error *err);

/* The same for all of them, for compaction. Closes the records of those that have nothing left to search. */
int es_erasures_check_finished(esdb *db, struct esdb_error *err);

#endif
