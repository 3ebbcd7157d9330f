/* file_notes.h: brings the records up to date with what a look has found. Saving them is left to the caller. */
#ifndef ES_IMPORT_FILE_NOTES_H
#define ES_IMPORT_FILE_NOTES_H

#include "libcore/import/log_files/file_match.h"

/* Gives new files and copies their records, and notes which files have moved or are gone. Logs that are held stay as they are.
 * Afterwards, the views and `other_path` of the look are void. *must_save: the records hold a decision that must be in the store
 * before any text is imported, since that text would hide its reasons. 0 or -ENOMEM. */
int es_files_note(struct es_look *look, bool *must_save);

/* Drops the records of files that have been gone for long. Afterwards, `record` and `log` of the files are void. */
void es_files_forget(const struct es_look *look);

#endif
