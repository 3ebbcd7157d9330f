/* schema_options.h: builds the definition of a schema from options and the files that they name. The functions exit
 * after a message if an argument or a file is invalid. */
#ifndef CMD_SCHEMA_OPTIONS_H
#define CMD_SCHEMA_OPTIONS_H

#include "cmd/schema/schema_actions.h"

/* Each takes the current option. The definition is valid until cmd_schema_options_release(). */
void cmd_schema_add_step(struct esdb_schema *def, const struct cmd_given *g);
void cmd_schema_add_inline_step(struct esdb_schema *def, const struct cmd_given *g);
void cmd_schema_add_check(struct esdb_schema *def, struct cmd_given *g);
void cmd_schema_add_former_type(struct esdb_schema *def, const struct cmd_given *g);
void cmd_schema_add_examples(struct esdb_schema *def, const struct cmd_given *g);

/* Call after the options: rejects steps that start at or above the version. */
void cmd_schema_options_check(const struct esdb_schema *def);
void cmd_schema_options_release(void);

#endif
