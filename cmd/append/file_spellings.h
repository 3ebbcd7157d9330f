/* file_spellings.h: two paths are the same if they are the same as absolute ones. The rules compare paths as text, so the
 * paths of the records are first spelled as the patterns of this run would spell them. */
#ifndef CMD_APPEND_FILE_SPELLINGS_H
#define CMD_APPEND_FILE_SPELLINGS_H

#include "libcore/import/file_records.h"

/* Respells the records that were just loaded, and notes which of them the patterns have left behind. */
void cmd_respell_records(struct es_file_records *records);

/* Returns the absolute path, without symbolic links in its folder if that exists. A relative path starts from `directory`, or
 * from the working directory if that is NULL. The caller frees the result. */
char *cmd_absolute_path(const char *directory, const char *path);

#endif
