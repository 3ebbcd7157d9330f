/* link_stream.h: "$link:NAME" of a link without a program, which never has events. */
#ifndef CMD_SELECT_LINK_STREAM_H
#define CMD_SELECT_LINK_STREAM_H

#include "cmd/process/process.h"

#define CMD_LINK_WARNING_ROOM 640

/* Returns whether the query names such a stream. Then `text` is a warning about the first. */
bool cmd_names_absent_link_stream(esdb *db, const struct esdb_query *q, char text[CMD_LINK_WARNING_ROOM]);

/* Prints that warning, if there is one. */
void cmd_warn_of_absent_link_stream(esdb *db, const struct esdb_query *q);

#endif
