/* retention_options.h: arguments that several tools take: ages and codecs. */
#ifndef CMD_COMMON_RETENTION_OPTIONS_H
#define CMD_COMMON_RETENTION_OPTIONS_H

#include "cmd/common/cmd.h"

/* Parses an age such as "90d" into microseconds; "0" is 0. False: anything else. */
bool cmd_parse_age(const char *text, uint64_t *out);

/* Both return the current option's argument, and exit 2 if it is invalid. */
uint64_t cmd_age(const struct cmd_args *args);
struct esdb_codec cmd_codec(const struct cmd_args *args); /* without an argument: zstd */

#endif
