/* from_option.h: where a follower, a subscription or a link begins: start, end, pos:N or a time. */
#ifndef CMD_SELECT_FROM_OPTION_H
#define CMD_SELECT_FROM_OPTION_H

#include "cmd/options/arguments.h"

/* As in struct esdb_consume_options. All zero: at the start. */
struct cmd_from {
    uint64_t position; /* or ESDB_FROM_END */
    uint64_t epoch_us; /* if not 0, the first event at or after this time instead */
    bool is_position;  /* it was given as a number */
};

/* Parses the argument of an option, or of an action. Exits 2, naming `what`, if it is invalid. */
struct cmd_from cmd_parse_from(const char *what, const char *text);

/* Finds the position that it stands for now, within the selected link. 0 or a code. */
int cmd_find_from(esdb *db, const struct cmd_from *from, uint64_t *position, struct esdb_error *err);

#endif
