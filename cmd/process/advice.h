/* advice.h: completes the commands that messages advise. The library writes many of them, and does not know how the user has
 * named the store. */
#ifndef CMD_PROCESS_ADVICE_H
#define CMD_PROCESS_ADVICE_H

#include <stddef.h>

/* Adds "-S STORE" to the advised commands in `text`, which has room for `size` bytes, unless $ESDB_STORE names that store. */
void cmd_add_store_to_advice(char *text, size_t size, const char *store);

#endif
