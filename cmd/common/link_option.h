/* link_option.h: --link NAME, which selects the events of a link. For a store at an address, that is left to the server. */
#ifndef CMD_LINK_OPTION_H
#define CMD_LINK_OPTION_H

#include "cmd/common/cmd.h"

/* Gives q, which has no streams, those of the link. A link without a program also adds its filters and its start.
 * Exits if the link cannot be loaded, or its filters cannot be combined with those of q. The texts are valid until
 * cmd_finish(). */
void cmd_select_link(struct esdb_query *q, const char *name);

/* The same for `own`, the query of a link that is loaded. q then refers to it and to *j, which is zero before. Returns
 * NULL, or why the filters cannot be combined. */
struct cmd_joined {
    struct esdb_where *wheres;
    char *select;
};
const char *cmd_join_link(struct cmd_joined *j, struct esdb_query *q, const struct esdb_query *own);
void cmd_joined_release(struct cmd_joined *j);

/* Returns whether cmd_select_link() was called. A link exists even if its streams do not. */
bool cmd_link_selected(void);

/* Returns the position, or the start of the selected link if that is later. */
uint64_t cmd_within_link(uint64_t position);

/* Returns the name of the stream of a link with a program. Exits as above, and with 2 if it has no program. */
char *cmd_link_stream(const char *name);
bool cmd_is_link_stream(const char *operand); /* whether it is that result */

void cmd_link_option_release(void); /* for cmd_finish() */

#endif
