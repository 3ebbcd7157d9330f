/* hints.h: points out the usual slips in jq programs, which are valid jq but give a wrong answer without an error.
 *
 * These may also be meant, so only a person is told. libcore/filter/mistakes.h has those that cannot be meant. */
#ifndef CMD_SELECT_HINTS_H
#define CMD_SELECT_HINTS_H

#include "libcore/esdb.h"

/* Names the query whose events are examined. It must stay valid until the store is open. */
void cmd_hints_use_query(const struct esdb_query *q);

/* Prints the hints for the programs of the command line, the first time that it is called. */
void cmd_give_hints(esdb *db);

/* Returns whether a part of a node certainly gets the same input as the node. */
struct es_syntax;
bool cmd_jq_shares_input(const struct es_syntax *s, const struct es_syntax *part);

#endif
