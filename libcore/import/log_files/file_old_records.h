/* file_old_records.h: corrects a record of version 0.4 that counts a logger's reserve as text.
 *
 * When that version took a file for finished, it stored the NUL bytes at its end as a last line. The file stops fitting such a
 * record as soon as the logger writes into its reserve, or trims it. */
#ifndef ES_IMPORT_FILE_OLD_RECORDS_H
#define ES_IMPORT_FILE_OLD_RECORDS_H

#include "libcore/import/file_records.h"

bool es_old_record_may_count_reserve(const struct es_file_record *r);

enum es_reserve { ES_RESERVE_IS_ABSENT, ES_RESERVE_MAY_FOLLOW, ES_RESERVE_IS_DROPPED };

/* Makes the record end at this place of a file, if its text is that of the file so far, followed by NUL bytes. Call it at the end
 * of the record's whole lines, and then after each further byte for as long as the reserve may follow. */
enum es_reserve es_old_record_drop_reserve(struct es_file_record *r, const struct es_input_mark *end);

#endif
