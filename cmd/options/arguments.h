/* arguments.h: the argument of the current option, as a value. Each function exits 2, naming the option, if it is invalid.
 * libcore/request/value.h describes the forms. */
#ifndef CMD_OPTIONS_ARGUMENTS_H
#define CMD_OPTIONS_ARGUMENTS_H

#include "cmd/process/process.h"
#include "libcore/request/value.h"

/* The command line while it is parsed. */
struct cmd_args {
    const char *value;  /* the argument of the option last returned; NULL: none. Lives as long as argv */
    const char *option; /* its name for messages, "--limit" */
    char **operands;    /* after the last option: the arguments that are not options */
    int count;
    int behind; /* how many of the operands, the last ones, followed "--" */
    /* internal */
    int argc;
    char **argv;
};

/* Exits 2 with the text of `err` after the option's name, unless rc is 0. */
void cmd_check_argument(const struct cmd_args *args, int rc, const struct esdb_error *err);

uint64_t cmd_number(const struct cmd_args *args);
uint64_t cmd_number_in(const struct cmd_args *args, uint64_t least, uint64_t most);
uint64_t cmd_position(const struct cmd_args *args);
uint64_t cmd_size(const struct cmd_args *args);
uint64_t cmd_milliseconds(const struct cmd_args *args);
uint64_t cmd_age(const struct cmd_args *args); /* in microseconds; warns of units that are easily mistaken */
uint64_t cmd_time(const struct cmd_args *args);
int64_t cmd_expected(const struct cmd_args *args);
void cmd_versions(const struct cmd_args *args, struct esdb_query *q);
struct esdb_codec cmd_codec(const struct cmd_args *args); /* without an argument: zstd */

/* A time where 0 means that none was given: returns at least 1, which no event is older than. */
uint64_t cmd_first_time(const struct cmd_args *args);

/* True: *out is a position, otherwise epoch_us. */
bool cmd_position_or_time(const struct cmd_args *args, uint64_t *out);

/* Returns its index in a list like "stop, skip". */
int cmd_choice(const struct cmd_args *args, const char *choices);

/* Reads the jq program in the file that it names. The result ends with a NUL and is owned by the caller. Exits 2 if the file
 * cannot be read, is empty or too large. */
char *cmd_read_program(const struct cmd_args *args);

/* For a text that is not an argument. False: it is invalid. */
static inline bool cmd_parse_position(const char *text, uint64_t *out) {
    return es_parse_position(text, out, NULL) == 0;
}

#endif
