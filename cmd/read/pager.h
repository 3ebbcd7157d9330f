/* pager.h: sends terminal output through $PAGER, like git. */
#ifndef CMD_READ_PAGER_H
#define CMD_READ_PAGER_H

/* Redirects standard output, and messages for the same terminal, to $PAGER (default: less); the tool exits after the pager. Does nothing if there is no pager, or $PAGER is empty or cat. */
void cmd_pager_begin(void);

#endif
