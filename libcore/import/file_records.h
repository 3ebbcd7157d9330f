/* file_records.h: records how much of each of several files is imported. FORMAT.md, "Imports".
 *
 * Each record is the newest event of a stream of its own, its slot, so a frame holds only the records that have changed, and
 * compaction leaves one event for each. The progress record, which every such frame has, says how many slots there are, and its
 * version keeps two imports from writing at once. */
#ifndef ES_IMPORT_FILE_RECORDS_H
#define ES_IMPORT_FILE_RECORDS_H

#include "libcore/import/input.h"
#include "libcore/import/resume.h"

#define ES_FILES_MAX 10000
#define ES_FINISHED_FILES_MAX 80000 /* leaves slots for the ES_FILES_MAX new ones of a look */
#define ES_FILE_RECORDS_MAX 99999   /* the name of a slot has room for five digits */
#define ES_FILE_PROGRESS_EVENTS 2 /* follow the events of a file in their frame: its record, and the progress record */

/* What the file system says about a file. The device is left out, because its number may change at a reboot. */
struct es_file_status {
    uint64_t inode;
    uint64_t born_us; /* 0: the file system does not say */
    uint64_t size, modified_us;
    uint64_t reserved; /* how many of its last bytes are NUL bytes that wait for text; known once it was read */
};

/* The numbers are stored. */
enum es_file_state {
    ES_FILE_UNFINISHED = 0,
    ES_FILE_WAITING = 1, /* only a last line without its end is left */
    ES_FILE_FINISHED = 2,
    ES_FILE_FROM_INPUT = 3, /* imported from standard input: `hash` is the sum of resume.h, or ES_NO_SUM */
};
#define ES_NO_SUM 65536

/* The numbers are stored. */
enum es_file_flag {
    ES_FILE_WAS_ROTATED = 1,    /* its text was seen to move to another name */
    ES_FILE_HAS_OPEN_END = 2,   /* its last line was imported without a line feed */
    ES_FILE_WAS_REPORTED = 4,   /* a message has said that its last line is waiting, or that it is gone */
    ES_FILE_IS_IN_DOUBT = 8,    /* it is taken for a copy, which a warning has yet to say */
    ES_FILE_IS_IN_ARRAY = 16,   /* the imported text ends within a JSON array */
    ES_FILE_IS_PAST_ARRAY = 32, /* it includes the end of that array */
    ES_FILE_WAS_RENAMED = 64,   /* this very inode was seen to get another name */
    ES_FILE_IS_REFUSED = 128,   /* it seems to repeat imported text, so `text` was only read, and nothing is imported */
};

/* The beginning of a text. */
struct es_text_sum {
    uint64_t bytes, lines, hash;
    struct es_checkpoints checkpoints; /* none in a record of version 0.4 */
    struct es_passages passages;       /* 0 in a record from before version 2.0 */
};
struct es_text_sum es_text_sum_of(const struct es_input_mark *mark);

struct es_file_record {
    uint64_t id;                  /* counts the files in the order in which they were found */
    struct es_text_sum text;      /* what is imported, or of a copy what was compared */
    struct es_file_status status; /* when it was last seen */
    uint64_t state;               /* enum es_file_state, with that status */
    uint64_t flags;               /* enum es_file_flag */
    uint64_t original;            /* the id of the record of which this one is a copy; 0: none */
    uint64_t gone_us;             /* since when no file continues it; 0: one does */
    char *path;                   /* where it was last seen; owned */
    char *log;                    /* where its lines were written, before any rotation; owned */
    char *directory;     /* from which these two started, if relative, when it was loaded; owned; NULL: unknown */
    uint64_t folder;     /* not 0: version 0.4 kept only this hash, and `path` is up to 99 bytes of the name */
    size_t slot;         /* from 1; 0: it has never been written */
    bool is_changed;     /* since it was written */
    bool has_moved_away; /* the caller may set it: no pattern of this run matches `path`, and no file is there */
};

struct es_file_records {
    struct es_resume resume;
    struct es_file_record *at; /* in order of id; owned */
    size_t count;
    size_t slot_count;
    struct es_buffer free_slots, dropped_slots; /* size_t; the second still have their records in the store */
    bool is_of_old_form;                        /* the first write must then include all records */
    char *directory;                            /* the caller may set it: from which relative paths start now; owned */

    struct es_buffer patterns; /* uint64_t: checksums of those that have ever matched; saved with the next frame */
};

/* Errors as for es_resume_load(). Release the records either way. */
int es_file_records_load(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err);

/* The same without writing, for a caller that will save nothing. */
int es_file_records_peek(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err);
void es_file_records_release(struct es_file_records *r);

/* Take the record in a slot, and a list of records as version 0.4 wrote it. 0, ESDB_EINVALID or -ENOMEM. */
int es_file_records_parse_slot(struct es_file_records *r, struct esdb_text data, size_t slot);
int es_file_records_parse_list(struct es_file_records *r, struct esdb_text data);

/* Adds an empty record, which may move the others. NULL: out of memory. */
struct es_file_record *es_file_records_add(struct es_file_records *r);
void es_file_records_drop(struct es_file_records *r, size_t index);

/* Sets a record's `path` or `log` to a copy of the text. 0 or -ENOMEM. */
int es_file_record_set_path(char **member, const char *path);

/* Returns whether the text that `in` has consumed is what the record counts as imported. */
bool es_file_record_fits(const struct es_file_record *record, struct es_input *in);

/* Returns whether text was imported, and ends at the mark. */
bool es_file_record_is_at(const struct es_file_record *record, const struct es_input_mark *mark);

/* As es_resume_add(), with one record. */
int es_file_records_put(struct es_file_records *r, struct es_file_record *record, esdb_batch *b, uint64_t epoch_us,
                        struct esdb_error *err);

/* Appends a frame with the records that have changed, if there are any. `o`: as for loading. After a failure, the records must
 * be loaded again. */
int es_file_records_save(esdb *db, const struct esdb_import_options *o, struct es_file_records *r,
                         struct esdb_error *err);

#endif
