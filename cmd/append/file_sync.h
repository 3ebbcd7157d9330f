/* file_sync.h: makes what a look has found durable, before any of it is recorded (libcore/import/source_sync.h). No file is read
 * beyond the end that the look has found, so one sync covers all its frames. */
#ifndef CMD_APPEND_FILE_SYNC_H
#define CMD_APPEND_FILE_SYNC_H

#include "cmd/append/file_reports.h"

/* Syncs only what differs from the records. A file whose sync fails is reported, and counts as unreadable. */
void cmd_sync_files(const struct es_look *look, struct cmd_file_reports *reports);

#endif
