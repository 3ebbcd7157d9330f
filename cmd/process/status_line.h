/* status_line.h: a line on standard error that is redrawn in place, and that gives way to messages. Any thread may clear it. */
#ifndef CMD_PROCESS_STATUS_LINE_H
#define CMD_PROCESS_STATUS_LINE_H

#include <stdbool.h>

/* For terminals only. Returns whether the text could be written. */
bool cmd_status_line_show(const char *text);

/* Does nothing unless a line is shown. */
void cmd_status_line_clear(void);

#endif
