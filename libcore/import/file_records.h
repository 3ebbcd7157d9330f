/* file_records.h: records how much of each of several files is imported. FORMAT.md, "Imports".
 *
 * A table of all files is written now and then. The progress record, which every frame has, holds only the files that have
 * changed since, so its size does not grow with the number of finished files. */
#ifndef ES_IMPORT_FILE_RECORDS_H
#define ES_IMPORT_FILE_RECORDS_H

#include "libcore/import/input.h"
#include "libcore/import/resume.h"

#define ES_FILES_MAX 10000 /* their table must fit into one event */
#define ES_FILE_NAME_ROOM 100

/* What the file system says about a file. The device is left out, because its number may change at a reboot. */
struct es_file_status {
    uint64_t inode;
    uint64_t born_us; /* 0: the file system does not say */
    uint64_t size, modified_us;
};

/* The numbers are stored. */
enum es_file_state {
    ES_FILE_UNFINISHED = 0,
    ES_FILE_WAITING = 1, /* only a last line without its end is left */
    ES_FILE_FINISHED = 2,
    ES_FILE_FROM_INPUT = 3, /* imported from standard input: `hash` is the sum of resume.h, or ES_NO_SUM */
};
#define ES_NO_SUM 65536

struct es_file_record {
    uint64_t id;                  /* counts the files in the order in which they were found */
    uint64_t bytes, lines, hash;  /* of the imported text */
    struct es_file_status status; /* when it was last seen */
    uint64_t state;               /* enum es_file_state, with that status */
    uint64_t folder;              /* a hash of the path of its directory */
    uint64_t gone_us;             /* since when no file continues it; 0: one does */
    char name[ES_FILE_NAME_ROOM]; /* for messages */
    bool is_changed;              /* since the table was written */
};

struct es_file_records {
    struct es_resume resume;
    struct es_file_record *at; /* in order of id; owned */
    size_t count;
    uint64_t table_version; /* of the progress record that was written with the table; 0: there is none */
    bool is_unsaved;
    bool needs_table; /* a record was dropped */
};

/* Errors as for es_resume_load(). Release the records either way. */
int es_file_records_load(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err);
void es_file_records_release(struct es_file_records *r);

/* Takes the files of a table, and then those of a progress record. 0, ESDB_EINVALID or -ENOMEM. */
int es_file_records_parse(struct es_file_records *r, struct esdb_text data, bool is_table);

/* Adds an empty record, which may move the others. NULL: out of memory. */
struct es_file_record *es_file_records_add(struct es_file_records *r);
void es_file_records_drop(struct es_file_records *r, size_t index);
void es_file_records_note_change(struct es_file_records *r, struct es_file_record *changed);

/* Returns whether the text that `in` has consumed is what the record counts as imported. */
bool es_file_record_fits(const struct es_file_record *record, struct es_input *in);

/* Returns whether text was imported, and ends at the mark. */
bool es_file_record_is_at(const struct es_file_record *record, const struct es_input_mark *mark);
void es_file_record_advance(struct es_file_record *record, const struct es_input_mark *to);

/* As es_resume_add(). */
int es_file_records_put(struct es_file_records *r, esdb_batch *b, uint64_t epoch_us, struct esdb_error *err);

/* Returns whether a new table costs less than repeating the changed records in further frames. */
bool es_file_records_is_table_due(const struct es_file_records *r);

/* Appends a frame with a progress record, and with the table if that is due. `o`: as for loading. After a failure, the records must be loaded again. */
int es_file_records_save(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err);

#endif
