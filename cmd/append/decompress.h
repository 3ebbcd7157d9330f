/* decompress.h: reads standard input or a file, and decompresses it if it begins like a .gz or .zst file. */
#ifndef CMD_APPEND_DECOMPRESS_H
#define CMD_APPEND_DECOMPRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "serve/wire/compression.h"

struct cmd_input {
    bool plain;    /* never decompress */
    int fd;        /* borrowed; 0 is standard input */
    uint64_t end;  /* not 0: a file, which is read from the offset `read` up to this one */
    uint64_t read; /* bytes so far */
    char wrong[160];
    struct sv_decompressor *d; /* owned; NULL: not compressed, or not known yet */
    char *compressed;          /* with d: what was last read; owned */
    struct esdb_text rest;     /* of that */
};

/* Returns whether more can be read without waiting for standard input. */
bool cmd_input_ready(const struct cmd_input *in);

/* Like read(2), which it calls only once after the beginning. -1 and EINTR: nothing for now; another errno: see
 * in->wrong. EBADMSG: damaged or truncated. */
ssize_t cmd_input_read(struct cmd_input *in, char *at, size_t room);

void cmd_input_release(struct cmd_input *in);

#endif
