/* query_options.h: the options that select events (libcore/options/selection.h), for a tool. */
#ifndef CMD_SELECT_QUERY_OPTIONS_H
#define CMD_SELECT_QUERY_OPTIONS_H

#include "cmd/options/arguments.h"
#include "libcore/options/selection.h"

/* Takes an option if it is of these groups. */
void cmd_selection_option(struct cmd_given *g);

/* Takes --from, --to, --versions, --limit and --reverse. Exits 2 if they are invalid. */
void cmd_take_ranges(struct esdb_query *q);

/* Completes `q` with the options of these groups and the streams named as operands. Exits 2 if neither STREAM nor --all
 * nor --id was given, or if options contradict each other. The texts are valid until cmd_finish(). */
void cmd_select(struct esdb_query *q, char *const *streams, int count);

/* Returns whether any events were selected, for tools that do not require it; `count` streams were named. */
bool cmd_selection_given(int count);
bool cmd_range_given(void);                   /* --since, --until, --as-of or --partition */
const struct esdb_query *cmd_selection(void); /* what these options say, even without cmd_select() */

/* Returns true if --as-of TIME was given. */
bool cmd_as_of_time(uint64_t *epoch_us);

/* Call these before cmd_select() if events are ordered by their time, or counted by a period. It ignores a --log-time that nothing
 * uses. */
void cmd_select_orders_by_time(void);
void cmd_select_counts_by_period(void);
bool cmd_counts_by_period(void);

/* Returns what cmd_select() has made of --log-time, or NULL. It is never closed. */
struct es_log_time *cmd_log_time(void);

/* Returns "until" or "to" if that option names a day at whose midnight its range also begins, and otherwise NULL. */
const char *cmd_option_selecting_only_midnight(uint64_t *midnight_us);

/* Replaces the range that this option ends, in a copy of the query of cmd_select(). */
void cmd_change_times(struct esdb_query *q, const char *option, uint64_t since_us, uint64_t until_us);

#endif
