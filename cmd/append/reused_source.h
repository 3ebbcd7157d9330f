/* reused_source.h: tells a second append with the same --source from a repeat of the first.
 *
 * Their content does not tell, since a repeated command may well produce other events. But a repeat belongs to another run of
 * the command. So esdb-tail keeps a file in memory, and names it in the environment together with the number of the run. Each
 * append leaves a note there. It opens the file through /proc, since many programs do not pass descriptors on.
 *
 * A note has only one place in the file, which therefore has a fixed size and needs no clearing. A note may be overwritten by
 * that of another worker, but is not mistaken for it. */
#ifndef CMD_APPEND_REUSED_SOURCE_H
#define CMD_APPEND_REUSED_SOURCE_H

#include "libcore/esdb.h"

/* Extends a hash, which begins as 0. The result does not depend on how the input is divided. */
uint64_t cmd_hash_input(uint64_t hash, struct esdb_text input);

struct cmd_source_note {
    uint64_t key;     /* of the run, the store and the source */
    uint64_t content; /* of the arguments and the input */
};

struct cmd_source_use {
    int fd; /* of the notes, with a lock on the place of this one; -1: none is to be left */
    struct cmd_source_note note;
};

/* Call it before an append with --source writes. Gives a failure if a different one has succeeded earlier in this run. Appends that
 * run side by side wait for each other here. */
void cmd_source_use_begin(struct cmd_source_use *use, const struct esdb_import_options *o, uint64_t input_hash);

/* An append that has failed leaves no note, so that the command can try another one. */
void cmd_source_use_end(struct cmd_source_use *use, bool has_succeeded);

#endif
