/* from_option.h: where a follower, a subscription or a link begins: start, end, pos:N or a time. */
#ifndef CMD_SELECT_FROM_OPTION_H
#define CMD_SELECT_FROM_OPTION_H

#include "cmd/options/arguments.h"

/* Parses the argument of an option, or of an action. Exits 2, naming `what`, if it is invalid. */
struct es_from cmd_parse_from(const char *what, const char *text);

/* Finds the position that it stands for now, within the selected link. 0 or a code. */
int cmd_find_from(esdb *db, const struct es_from *from, uint64_t *position, struct esdb_error *err);

#endif
