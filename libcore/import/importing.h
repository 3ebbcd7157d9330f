/* importing.h: what esdb-append needs besides esdb/imports.h: --caused-by, --sort, dialects, and a store at an address. */
#ifndef ES_IMPORT_IMPORTING_H
#define ES_IMPORT_IMPORTING_H

#include "libcore/base/buffer.h"
#include "libcore/import/dialect.h"
#include "libcore/import/file_records.h"
#include "libcore/import/remote_store.h"
#include "libcore/import/sorted_events.h"
#include "libcore/import/source_cursor.h"

/* Makes an event invalid if its causation_id differs from the one in the options. `is_gone`: the store lacks that event, so
 * only the repetition of an earlier append succeeds. Call before the first input. */
void es_import_require_cause(esdb_import *i, bool is_gone);

/* Like esdb_import_open() with the option `resume`, but the progress is a cursor from the input. Errors also as for
 * es_source_cursor_open(). */
int es_import_open_at_cursor(esdb *db, const struct esdb_import_options *o, const struct es_cursor_options *cursor,
                             esdb_import **out, struct esdb_error *err);

/* ESDB_EUSAGE: an import with these options cannot skip known events, or raise times, as the dialect asks. */
int es_import_check_fitting(const struct esdb_import_options *o, const struct es_dialect *dialect,
                            struct esdb_error *err);

/* Call before the first input. */
void es_import_set_dialect(esdb_import *i, const struct es_dialect *dialect);

/* ESDB_EUSAGE: an import with these options cannot be sorted. `by`: as in struct es_sorting. */
int es_import_check_sorting(const struct esdb_import_options *o, struct esdb_text by, struct esdb_error *err);

/* Orders the events by their times, and appends none before the input has ended. Call it after that check, and before the first
 * input. */
void es_import_sort(esdb_import *i, const struct es_sorting *sorting);

/* Call it after an import has succeeded. Gives a hint if it has saved progress, and o->stream_id is still deleted. `db` may
 * be NULL without o->resume. */
void es_import_hint_at_deletion(esdb *db, const struct esdb_import_options *o, const struct es_dialect *dialect);

/* Says that the input is a regular file on standard input, which is then synced before `resume` records a position in it. */
void es_import_sync_standard_input(esdb_import *i);

/* If `resume` leaves out a last line that has no line feed, the import sets *is_left_out instead of giving a note. */
void es_import_watch_last_line(esdb_import *i, bool *is_left_out);

/* Returns whether an event so far was older than the one before it, in an import that does not sort. */
bool es_import_is_unsorted(esdb_import *i);

/* Returns whether the input so far has had an event. */
bool es_import_has_found(esdb_import *i);

/* Returns the end of the advice to continue with line N; a constant. */
const char *es_import_continuing_needs(esdb_import *i);

/* Like esdb_import_open(). ESDB_EUSAGE: the options need system streams, or set the times of events. */
int es_import_open_remote(const struct es_remote_store *store, const struct esdb_import_options *o, esdb_import **out,
                          struct esdb_error *err);

/* One of several files. Everything is borrowed, and updated with each frame. After a failure, it is ahead of the store. */
struct es_file_import {
    struct es_file_records *records;
    struct es_file_record *record;
    struct es_input_mark *mark; /* up to which the caller has verified the file */
    const struct es_file_names *names;
    uint64_t *reported_maps; /* shared by the imports of a run, so that each unused map is reported once; at first 0 */
    bool is_finished;        /* it does not grow, and so may be a JSON array, or a table with titles or CR line ends */
};

/* Like esdb_import_open(), for the text of a file from its beginning. */
int es_import_open_file(esdb *db, const struct esdb_import_options *o, const struct es_file_import *file,
                        esdb_import **out, struct esdb_error *err);

/* Returns true, at most once, if the import needs no more of the text before the mark. The caller must then continue there. */
bool es_import_jump(esdb_import *i);

/* Ends the text of a file. Unless it `is_complete`, an unfinished last event is left to a later import. Progress that no frame
 * has recorded leaves the record changed. */
void es_import_end_file(esdb_import *i, bool is_complete);

/* Returns whether the import has ended at something that is invalid, and has appended what came before that. */
bool es_import_has_stopped(esdb_import *i);

/* Returns whether nothing after that invalid input could be read even by skipping, as in a table without a usable header. */
bool es_import_is_unreadable(const esdb_import *i);

/* Returns whether a line that an earlier import took without its end has turned out to go on. That was reported. */
bool es_import_has_cut_line(const esdb_import *i);

/* Lets go of the store's replaced files. For a program that waits between imports. */
void es_import_rest(esdb *db);

/* Adds the request that appends a batch to `out`. Of the flags, only those of idempotence are sent. 0 or -ENOMEM. */
int es_remote_request(const esdb_batch *b, unsigned flags, uint32_t timeout_ms, struct es_buffer *out);

/* Decodes its answer, and returns as esdb_append(). ESDB_EUNKNOWN also if it is malformed. */
int es_remote_answer(struct esdb_text answer, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err);

/* Returns whether all ids of a batch are new ones, so that sending it with ESDB_IDEMPOTENT finds only itself. */
bool es_remote_may_repeat(const esdb_batch *b);

/* Returns how many lines an import would take for the title and the header of a finished table, and gives no message. 0: that
 * is not known. `read_more` adds to the input, or returns false. */
uint64_t es_count_lines_above_rows(enum esdb_import_form form, const struct es_dialect *dialect,
                                   bool (*read_more)(void *context, struct es_input *in), void *context);

#endif
