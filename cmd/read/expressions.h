/* expressions.h: runs jq for keys, statistics and rankings, and explains its failures.
 *
 * `texts` are the paths and expressions from which the program was made. One of them may have been meant as a field's name. */
#ifndef CMD_READ_EXPRESSIONS_H
#define CMD_READ_EXPRESSIONS_H

#include "libcore/esdb.h"

/* Compiles the program, or exits. The caller closes the handle. */
esdb_jq *cmd_expressions_open(struct esdb_text program, const struct esdb_text *texts, size_t count);

/* Returns 0, or ES_EXIT_INVALID after a message with this prefix if the program has failed on events. */
int cmd_expressions_report(const esdb_jq *jq, const char *prefix, const struct esdb_text *texts, size_t count);

#endif
