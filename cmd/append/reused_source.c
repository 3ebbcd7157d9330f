/* reused_source.c: see reused_source.h. */
#include "cmd/append/reused_source.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/options/parser.h"
#include "format/checksum.h"
#include "libcore/os/input_mark.h"

#define PLACES 16384

uint64_t cmd_hash_input(uint64_t hash, struct esdb_text input) {
    for (size_t i = 0; i < input.len; i++)
        hash = (hash ^ (unsigned char)input.at[i]) * 0x100000001b3u; /* the step of FNV-1a */
    return hash;
}

static uint64_t add_text(uint64_t hash, struct esdb_text text) {
    return fmt_fold(hash, fmt_checksum(text.at, text.len));
}

static uint64_t add_store(uint64_t hash) {
    const char *directory = cmd_store_directory_if_any();
    const char *given = cmd_store_given() ? cmd_store_given() : getenv("ESDB_STORE");
    char *resolved = directory ? realpath(directory, NULL) : NULL;

    hash = add_text(hash, fmt_text(resolved ? resolved : given));
    free(resolved);
    return hash;
}

static struct cmd_source_note make_note(const struct esdb_import_options *o, uint64_t run, uint64_t input_hash) {
    const struct cmd_args *args = cmd_command_line()->args;
    struct cmd_source_note n = {.key = add_text(fmt_fold(run, o->source_position), o->source), .content = input_hash};

    n.key = add_store(n.key);
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        n.content = add_text(add_text(n.content, fmt_text(g->option)), fmt_text(g->value ? g->value : ""));
    if (args->count > 0)
        n.content = add_text(n.content, fmt_text(args->operands[0]));
    return n;
}

/* Returns -1 outside a run, or where esdb-tail cannot be reached. In a container, the same numbers may name any other file,
 * so it is identified before it is opened. */
static int open_notes(uint64_t *run) {
    const char *value = getenv(ES_RUN_VARIABLE);
    unsigned pid, descriptor;
    int mark_at = 0, fd = -1;
    char path[64];

    if (!value || sscanf(value, "%" SCNu64 ":%u:%u:%n", run, &pid, &descriptor, &mark_at) != 3 || mark_at == 0)
        return -1;
    snprintf(path, sizeof path, "/proc/%u/fd/%u", pid, descriptor);
    const int place = open(path, O_PATH | O_CLOEXEC);
    if (place < 0)
        return -1;
    snprintf(path, sizeof path, "/proc/self/fd/%d", place);
    if (es_has_input_mark(place, value + mark_at))
        fd = open(path, O_RDWR | O_CLOEXEC);
    close(place);
    return fd;
}

static off_t place_of(const struct cmd_source_note *n) {
    return (off_t)(n->key % PLACES * sizeof *n);
}

void cmd_source_use_begin(struct cmd_source_use *use, const struct esdb_import_options *o, uint64_t input_hash) {
    struct cmd_source_note earlier;
    uint64_t run;

    if ((use->fd = open_notes(&run)) < 0)
        return;
    use->note = make_note(o, run, input_hash);
    const struct flock lock = {.l_type = F_WRLCK, .l_start = place_of(&use->note), .l_len = sizeof earlier};

    if (fcntl(use->fd, F_OFD_SETLKW, &lock) != 0 ||
        pread(use->fd, &earlier, sizeof earlier, lock.l_start) != sizeof earlier)
        return;
    if (earlier.key == use->note.key && earlier.content != use->note.content)
        es_failure(ES_WARN_IDEMPOTENCY, "this command has already used the same --source for a different append; "
                                        "each needs its own, as in --source \"stock.$ESDB_SOURCE\"");
}

void cmd_source_use_end(struct cmd_source_use *use, bool has_succeeded) {
    if (use->fd < 0)
        return;
    if (has_succeeded)
        (void)!pwrite(use->fd, &use->note, sizeof use->note, place_of(&use->note));
    close(use->fd);
}
