/* consistency.h: options for tools that read a store which may be a replica on this host: how current it must be. */
#ifndef CMD_SELECT_CONSISTENCY_H
#define CMD_SELECT_CONSISTENCY_H

#include "cmd/options/arguments.h"

/* For cmd_begin(): takes those of the options that the tool has. Exits 2 if they are invalid. */
void cmd_consistency_options(void);

/* For cmd_open_store(): waits as requested. Returns 0, or an exit status after a message. */
int cmd_consistency_wait(esdb *db, unsigned open_flags);

/* A tool that opens a node with ESDB_READ does not run while that is out of touch, unless it diagnoses, repairs or backs up nodes.
 * An action that is an exception either way says so before it opens the store. */
void cmd_set_needs_touch(bool needs_touch);
bool cmd_needs_touch(unsigned open_flags);

/* For a job that cannot run without a leader, before it selects events. A node that is out of touch then fails as it does for a
 * change, and does not advise accepting old data. */
void cmd_require_leader(void);

/* Waits while the node is out of touch, unless a client would rather try its next address. Returns 0 or a code. */
int cmd_wait_in_touch(esdb *db, struct esdb_error *err);

/* For a tool that reports how far something has come: warns unless es_own_node_up_to_date(), and returns that result. */
int cmd_warn_if_stale(esdb *db);

/* For a tool that changes the store, before it selects events: then --link takes a second look (append/second_look.h). */
void cmd_intend_change(void);
bool cmd_intends_change(void);

bool cmd_wants_consistency(void); /* --consistent was given */
uint64_t cmd_consistency_timeout_ms(void);

#endif
