/* input_mark.h: lets a process tell the standard input that it has inherited from one that a script has piped or redirected. The
 * parent puts the mark of the descriptor, which is its device and inode, into the environment. */
#ifndef ES_OS_INPUT_MARK_H
#define ES_OS_INPUT_MARK_H

#include <stdbool.h>

#define ES_INPUT_VARIABLE "ESDB_INPUT" /* the mark of an input that has the events of esdb-tail, unchanged */
#define ES_RUN_VARIABLE "ESDB_RUN"     /* RUN:PID:DESCRIPTOR:MARK of the file in which a run notes its appends */
#define ES_INPUT_MARK_ROOM 48

/* False: the descriptor cannot be examined. */
bool es_get_input_mark(int fd, char mark[ES_INPUT_MARK_ROOM]);

/* `mark` may be NULL. */
bool es_has_input_mark(int fd, const char *mark);

#endif
