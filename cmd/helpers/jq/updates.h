/* updates.h: keeps libjq 1.6 from copying the whole state of a reducer for each assignment such as `.[$key] += 1`. */
#ifndef CMD_HELPERS_JQ_UPDATES_H
#define CMD_HELPERS_JQ_UPDATES_H

/* Returns the text to compile before a program, on its first line. It is empty if the program or this libjq has no use for one. */
const char *updates_prelude(const char *program);

#endif
