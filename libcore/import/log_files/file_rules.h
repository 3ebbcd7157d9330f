/* file_rules.h: internal interface of the files that implement file_match.h. */
#ifndef ES_IMPORT_FILE_RULES_H
#define ES_IMPORT_FILE_RULES_H

#include "libcore/import/log_files/file_match.h"
#include "libcore/import/log_files/log_names.h"

#define ES_START_BYTES (16u << 10)     /* are read to find out what is worth comparing */
#define ES_PAUSE_US (2 * ES_SECOND_US) /* is more than passes between two files when a directory is copied */

static inline bool es_is_same_path(const char *a, const char *b) {
    return strcmp(a, b) == 0;
}

/* Returns whether the file is where its log is written, rather than a rotation of that. */
static inline bool es_file_is_current(const struct es_file *f) {
    return es_is_same_path(f->path, f->log);
}

/* Returns whether it has text that no rule has placed yet. */
static inline bool es_file_is_unplaced(const struct es_file *f) {
    return f->verdict == ES_FILE_IS_NEW && f->condition == ES_FILE_IS_READABLE;
}

/* Returns whether its text is imported from this file. */
static inline bool es_file_is_source(const struct es_file *f) {
    return f->verdict == ES_FILE_IS_NEW || f->verdict == ES_FILE_CONTINUES;
}

/* Returns whether it was given the time of a file from which it was made, as by gzip and rsync -a. */
static inline bool es_file_has_copied_time(const struct es_file *f) {
    return f->status.born_us > f->status.modified_us;
}

/* Returns whether it was written where it is, and has been renamed since. */
static inline bool es_file_was_renamed(const struct es_file *f) {
    return !es_file_has_copied_time(f) && f->changed_us > f->status.modified_us;
}

/* Some programs that copy the time of the last write keep only its seconds. */
static inline bool es_file_has_time_of(const struct es_file *f, const struct es_file_status *other) {
    uint64_t then_us = other->modified_us;

    return f->status.modified_us == then_us || f->status.modified_us == then_us - then_us % ES_SECOND_US;
}

/* Returns whether the record's file has gone since the last look, or within a minute of this file's coming. */
static inline bool es_file_came_as_record_went(const struct es_file *f, const struct es_file_record *r) {
    return r->gone_us == 0 || es_is_recent(f->changed_us, r->gone_us, ES_COPYING_US) ||
           es_is_recent(f->status.born_us, r->gone_us, ES_COPYING_US);
}

/* A short text may have been written again after a truncation, which only the size shows. But if the import had stopped early, as
 * at an invalid row, it is more likely that someone has removed that row. */
static inline bool es_file_was_begun_anew(const struct es_file *f, const struct es_file_record *r) {
    return r->text.bytes <= ES_ALIKE_BYTES && (r->state != ES_FILE_UNFINISHED || r->text.bytes == 0) &&
           f->status.size - f->status.reserved < r->status.size - r->status.reserved;
}

static inline struct es_file_record *es_look_record(const struct es_look *look, size_t index) {
    return &look->records->at[index];
}

static inline bool es_record_has_imported_text(const struct es_look *look, size_t index) {
    const struct es_file_record *r = es_look_record(look, index);

    return !look->views[index].is_void && r->original == 0 && r->text.bytes > 0;
}

/* ---- file_match.c ---- */

void es_file_set_log(struct es_file *f, const char *log);

/* Lets a file continue a record. One that has continued it so far is new. */
void es_file_take_record(struct es_look *look, struct es_file *f, size_t record);

/* Makes a file that continues a record new again. */
void es_file_leave_record(struct es_look *look, struct es_file *f);

/* Returns the checkpoints of the file's text, as far as they are known without reading much. */
const struct es_checkpoints *es_file_checkpoints(const struct es_look *look, struct es_file *f);

/* Returns the index after the last file of the log that begins at this index, if the files are sorted by log. */
size_t es_look_series_end(const struct es_look *look, size_t begin);

/* ---- file_old_records.c ---- */

/* A record of version 0.4 has only the beginning of a long name. These return whether a path in any folder has that beginning, and
 * whether the file is in the record's folder too. */
bool es_path_fits_shortened_name(const char *path, const struct es_file_record *r);
bool es_file_has_shortened_name(const struct es_file *f, const struct es_file_record *r);

/* ---- file_losses.c ---- */

/* Returns whether the file is where the record's would be, now that its tree has moved. */
bool es_file_is_at_moved_path(const struct es_look *look, const struct es_file *f, const struct es_file_record *r);

/* ---- file_edits.c ---- */

/* Returns whether the inode or the date of a file without a record is that of a known file, so that no rotation has just made it. */
bool es_file_is_no_new_rotation(const struct es_look *look, const struct es_file *f);

/* Returns whether a new file must be a known one that was edited, whatever it begins with. */
bool es_file_was_edited(const struct es_look *look, const struct es_file *f);

/* ---- the steps ---- */

int es_old_records_complete_paths(struct es_look *look);
void es_old_records_release_copies(struct es_look *look);
int es_files_find_origins(struct es_look *look);
void es_files_find_compressed_copies(struct es_look *look);
int es_files_find_heirs(struct es_look *look);
void es_files_find_copies(struct es_look *look);
void es_files_find_repeats(struct es_look *look);

/* Returns whether, of two files of one log, names and times show the first to have been written first. */
bool es_file_is_older(const struct es_file *a, const struct es_file *b);

/* Sorts the files by log, and those of each log from the oldest on. */
void es_files_sort_by_series(struct es_look *look);

/* Then interleaves the logs by the times of their files. */
void es_files_sort_by_time(struct es_look *look);

#endif
