/* internal.h: internal interface of the files in cmd/common. */
#ifndef CMD_COMMON_INTERNAL_H
#define CMD_COMMON_INTERNAL_H

#include "cmd/common/cmd.h"

/* Returns the tool that was passed to cmd_begin(). */
const struct cmd_tool *cmd_tool(void);

/* Ids of the shared groups' options. */
enum cmd_shared_option {
    CMD_OPT_STORE = 2000,
    CMD_OPT_COLOR,
    CMD_OPT_OUTPUT,
    CMD_OPT_JSON,
    CMD_OPT_FIELDS,
    CMD_OPT_NULL,
    CMD_OPT_ALL,
    CMD_OPT_TYPE,
    CMD_OPT_SYSTEM,
    CMD_OPT_LITERAL,
    CMD_OPT_REGEX,
    CMD_OPT_PARTITION,
    CMD_OPT_WHERE,
    CMD_OPT_TAG,
    CMD_OPT_ALL_TAGS,
    CMD_OPT_ID,
    CMD_OPT_MATCH,
    CMD_OPT_SELECT,
    CMD_OPT_SELECT_FILE,
    CMD_OPT_SELECT_TIMEOUT,
    CMD_OPT_INVERT,
    CMD_OPT_UNTIL,
    CMD_OPT_AS_OF,
    CMD_OPT_UPCAST,
    CMD_OPT_LINK,
    CMD_OPT_JQ,
    CMD_OPT_JQ_FILE,
    CMD_OPT_JQ_TIMEOUT,
    CMD_OPT_RAW_OUTPUT,
};

/* Handle an option of their group. False: the id does not belong to it. */
bool cmd_store_option(const struct cmd_args *args, int id);
bool cmd_output_option(const struct cmd_args *args, int id);
bool cmd_selection_option(const struct cmd_args *args, int id);

bool cmd_transform_option(const struct cmd_args *args, int id);

/* Reads the jq program in the file that the current option names. The result ends with a NUL and is owned by the
 * caller. Exits 2 if the file cannot be read, is empty or too large. */
char *cmd_read_program(const struct cmd_args *args);

/* Returns whether --jq was given. Then events are passed to cmd_transform_event(), and the program's output to
 * cmd_print_lines(). */
bool cmd_transform_wanted(void);
void cmd_transform_event(struct cmd_out *out, const struct esdb_event *e);
bool cmd_output_is_raw(void);   /* -R */
bool cmd_output_is_plain(void); /* neither --fields nor a format other than JSON was requested */
void cmd_print_lines(struct cmd_out *out, struct esdb_text lines);

/* Lets --output accept one more format, which the tool prints itself. Call before the options are parsed. */
void cmd_output_allow(const char *name);
bool cmd_output_is_own(void);    /* that format was chosen */
bool cmd_output_is_shaped(void); /* --fields, --jq or -0 was given */

/* NULL, or called by cmd_finish() before it closes stdout. The result replaces the exit status if that is 0 or, unless
 * the result is 0, 4 (not found). */
extern int (*cmd_before_finish)(void);
int cmd_finish_printing(int status); /* calls it early; returns the new status */

/* --color, before the terminal and the environment are considered. */
enum cmd_color_when { CMD_COLOR_AUTO, CMD_COLOR_ALWAYS, CMD_COLOR_NEVER, CMD_COLOR_NOT_GIVEN };
enum cmd_color_when cmd_color_when(void);

/* Looks up `name` in the `stores:` of the configuration. CMD_CONFIG_FOUND: *out is set to its directory or its
 * addresses, and valid until the process exits. 0: not found. Otherwise an exit status, after a message. */
enum { CMD_CONFIG_FOUND = -1 };
int cmd_config_store(const char *name, const char **out);

/* Returns the file that $ESDB_KEY_FILE, $ESDB_TOKEN_FILE or $ESDB_CA_FILE names, or else the store that was looked up
 * last; NULL: none. A store's files are never put into the environment, where commands for other stores would get them. */
const char *cmd_config_store_file(const char *variable);

/* Call before the options are parsed, in a tool that must run even if the configuration is invalid. */
void cmd_ignore_configured_options(void);

/* As cmd_milliseconds(). False: the text is invalid. */
bool cmd_parse_milliseconds(const char *text, uint64_t *out);

/* Returns true if --as-of TIME was given. */
bool cmd_as_of_time(uint64_t *epoch_us);

/* Releases what query_options.c keeps until the process ends, for cmd_finish(). */
void cmd_selection_release(void);

/* Returns the store that cmd_open_store() opened last. */
const esdb *cmd_opened_store(void);

/* Returns whether the environment names a locale with that encoding. */
bool cmd_locale_is_utf8(void);

/* Prints bytes in base64. */
void cmd_out_base64(struct cmd_out *out, struct esdb_text bytes);

/* Copies `text`, with control characters, direction marks and invalid UTF-8 as \xNN. Returns the length; `out` has room
 * for 4 * len. `keep` lists ASCII control characters that are copied unchanged. */
size_t cmd_make_visible(const char *text, size_t len, const char *keep, char *out);

#endif
