/*
 * cmd.h: what the tools share. A main calls cmd_begin(), asks for its options (cmd/options/arguments.h), calls libcore, and ends with cmd_finish().
 *
 *   static const struct es_option options[] = {{'n', "limit", "N", .help = "print at most N events"}, {0}};
 *   static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, {0}};
 *   static const struct cmd_tool tool = {.name = "esdb-x", ..., .groups = groups, .statuses = CMD_STATUS_READ};
 *
 *   int main(int argc, char **argv) {
 *       struct cmd_args args;
 *
 *       cmd_begin(&tool, &args, argc, argv);
 *       limit = cmd_number("limit", UINT64_MAX);
 *       for (int i = 0; i < args.count; i++)
 *           ... args.operands[i] ...
 *       status = cmd_open_store(ESDB_READ, &db);
 *       ...
 *       return cmd_finish(status);
 *   }
 */
#ifndef CMD_COMMON_CMD_H
#define CMD_COMMON_CMD_H

#include "cmd/options/config_options.h"
#include "cmd/options/store.h"
#include "cmd/output/events.h"
#include "cmd/process/progress.h"
#include "cmd/select/as_of.h"
#include "cmd/select/query_options.h"
#include "libcore/options/common_options.h"

/* Exit statuses that a tool can have: bit N for status N; those from 123 on use the upper bits. */
#define CMD_STATUS_BIT(n) ((n) < 123 ? (n) : (n) - 123 + 27)
#define CMD_STATUS(n) (1u << CMD_STATUS_BIT(n))
#define CMD_STATUS_READ \
    (CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(4) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7))
#define CMD_STATUS_SELECT (CMD_STATUS_READ | CMD_STATUS(8)) /* with --select or --jq */
/* with the delivery group */
#define CMD_STATUS_DELIVERY (CMD_STATUS(123) | CMD_STATUS(124) | CMD_STATUS(126) | CMD_STATUS(127))
#define CMD_STATUS_APPEND                                                                                            \
    (CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(3) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) | \
     CMD_STATUS(8) | CMD_STATUS(10))

/* Description of a tool. Texts end without newline; synopsis, examples and notes may have several lines. */
struct cmd_tool {
    const char *name;         /* "esdb-read" */
    const char *synopsis;     /* one usage per line, without the name: "[options] [STREAM...]" */
    const char *summary;      /* one line, begins in lower case, no full stop */
    const char *examples;     /* as typed, one per line, with "# comment" lines in between; -h shows the first three */
    const char *notes;        /* after the options in --help; NULL: none */
    const char *main_options; /* at most eight, for -h: "all type"; NULL: all */
    const char *lists;        /* the actions whose output goes through the pager if it is long: "list info" */
    const char *time_action;  /* the action that takes a time like -1h as an operand; NULL: none */
    void (*print_contents)(struct cmd_out *out); /* a section after the examples; NULL: none */
    const struct es_option_group *groups;
    unsigned statuses; /* CMD_STATUS bits */
};

/* Prepares the process, parses the command line, and adds the configured options. Options and operands may be mixed; "--" ends
 * the options. Handles -h, --help, --version and the shared groups itself; exits 2 on an unknown option. `tool`, `args` and
 * `argv` must remain valid. */
void cmd_begin(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv);

/* Its first two steps, for a tool that has work which an invalid configuration must not prevent. */
void cmd_prepare(const struct cmd_tool *tool);
void cmd_parse(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv);

/* Prints what -h or --help asks for, and exits. */
void cmd_help(const struct cmd_tool *tool, const struct cmd_given *g) __attribute__((noreturn));
void cmd_print_short_help(const struct cmd_tool *tool); /* that of -h */

/* Opens the store of store.h. Returns 0, or an exit status after a message. The caller owns *out. If the store is at an
 * address, the server does the rest of the tool's work, and this exits or fails: cmd_run_remotely(). */
int cmd_open_store(unsigned flags, esdb **out);

#endif
