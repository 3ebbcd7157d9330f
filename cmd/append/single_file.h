/* single_file.h: esdb-append --files FILE without --resume, which means <FILE. */
#ifndef CMD_APPEND_SINGLE_FILE_H
#define CMD_APPEND_SINGLE_FILE_H

#include <stdbool.h>

/* Returns whether --files names one file without wildcards, and no other option needs the progress of an import. */
bool cmd_has_single_file(void);

/* Makes that file the standard input. Exits after a message if it cannot be opened. */
void cmd_open_single_file(void);

/* Tells a person that the store does not remember the file. */
void cmd_hint_at_repeated_file(void);

#endif
