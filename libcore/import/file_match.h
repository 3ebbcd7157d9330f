/* file_match.h: decides in which order files are imported, and which file continues which record. These are pure functions:
 * the caller looks at the files and at the clock.
 *
 * Rotation changes names, and compression and copying change inodes, so a file continues a record only if it begins with the
 * imported text. Names, inodes and times decide between files that begin alike. */
#ifndef ES_IMPORT_FILE_MATCH_H
#define ES_IMPORT_FILE_MATCH_H

#include "libcore/import/file_records.h"

#define ES_NO_RECORD SIZE_MAX
#define ES_ALIKE_BYTES 4096 /* different files may well share this much, such as a header or a greeting */

struct es_file {
    const char *name; /* without its directory */
    uint64_t folder;  /* as in a record */
    struct es_file_status status;
    size_t own;         /* the record with its inode, if it still begins with that text; or ES_NO_RECORD */
    const size_t *fits; /* without one: the records with whose text it begins */
    size_t fit_count;
    bool is_rotated; /* with `fits`: another file follows it */
    size_t record;   /* set by es_files_match(); ES_NO_RECORD: the file is new */

    /* for es_files_sort() */
    uint64_t order_us;
    size_t older_count;
};

bool es_file_is_same(const struct es_file_status *a, const struct es_file_status *b);
bool es_file_is_unchanged(const struct es_file_status *a, const struct es_file_status *b);

bool es_file_has_compressed_name(const struct es_file *f);

/* Returns whether the name of `f` is that of `original` with the suffix of a compression. */
bool es_file_is_compressed_from(const struct es_file *f, const struct es_file *original);

/* Returns whether names and birth times allow that rotation made `f` by copying `original`. */
bool es_file_may_be_copy(const struct es_file *f, const struct es_file *original);

/* Returns whether the program that wrote `f` has since been given `next`. */
bool es_file_is_followed_by(const struct es_file *f, const struct es_file *next);

/* Puts the oldest file first. */
void es_files_sort(struct es_file **files, size_t count);

/* Sets `record` in each of the sorted files, and for each record the file that continues it, or NULL. */
void es_files_match(struct es_file *const *files, size_t count, const struct es_file_records *records,
                    struct es_file **holders);

/* Returns whether the record of a file that is gone can be dropped. `newer_gone`: how many later files are gone, too. */
bool es_file_record_has_expired(const struct es_file_record *record, struct es_file *const *files, size_t count,
                                size_t newer_gone, uint64_t now_us);

#endif
