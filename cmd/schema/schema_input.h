/* schema_input.h: how the files of esdb-schema reach a server. The client reads them, and their content is the standard input
 * of the tool that is run for it, which opens no file.
 *
 * For register, that is a packet for each step, in order, for the check and for each example. For check and upcast, which run once
 * for each batch of events, it is a record: the name of the file, then the line and the text of each event. The answer to that
 * is RUN_RESULT, with the numbers of valid events, invalid ones and those without a schema. */
#ifndef CMD_SCHEMA_INPUT_H
#define CMD_SCHEMA_INPUT_H

#include "cmd/schema/schema_actions.h"

/* In the client: has the server register a definition. Returns an exit status. */
int cmd_schema_send(const struct esdb_schema *def);

/* In the served tool: return all of standard input; add what it contains to a definition. Both are valid until the process
 * exits, which it does after a message if the input is unreadable or malformed. Call one of them, once. */
struct esdb_text cmd_schema_input(void);
void cmd_schema_receive(struct esdb_schema *def);

_Noreturn void cmd_schema_refuse_input(void);

#endif
