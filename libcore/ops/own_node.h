/* own_node.h: for tools on a node of a cluster, which may lack its daemon or its leader, or be behind. */
#ifndef ES_OPS_OWN_NODE_H
#define ES_OPS_OWN_NODE_H

#include "libcore/esdb.h"

bool es_is_node(const esdb *db); /* otherwise the store is a standalone one */

/* ESDB_EUNAVAILABLE: the node lacks its daemon or its leader; the text says which, without the store's path. `has_others`: the
 * client could use another node, so a silent daemon is given less time. */
int es_own_node_check(esdb *db, bool has_others, struct esdb_error *err);

/* Whatever says that a store, or anything that follows it, is up to date asks this first. 0: the store is a standalone one, or a
 * majority has confirmed that this node has everything that was committed before the call. ESDB_EUNAVAILABLE: the node is stopped,
 * cut off, removed or behind. ESDB_EDENIED: this user may not ask the daemon, and the node does not show that it is out of touch. The
 * text names the store and the reason. It writes nothing, and waits about a second at most. */
int es_own_node_up_to_date(esdb *db, struct esdb_error *err);

/* The same, but waits a few seconds, which outlasts an election. */
int es_own_node_catch_up(esdb *db, struct esdb_error *err);

/* Returns whether esdb_wait_in_touch() would succeed at once. */
bool es_own_node_may_answer(esdb *db);

/* From now on, the library's reads do not call esdb_wait_in_touch(), because the tool does where that is due. */
void es_own_node_is_checked_by_tool(void);

/* Returns whether the handle has a segment open that healing or compaction has replaced. On a node, it would report the
 * old file's damage. Costs a system call for each open segment. */
bool es_holds_replaced_segment(const esdb *db);

/* From now on, appends and esdb_confirm() give a notice if they wait for that reason. */
void es_explain_waiting(esdb *db);

/* As esdb_confirm(), but does not wait for that reason. */
int es_confirm_at_once(esdb *db, int timeout_ms, struct esdb_error *err);

/* Makes appends fail with ESDB_EDENIED rather than follow the revocation of a token. `token`: a version of "$tokens" at which it
 * was valid, and its ids (token/withdrawn.h); it is borrowed. NULL ends that. For one token in a process. */
void es_append_for_token(esdb *db, const char *token);

#endif
