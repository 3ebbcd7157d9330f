/* append_remote.h: a store at an address, for esdb-append. */
#ifndef CMD_APPEND_REMOTE_H
#define CMD_APPEND_REMOTE_H

#include "cmd/common/cmd.h"
#include "libcore/import/importing.h"

/* Call once, before the others. timeout_ms: for each frame, and for trying again after a failure. */
void cmd_remote_store_open(uint64_t timeout_ms, bool checks_all);
void cmd_remote_store_close(void);

extern const struct es_remote_store cmd_remote_store;

/* Like esdb_import_open(). */
int cmd_remote_import_open(const struct esdb_import_options *o, esdb_import **out, struct esdb_error *err);

/* Finds an event by its id. *metadata has at least the member `key`, if the event has it, and is valid until the next
 * request. ESDB_END: there is no such event. */
int cmd_remote_find(struct esdb_text id, const char *key, struct esdb_text *metadata, struct esdb_error *err);

/* Returns whether the stream is known not to exist. */
bool cmd_remote_lacks(struct esdb_text stream);

#endif
