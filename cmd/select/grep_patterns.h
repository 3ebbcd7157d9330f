/* grep_patterns.h: the checks of the patterns that --grep and --exclude have with -E. */
#ifndef CMD_SELECT_GREP_PATTERNS_H
#define CMD_SELECT_GREP_PATTERNS_H

#include "libcore/esdb.h"

/* Exits if a pattern is invalid, and gives a failure if it has a mistake (libcore/filter/mistakes.h). */
void cmd_check_grep_patterns(void);

/* Gives a failure if a pattern needs a space between tokens of JSON, and the query's streams have that JSON, which is stored
 * without such spaces. */
void cmd_check_spaces_of_patterns(esdb *db, const struct esdb_query *q);

#endif
