/* optional_argument.h: an optional argument must follow '='. After a space it is an operand, which is an easy mistake. */
#ifndef CMD_COMMON_OPTIONAL_ARGUMENT_H
#define CMD_COMMON_OPTIONAL_ARGUMENT_H

#include "cmd/common/cmd.h"

/* Returns the operand directly after the current option, if the option has no argument; otherwise NULL. */
const char *cmd_operand_after_option(const struct cmd_args *args);

#endif
