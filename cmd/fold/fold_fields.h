/* fold_fields.h: esdb-fold --fields: chooses what is printed of a finished state, and so never affects what is saved.
 *
 * A name is a path into the state, unless --per-stream reserves it: stream, stream_id, version, events, and state itself. */
#ifndef CMD_FOLD_FOLD_FIELDS_H
#define CMD_FOLD_FOLD_FIELDS_H

#include "cmd/common/cmd.h"

/* Takes --fields, --output and -R. Exits 2 if they are invalid or contradict each other. */
void cmd_fold_take_output_options(void);
bool cmd_fold_has_fields(void);

/* Names the columns of CSV and TSV, which even a result without rows has. */
void cmd_fold_fields_begin(void);

/* Prints the fields of what would be printed without --fields. An array has a row for each element. */
void cmd_fold_print_fields(struct esdb_text json);

/* Tells a person of the fields that no row had, and of reserved names that hid a member of a state. */
void cmd_fold_hint_at_fields(void);

#endif
