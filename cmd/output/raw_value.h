/* raw_value.h: -R: prints a string as its text, and any other value as JSON. */
#ifndef CMD_OUTPUT_RAW_VALUE_H
#define CMD_OUTPUT_RAW_VALUE_H

#include "cmd/output/out.h"

/* Prints nothing for an empty text, which stands for a missing value. */
void cmd_print_raw_value(struct cmd_out *out, struct esdb_text json);

#endif
