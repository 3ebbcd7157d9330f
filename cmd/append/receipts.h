/* receipts.h: prints the receipts of an import: lines of JSON, or at a terminal one sentence for each. */
#ifndef CMD_APPEND_RECEIPTS_H
#define CMD_APPEND_RECEIPTS_H

#include "cmd/output/out.h"

/* Prints the lines that esdb_import_options.receipts has received, and flushes standard output. */
void cmd_print_receipts(struct esdb_text lines);

/* Returns how many of the events in such lines were in the store already. */
uint64_t cmd_count_existing(struct esdb_text lines);

#endif
