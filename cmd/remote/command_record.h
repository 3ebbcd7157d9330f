/* command_record.h: the command line as it is sent to a server: with long names, and with programs instead of their files. */
#ifndef CMD_REMOTE_COMMAND_RECORD_H
#define CMD_REMOTE_COMMAND_RECORD_H

#include "cmd/process/process.h"
#include "serve/wire/run_protocol.h"

/* Adds the options and operands as packets, except for the option `without` (may be NULL). */
void cmd_record_write(struct es_buffer *request, const char *without);

/* Add an option, whose value may be NULL; or a variable, unless its value is NULL. */
void cmd_add_option(struct es_buffer *request, const char *name, const char *value);
void cmd_add_variable(struct es_buffer *request, const char *name, const char *value);

#endif
