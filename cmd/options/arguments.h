/* arguments.h: what the command line and the configuration say about an option, which is named as in its row: "limit".
 *
 * It is a mistake, and asserted, to ask for an option that the tool does not have. Of a repeated option the last value counts,
 * but all are checked: the functions exit 2, naming the option, if one is invalid. libcore/options/value.h describes the forms. */
#ifndef CMD_OPTIONS_ARGUMENTS_H
#define CMD_OPTIONS_ARGUMENTS_H

#include "cmd/options/parser.h"
#include "libcore/options/value.h"

/* The uses of an option, in order. NULL: none. */
struct cmd_given *cmd_first(const char *name);
struct cmd_given *cmd_next(const struct cmd_given *g);
const struct cmd_given *cmd_last(const char *name);

/* Returns the first use of any option of a table, or NULL. */
const struct cmd_given *cmd_first_of(const struct es_option *rows);

bool cmd_has(const char *name);
unsigned cmd_flag(const char *name, unsigned flag); /* the flag, or 0 without the option */
const char *cmd_text(const char *name);             /* NULL: no option, or no argument */

/* Exit 2 if both options are given; if the first is given without the second. */
void cmd_refuse_both(const char *one, const char *other);
void cmd_require(const char *name, const char *needed);

/* ---- values; `otherwise` is the result without the option, or without its optional argument ---- */

typedef int cmd_parser(const char *text, uint64_t *out, struct esdb_error *err);
uint64_t cmd_value(const char *name, cmd_parser *parser, uint64_t otherwise);
uint64_t cmd_number(const char *name, uint64_t otherwise);
uint64_t cmd_number_in(const char *name, uint64_t least, uint64_t most, uint64_t otherwise);
uint64_t cmd_milliseconds(const char *name, uint64_t otherwise);

/* `range` is the message for a time outside of it: "at most 1 hour". */
uint64_t cmd_milliseconds_in(const char *name, uint64_t least, uint64_t most, uint64_t otherwise, const char *range);

uint64_t cmd_age(const char *name); /* in microseconds, otherwise 0; warns of units that are easily mistaken */
int cmd_choice(const char *name, const char *choices); /* its index in a list like "stop, skip", otherwise 0 */
struct esdb_codec cmd_codec(const char *name);         /* otherwise zstd */
struct es_from cmd_from(const char *name);             /* otherwise the start */

/* ---- the value of one use ---- */

/* Exits 2 with the text of `err` after the option's name, unless rc is 0. `g` is NULL if no single option is at fault.
 * A lack of memory exits 1. */
void cmd_check_argument(const struct cmd_given *g, int rc, const struct esdb_error *err);

uint64_t cmd_value_of(const struct cmd_given *g, cmd_parser *parser);
int cmd_choice_of(const struct cmd_given *g, const char *choices);

/* Reads the jq program in the file that it names. The result ends with a NUL and is owned by the caller; that of --NAME-file
 * by `g`, whose value it becomes. Exits 2 if the file cannot be read, is empty or too large. */
char *cmd_read_program(struct cmd_given *g);

/* For a text that is not an argument. False: it is invalid. */
static inline bool cmd_parse_position(const char *text, uint64_t *out) {
    return es_parse_position(text, out, NULL) == 0;
}

#endif
