/* reused_source.c: see reused_source.h. */
#include "cmd/append/reused_source.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/options/parser.h"
#include "format/checksum.h"
#include "libcore/os/input_mark.h"

#define PLACES 16384

struct note {
    uint64_t key;     /* of the run, the store and the source */
    uint64_t content; /* of the arguments and the input */
    uint64_t stream;  /* of the operand; 0: there is none */
};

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

static struct note make_note(const struct esdb_import_options *o, uint64_t run, uint64_t input_hash) {
    const struct cmd_args *args = cmd_command_line()->args;
    struct note n = {.key = add_text(fmt_fold(run, o->source_position), o->source), .content = input_hash};

    n.key = add_store(n.key);
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        n.content = add_text(add_text(n.content, fmt_text(g->option)), fmt_text(g->value ? g->value : ""));
    if (args->count > 0)
        n.stream = add_text(0, fmt_text(args->operands[0]));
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

/* Leaves the note, unless there is one with its key. Returns whether there is, in *earlier. */
static bool exchange_note(int fd, const struct note *own, struct note *earlier) {
    const off_t at = (off_t)(own->key % PLACES * sizeof *own);

    if (flock(fd, LOCK_EX) != 0) /* the appends may run side by side */
        return false;
    if (pread(fd, earlier, sizeof *earlier, at) == sizeof *earlier && earlier->key == own->key)
        return true;
    (void)!pwrite(fd, own, sizeof *own, at);
    return false;
}

void cmd_check_reused_source(const struct esdb_import_options *o, uint64_t input_hash) {
    struct note earlier;
    uint64_t run;
    const int fd = open_notes(&run);

    if (fd < 0)
        return;
    const struct note own = make_note(o, run, input_hash);
    const bool is_second = exchange_note(fd, &own, &earlier);
    close(fd);
    if (!is_second || (earlier.content == own.content && earlier.stream == own.stream))
        return;
    if (own.stream != 0 && earlier.stream != 0 && own.stream != earlier.stream) /* the import has warned of that */
        return;
    es_warn(ES_WARN_IDEMPOTENCY, "this command has used the same --source for two different appends, so only one was "
                                 "written; each needs its own, as in --source \"stock.$ESDB_SOURCE\"");
}
