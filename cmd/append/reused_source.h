/* reused_source.h: tells a second append with the same --source from a repeat of the first.
 *
 * Their content does not tell, since a repeated command may well produce other events. But a repeat belongs to another run of
 * the command. So esdb-tail keeps a file in memory, and names it in the environment together with the number of the run. Each
 * append leaves a note there. It opens the file through /proc, since many programs do not pass descriptors on.
 *
 * A note has only one place in the file, which therefore has a fixed size and needs no clearing. A note may be overwritten by
 * that of another worker, but is not mistaken for it. */
#ifndef CMD_APPEND_REUSED_SOURCE_H
#define CMD_APPEND_REUSED_SOURCE_H

#include "libcore/esdb.h"

/* Extends a hash, which begins as 0. The result does not depend on how the input is divided. */
uint64_t cmd_hash_input(uint64_t hash, struct esdb_text input);

/* Call it after an append with --source has succeeded. Warns if a different one did so earlier in this run. */
void cmd_check_reused_source(const struct esdb_import_options *o, uint64_t input_hash);

#endif
