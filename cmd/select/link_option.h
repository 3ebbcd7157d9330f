/* link_option.h: --link NAME, which selects the events of a link. For a store at an address, that is left to the server. */
#ifndef CMD_SELECT_LINK_OPTION_H
#define CMD_SELECT_LINK_OPTION_H

#include "cmd/options/arguments.h"

/* Gives q, which has no streams, those of the link. A link without a program also adds its filters and its start.
 * Exits if the link cannot be loaded, or its filters cannot be combined with those of q. The texts are valid until
 * cmd_finish(). */
void cmd_select_link(struct esdb_query *q, const char *name);

/* Returns whether cmd_select_link() was called. A link exists even if its streams do not. */
bool cmd_link_selected(void);

/* Returns what tells the selected link from others of its name; 0: there is none. */
uint64_t cmd_link_created_us(void);

/* es_link_check_reader() for the selected link. Prints the message, and returns an exit status. */
int cmd_link_admit(const char *reader, uint64_t read_us);

/* es_followed_link_check() for the selected link: reports that, and sets cmd_stopped. The second function then returns the exit status. */
void cmd_link_watch(void);
int cmd_link_stop_status(void);

/* Returns the position, or the start of the selected link if that is later. */
uint64_t cmd_within_link(uint64_t position);

/* Lets a query begin where the selected link does, if there is one. A token need not cover the copies of an earlier link. */
void cmd_keep_within_link(struct esdb_query *q);

/* es_find_from(), but not before the start of the selected link. */
int cmd_find_from(esdb *store, const struct es_from *from, uint64_t *position, struct esdb_error *err);

/* With --link, makes the link's stream the last operand: the first (index 0), or the one after an action (1). Exits as above,
 * and with 2 if the link has no program. */
void cmd_take_link_operand(struct cmd_args *args, int index);
bool cmd_is_link_stream(const char *operand); /* whether it is that operand */

#endif
