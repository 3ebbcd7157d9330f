/* pager.h: sends terminal output through $PAGER, like git. */
#ifndef CMD_OUTPUT_PAGER_H
#define CMD_OUTPUT_PAGER_H

#include <stdbool.h>

/* Redirects standard output, and messages for the same terminal, to $PAGER (default: less); the tool exits after the pager. Does nothing if there is no pager, or $PAGER is empty or cat. */
void cmd_pager_begin(void);
bool cmd_pager_is_running(void);

/* Does the same once the output is too long for the terminal, and holds it back until that is known. Does nothing unless
 * standard output is a terminal. */
void cmd_page_if_long(void);

/* Announces that cmd_pager_begin() will be called before the first output. */
void cmd_pager_expect(void);

/* Returns from how many lines on the output goes to a pager, here or at the client. 0: it never does. */
unsigned cmd_pager_threshold(void);

/* For cmd_finish(): prints what is still held back. */
void cmd_pager_finish(void);

#endif
