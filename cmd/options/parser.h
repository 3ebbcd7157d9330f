/* parser.h: splits a command line into options and operands, by the rows of libcore/request/option.h. */
#ifndef CMD_OPTIONS_PARSER_H
#define CMD_OPTIONS_PARSER_H

#include "cmd/options/arguments.h"
#include "libcore/request/option.h"

/* The options that every tool has. */
enum { CMD_OPT_HELP = 1000, CMD_OPT_VERSION };
extern const struct es_option cmd_help_options[];

/* Begins with the only command line of the process. `groups`, `args` and `argv` must remain valid. Bit N of `newer_groups`:
 * all options of groups[N] count as ES_NEWER. */
void cmd_parser_begin(const struct es_option_group *groups, unsigned newer_groups, struct cmd_args *args, int argc,
                      char **argv);

/* Returns the next option of the command line, and sets args->option and args->value. NULL: there is no more, and operands and
 * count are set. Exits 2 on an unknown option. */
const struct es_option *cmd_parse_option(struct cmd_args *args);

/* Return all options of the tool, ending with NULL; and one of them, or NULL. */
const struct es_option *const *cmd_all_options(void);
const struct es_option *cmd_find_option(const char *name);

/* An optional argument must follow '='. After a space it is an operand, which is an easy mistake. Returns the operand directly
 * after the current option of the command line, if the option has no argument; otherwise NULL. */
const char *cmd_operand_after_option(const struct cmd_args *args);

/* ---- what was given so far ---- */

struct cmd_given {
    const struct es_option *option;
    const char *value;
    bool is_file_text; /* the option is --NAME-file, and the value what was in the file */
};

struct cmd_command_line {
    const struct cmd_args *args;
    struct cmd_given *given; /* the options that have a long name, in order */
    size_t count;
};

const struct cmd_command_line *cmd_command_line(void);
bool cmd_was_given(const char *name);

/* Replaces the value of the last option, if that is --NAME-file. The text must remain valid. */
void cmd_give_file_text(const char *text);

#endif
