/* link_option.h: --link NAME, which selects the events of a link. For a store at an address, that is left to the server. */
#ifndef CMD_SELECT_LINK_OPTION_H
#define CMD_SELECT_LINK_OPTION_H

#include "cmd/process/process.h"

/* Gives q, which has no streams, those of the link. A link without a program also adds its filters and its start.
 * Exits if the link cannot be loaded, or its filters cannot be combined with those of q. The texts are valid until
 * cmd_finish(). */
void cmd_select_link(struct esdb_query *q, const char *name);

/* Returns whether cmd_select_link() was called. A link exists even if its streams do not. */
bool cmd_link_selected(void);

/* Returns what tells the selected link from others of its name; 0: there is none. */
uint64_t cmd_link_created_us(void);

/* Decides on a reader that resumes, and has noted that it reads the link created at `read_us`; 0: it has noted none. Its
 * position cannot tell: a follower may pass the creation of the next link before it notices. ESDB_EINCOMPLETE: it would miss
 * events. 0: it can continue; if that is because the new copies follow the old ones, err->text is a warning. link may be NULL. */
int cmd_link_check_reader(const esdb_link *link, uint64_t read_us, struct esdb_error *err);

/* The same for the selected link. Prints the message, and returns an exit status. */
int cmd_link_admit(const char *reader, uint64_t read_us);
/* The same for a subscription, if the link has a program. Another selection is refused when it is opened. */
void cmd_link_check_subscription(const char *name);

/* Lets a follower notice that its link is gone. Zero: it has none. */
struct cmd_link_watch {
    const char *name; /* borrowed */
    uint64_t created_us, next_ms;
};

struct cmd_link_watch cmd_link_watch_of(const char *name, const esdb_link *link); /* both may be NULL */

/* Looks at most once a second. ESDB_EINCOMPLETE: the link was deleted, and maybe created again. */
int cmd_link_watch_check(struct cmd_link_watch *w, esdb *store, struct esdb_error *err);

/* The same for the selected link: reports that, and sets cmd_stopped. The second function then returns the exit status. */
void cmd_link_mind(void);
int cmd_link_stop_status(void);

/* Returns the position, or the start of the selected link if that is later. */
uint64_t cmd_within_link(uint64_t position);

/* Returns the name of the stream of a link with a program. Exits as above, and with 2 if it has no program. */
char *cmd_link_stream(const char *name);
bool cmd_is_link_stream(const char *operand); /* whether it is that result */

#endif
