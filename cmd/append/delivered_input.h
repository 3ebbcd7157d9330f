/* delivered_input.h: esdb-append in a command of esdb-tail --exec, where it inherits the delivered events as its input. */
#ifndef CMD_APPEND_DELIVERED_INPUT_H
#define CMD_APPEND_DELIVERED_INPUT_H

#include "libcore/import/importing.h"

/* Those events have types of their own, so -t would be ignored, and a subscription would get its own copies without end. Exits 2
 * if a new event was clearly meant, and warns if that is not certain. An input that was not inherited may
 * have the event too, so `dialect` gets what the import needs to recognize it. */
void cmd_check_delivered_input(const struct esdb_import_options *o, struct es_dialect *dialect);

#endif
