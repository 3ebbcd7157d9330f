/* parser.h: splits a command line into options and operands, by the rows of libcore/options/option.h. */
#ifndef CMD_OPTIONS_PARSER_H
#define CMD_OPTIONS_PARSER_H

#include "cmd/process/process.h"
#include "libcore/options/option.h"

struct cmd_args {
    char **operands; /* the arguments that are not options */
    int count;
    int behind; /* how many of the operands, the last ones, followed "--" */
    /* internal */
    int argc;
    char **argv;
};

/* One use of an option. It lives as long as the process. */
struct cmd_given {
    struct cmd_given *next; /* of any option */
    const struct es_option *row;
    const char *option; /* for messages: "-n", "--limit", or the file, line and key of a setting */
    const char *value;  /* NULL: none */
    /* An optional argument must follow '='. After a space it is an operand, which is an easy mistake. */
    const char *operand_after; /* directly after an option without a value; NULL: none */
    bool is_configured;        /* it is not from the command line */
    bool is_file_text;         /* the option is --NAME-file, and the value what was in the file */
};

/* The options that every tool has. */
enum { CMD_OPT_HELP = 1000, CMD_OPT_VERSION };
extern const struct es_option cmd_help_options[];

/* Begins with the only command line of the process. `groups`, `args` and `argv` must remain valid.
 * time_action: as in struct cmd_tool. */
void cmd_parser_begin(const struct es_option_group *groups, const char *time_action, struct cmd_args *args, int argc,
                      char **argv);

/* Returns the next option of the command line. NULL: there is no more, and operands and count are set. Exits 2 on an unknown
 * option. */
struct cmd_given *cmd_parse_option(struct cmd_args *args);

/* Return all options of the tool, ending with NULL; and one of them, or NULL. */
const struct es_option *const *cmd_all_options(void);
const struct es_option *cmd_find_option(const char *name);

struct cmd_command_line {
    const struct cmd_args *args;
    struct cmd_given *given; /* so far: the options that have a long name, in order; then those of the configuration */
};
const struct cmd_command_line *cmd_command_line(void);

/* Adds to these. `option` is copied. */
struct cmd_given *cmd_give(const struct es_option *row, const char *option, const char *value);

/* Returns whether an option is on the command line itself. The tool need not have it. */
bool cmd_was_given(const char *name);

#endif
