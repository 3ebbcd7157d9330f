/* query_options.h: the options that select events (libcore/request/selection.h), for a tool. */
#ifndef CMD_SELECT_QUERY_OPTIONS_H
#define CMD_SELECT_QUERY_OPTIONS_H

#include "cmd/options/arguments.h"
#include "libcore/request/selection.h"

/* Handles an option of these groups. False: the id does not belong to them. */
bool cmd_selection_option(const struct cmd_args *args, int id);

/* Completes `q` with the options of these groups and the streams named as operands. Exits 2 if neither STREAM nor --all
 * nor --id was given, or if options contradict each other. The texts are valid until cmd_finish(). */
void cmd_select(struct esdb_query *q, char *const *streams, int count);

/* Returns whether any events were selected, for tools that do not require it; `count` streams were named. */
bool cmd_selection_given(int count);
bool cmd_range_given(void);                   /* --since, --until, --as-of or --partition */
uint64_t cmd_since(void);                     /* --since; 0: not given */
void cmd_partition(uint32_t *k, uint32_t *n); /* --partition K/N; 0: not given */

/* Returns true if --as-of TIME was given. */
bool cmd_as_of_time(uint64_t *epoch_us);

#endif
