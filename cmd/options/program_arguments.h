/* program_arguments.h: puts the values of --arg and --argjson into the jq programs of the command line. */
#ifndef CMD_OPTIONS_PROGRAM_ARGUMENTS_H
#define CMD_OPTIONS_PROGRAM_ARGUMENTS_H

#include "cmd/options/arguments.h"
#include "libcore/options/argument_options.h"

/* Call this when the whole command line is parsed. It binds each program that is given inline; cmd_read_program() binds those
 * in files. Exits 2 if an argument is invalid, or if there are arguments but no program. */
void cmd_take_program_arguments(void);

/* Makes the program, with its arguments, the value of `g`, which owns it, and returns that. Warns if it reads the environment. */
char *cmd_bind_program(struct cmd_given *g, const char *program);

/* Returns whether esdb-read was given --count-by or a statistic. */
bool cmd_prints_groups(void);

#endif
