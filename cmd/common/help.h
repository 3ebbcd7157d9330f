/* help.h: -h, --help and --help=options (for pages and completions). */
#ifndef CMD_COMMON_HELP_H
#define CMD_COMMON_HELP_H

#include "cmd/common/cmd.h"

/* Prints what the current option asks for, and exits. */
void cmd_help(const struct cmd_tool *tool, const struct cmd_args *args) __attribute__((noreturn));

#endif
