/* coprocess.h: detects whether the tool runs as a coprocess, whose caller writes an event and waits for the receipt. */
#ifndef CMD_APPEND_COPROCESS_H
#define CMD_APPEND_COPROCESS_H

#include <stdbool.h>

/* Returns whether standard output is a pipe or socket, and standard input is a socket, or a pipe that the parent or
 * grandparent writes to. In a shell pipeline the writer is a sibling, which cannot read receipts. False without /proc. */
bool cmd_is_coprocess(void);

#endif
