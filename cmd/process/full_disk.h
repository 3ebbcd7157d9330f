/* full_disk.h: tells the user what to do when the disk of a standalone store is full. */
#ifndef CMD_PROCESS_FULL_DISK_H
#define CMD_PROCESS_FULL_DISK_H

#include "libcore/esdb.h"

/* Names the store to which the tool writes. The path is borrowed for the rest of the process. */
void cmd_full_disk_watch(const char *path);

/* Prints the next step if the error says that this store has no space. cmd_report() calls it. */
void cmd_full_disk_advise(const struct esdb_error *err);

#endif
