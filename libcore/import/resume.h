/* resume.h: records how much of an input is written. The newest event of the stream "$import:NAME" contains it, in the
 * same frame as the imported events, so that neither exists without the other, however the import ends. */
#ifndef ES_IMPORT_RESUME_H
#define ES_IMPORT_RESUME_H

#include "libcore/import/ingest.h"

struct es_resume {
    char stream[256];
    int64_t version; /* of the newest event; ESDB_NO_STREAM: none */
    uint64_t bytes;  /* bytes of the input that are written */
    uint64_t lines;
    bool has_sum;
    uint64_t sum;           /* checksum of these bytes */
    uint64_t target;        /* checksum of the options that say where events go */
    bool had_other_target;  /* the newest event was written with other such options */
    struct es_buffer files; /* the data of a record of file_records.h; empty: it is another */
};

/* Returns a checksum of the options that say where events go. */
uint64_t es_resume_target(const struct esdb_import_options *o);

/* Returns the ESDB_EHISTORY for r->had_other_target. */
int es_resume_refuse_target(const struct es_resume *r, struct esdb_error *err);

/* Reads the progress recorded as o->resume. ESDB_EHISTORY: it belongs to another target or kind of import. With `takes_files`, the
 * caller releases r->files, and judges the target of an import of files. */
int es_resume_load(esdb *db, const struct esdb_import_options *o, bool takes_files, struct es_resume *r,
                   struct esdb_error *err);

/* The same for files, without writing: the result may lack what a killed import has left undone. */
int es_resume_peek(esdb *db, const struct esdb_import_options *o, struct es_resume *r, struct esdb_error *err);

/* If the error is a conflict about a progress record, rewords it to name the cause. */
void es_resume_explain_conflict(struct esdb_error *err);

/* Returns whether the written bytes differ from those with this checksum (es_input_sum). */
bool es_resume_is_other(const struct es_resume *r, uint64_t sum);

/* Adds a progress record to the batch. `epoch_us`: that of the batch's last event, so that the record does not advance
 * the store's time during an import of old events. 0 or a code. */
int es_resume_add(const struct es_resume *r, esdb_batch *b, struct es_reached reached, uint64_t epoch_us,
                  struct esdb_error *err);

#endif
