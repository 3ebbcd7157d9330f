/* as_of.h: the parts of the selection that need the store. */
#ifndef CMD_SELECT_AS_OF_H
#define CMD_SELECT_AS_OF_H

#include "cmd/process/process.h"

/* Call when the store is open: completes `q` with --as-of TIME, and with the version that a route has found. Returns 0, or an
 * exit status after a message. */
int cmd_select_as_of(esdb *db, struct esdb_query *q);

/* The second part of that, for another query of the same answer. */
void cmd_keep_to_tagged_version(struct esdb_query *q);

/* Returns whether a route has found its only stream missing. Then it counts as missing, even if it was created since. */
bool cmd_stream_was_absent(void);

/* Call after the last event, with --as-of: returns 0, or 9 after a message if retention has removed events of that
 * time. Those in the archives `a`, which may be NULL, do not count as removed. */
int cmd_check_past_archived(esdb *db, struct esdb_archive *a, const struct esdb_query *q);

/* Reports that the past lacks events, unless the user has accepted that. `a` may be NULL. Returns an exit status. */
int cmd_refuse_incomplete_past(struct esdb_archive *a, const struct esdb_query *q, const char *text);

/* Returns 4 after the messages if nothing is archived of a stream that the query names. */
int cmd_check_archived(struct esdb_archive *place, const struct esdb_query *q);

/* Call after the last event: reports whether the expression of --select failed on events. Returns 0, or 8 after a
 * message. */
int cmd_report_select(const esdb_cursor *cursor);
int cmd_report_failed_select(const struct esdb_explain *x); /* likewise, for known results */

/* Checks that the streams named without a wildcard exist or, with --as-of, existed then. Returns 0, or 4 after a
 * message for each one that does not: "NAME: text" or, if `text` is NULL, the known reason. */
int cmd_check_streams(esdb *db, const struct esdb_query *q, const char *text);

/* Warns if --from or --to, which `option` names without its dashes, seems to be a Unix time. */
void cmd_warn_of_unix_time(esdb *db, const char *option);

#endif
