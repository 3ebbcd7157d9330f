/*
 * cmd.h: what the tools share. A main parses with cmd_next_option(), calls libcore, and ends with cmd_finish().
 *
 * Only code in cmd/ prints or exits. stdout carries data only; messages go to stderr, prefixed with the tool's name.
 * Functions marked "exits" end the process after their message; all others return.
 *
 *   static const struct cmd_option options[] = {{'n', "limit", "N", "print at most N events", 0}, {0}};
 *   static const struct cmd_group groups[] = {{"Options", options}, CMD_GROUP_STORE, CMD_GROUP_COLOR, {0}};
 *   static const struct cmd_tool tool = {.name = "esdb-x", ..., .groups = groups, .statuses = CMD_STATUS_READ};
 *
 *   int main(int argc, char **argv) {
 *       struct cmd_args args;
 *       int id;
 *
 *       cmd_begin(&tool, &args, argc, argv);
 *       while ((id = cmd_next_option(&args)) != 0)
 *           switch (id) {
 *           case 'n':
 *               limit = cmd_number(&args);
 *               break;
 *           }
 *       for (int i = 0; i < args.count; i++)
 *           ... args.operands[i] ...
 *       status = cmd_open_store(ESDB_READ, &db);
 *       ...
 *       return cmd_finish(status);
 *   }
 */
#ifndef CMD_COMMON_CMD_H
#define CMD_COMMON_CMD_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "format/text/compare.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/status.h"
#include "libcore/esdb.h"
#include "libcore/os/clock.h"

/* ---- options: one table defines parsing, -h, --help and --help=options (for pages and completions) ---- */

struct cmd_option {
    char short_name;       /* 0: none */
    const char *long_name; /* NULL: none; an entry with neither name ends the table */
    const char *argument;  /* "N": required; "[SECONDS]": optional, only as --name=SECONDS; NULL: takes none */
    const char *help;      /* one line, begins in lower case, no full stop */
    int id;                /* what cmd_next_option() returns; 0: short_name. Own ids are 256 .. 999; | CMD_NEWER */
};

/* For an option that was added later: an abbreviation that matches only one older option keeps its meaning. */
#define CMD_NEWER 0x8000

struct cmd_group {
    const char *title; /* of its section in the help; NULL ends the list of groups */
    const struct cmd_option *options;
};

/* Shared groups. cmd_next_option() handles their options itself and never returns them. */
extern const struct cmd_option cmd_store_options[];     /* -S, --store */
extern const struct cmd_option cmd_color_options[];     /* --color */
extern const struct cmd_option cmd_output_options[];    /* --output, --fields, -0/--null, --color: printing events */
extern const struct cmd_option cmd_selection_options[]; /* -a/--all, --system, --literal, --regex, --partition */
extern const struct cmd_option cmd_filter_options[];    /* -t/--type, --where, --tag, --id, --match, --select, -v ... */
extern const struct cmd_option cmd_time_options[];      /* --since, --until, --as-of */
extern const struct cmd_option cmd_as_of_options[];     /* --as-of alone */
extern const struct cmd_option cmd_upcast_options[];
#define CMD_GROUP_UPCAST \
    { "Schemas", cmd_upcast_options }
#define CMD_GROUP_STORE \
    { "Store", cmd_store_options }
#define CMD_GROUP_COLOR \
    { "Output", cmd_color_options }
#define CMD_GROUP_OUTPUT \
    { "Output", cmd_output_options }
#define CMD_GROUP_SELECTION \
    { "Streams", cmd_selection_options }
#define CMD_GROUP_FILTER \
    { "Filters (an event must pass each kind that is given)", cmd_filter_options }
#define CMD_GROUP_TIME \
    { "Time", cmd_time_options }
#define CMD_OPT_SINCE 1999 /* --since alone, for a tool without the time group */

/* Exit statuses that a tool can have: bit N for status N; those from 123 on use the upper bits. */
#define CMD_STATUS_BIT(n) ((n) < 123 ? (n) : (n)-123 + 27)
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
    const char *name;     /* "esdb-read" */
    const char *synopsis; /* one usage per line, without the name: "[options] [STREAM...]" */
    const char *summary;  /* one line, begins in lower case, no full stop */
    const char *examples; /* as typed, one per line, with "# comment" lines in between */
    const char *notes;    /* after the options in --help; NULL: none */
    const struct cmd_group *groups;
    unsigned statuses;     /* CMD_STATUS bits */
    unsigned newer_groups; /* bit N: all options of groups[N] count as CMD_NEWER */
};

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
    void *table;
};

/* Prepares the process: opens descriptors 0 to 2 if they are closed, reports SIGBUS, and ignores SIGXFSZ. `tool` and
 * `argv` must remain valid. */
void cmd_begin(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv);

/* For tools with actions ("esdb-stream list ..."): parses `argv` with another table. Skips argv[0]. */
void cmd_begin_action(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv);

/* Returns the next option's id; 0 after the last one, when operands and count are set. Options and operands may be
 * mixed; "--" ends the options. Handles -h, --help, --version and the shared groups itself; exits 2 on an unknown
 * option. */
int cmd_next_option(struct cmd_args *args);

/* Returns the current option's argument as a number. Exits 2, naming the option, if it is invalid or out of range. */
uint64_t cmd_number(const struct cmd_args *args);
uint64_t cmd_position(const struct cmd_args *args);     /* "5" or "pos:5" */
uint64_t cmd_size(const struct cmd_args *args);         /* bytes, with K, M or G (powers of 1024) */
uint64_t cmd_milliseconds(const struct cmd_args *args); /* "250", "250ms", "2s", "1min", "1h" */

/* Likewise for a number in a range. */
uint64_t cmd_number_in(const struct cmd_args *args, uint64_t least, uint64_t most);

/* Returns the index of the current option's argument in a list like "stop, skip". Exits 2 if it is not in the list. */
int cmd_choice(const struct cmd_args *args, const char *choices);

/* Parses a position, with or without "pos:" before it. */
bool cmd_parse_position(const char *text, uint64_t *out);

/* Parses all of `text` as decimal digits. False: other characters, or an overflow. */
bool cmd_parse_number(const char *text, uint64_t *out);

/* ---- messages ---- */

/* Prints "esdb-append: text\n" to stderr, with control characters made visible. */
void cmd_message(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Writes complete lines of messages as they are. */
void cmd_write_message(const char *text, size_t len);

/* Prints a message, and "try 'esdb-append --help'" below it; exits 2. */
void cmd_usage_error(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

/* For a Nagios plugin; call before the options are parsed. Messages go to standard output, because its users see
 * nothing else. '|', which begins performance data, is escaped in texts. Usage errors exit with status 3 (UNKNOWN). */
void cmd_be_plugin(void);

/* Prints the text of `err` (or the text for the code, if `err` is empty) and returns the exit status for `code`. Prints
 * nothing for 0. */
int cmd_report(int code, const struct esdb_error *err);

/* Return memory, or exit 1. */
void *cmd_alloc(size_t size); /* zeroed */
void *cmd_grow(void *at, size_t size);

/* Returns the contents of a buffer, never an absent text. Exits 1 if some are missing for lack of memory. */
struct esdb_text cmd_buffer_text(const struct es_buffer *b);

/* ---- the store ---- */

/* Finds the path of the store to use: -S, or else $ESDB_STORE. A value without '/' that is not an existing directory is
 * a name from the configuration file. Returns 0, or exit status 2 after a message, also if the store is at an address.
 * *out is valid until cmd_finish(). */
int cmd_store_path(const char **out);

/* Returns whether it is at an address: see cmd/remote/README.md. Exits 2 if that is invalid. */
bool cmd_store_is_remote(void);

/* Returns what to call an open store in the output: its path, or the address that a client knows it by. */
const char *cmd_store_label(const esdb *db);

/* Returns whether an operand is the store, or was put there for --link. */
bool cmd_stands_for_option(const char *operand);

/* Selects the store at `path`, as if -S had given it (for a tool that takes it as an operand). */
void cmd_set_store(const char *path);
bool cmd_store_given(void); /* whether -S (or cmd_set_store) was used */

/* Opens that store. Returns 0, or an exit status after a message. The caller owns *out. If the store is at an
 * address, the server does the rest of the tool's work, and this exits or fails: cmd_run_remotely(). */
int cmd_open_store(unsigned flags, esdb **out);

/* Call at the end of a tool. The kernel then releases mappings and descriptors at once, which is faster than one by
 * one. (Closes the store only in builds that detect leaks.) */
void cmd_leave_store(esdb *db);

/* ---- output ---- */

/* A buffer for a descriptor. A write error is reported once, and remembered for cmd_out_flush(). */
struct cmd_out {
    int fd;
    bool terminal;
    unsigned width;     /* of the terminal, in columns; 0: not a terminal */
    bool color;         /* --color and the environment allow it */
    bool failed;        /* an error was reported; more output is dropped */
    bool writes_behind; /* set by the tool: a thread may write full buffers, until cmd_out_flush() */
    char *at;           /* owned */
    size_t len, room;
    size_t full; /* write out at this size; small at first, so that few pages are ever touched */
    void (*before_flush)(struct cmd_out *out); /* adds output that was held back; NULL: none */
    void (*sink)(const char *at, size_t len);  /* takes the output instead of the descriptor; NULL: none */
};

/* stdout, the only one that tools need. Opened at first use, flushed and closed by cmd_finish(). */
struct cmd_out *cmd_stdout(void);

/* Returns room for at least n bytes, to be written directly; then call cmd_out_advance(). Flushes if the buffer is
 * full. Never NULL. */
char *cmd_out_reserve(struct cmd_out *out, size_t n);
static inline void cmd_out_advance(struct cmd_out *out, size_t n) {
    out->len += n;
}
void cmd_out_add(struct cmd_out *out, const char *bytes, size_t len);
void cmd_out_text(struct cmd_out *out, const char *text);
void cmd_out_number(struct cmd_out *out, uint64_t n);
void cmd_out_printf(struct cmd_out *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints a JSON string with its quotes. The text is UTF-8. At a terminal, invalid bytes, DEL, C1 control characters and
 * direction marks, which JSON allows, appear as escapes. */
void cmd_out_json(struct cmd_out *out, struct esdb_text text);
/* Prints JSON as it is stored; at a terminal with the same escapes. */
void cmd_out_stored_json(struct cmd_out *out, struct esdb_text json);
/* A line of JSON: cmd_record() opens an object, whose members the caller adds with es_put_...(); cmd_print_record()
 * closes it and prints it to stdout. There is one such buffer, which the next call reuses. Exits 1 without memory. */
struct es_buffer *cmd_record(void);
void cmd_print_record(struct es_buffer *record);
/* Prints text for people: at a terminal, control characters, including C1, and direction marks appear as \xNN. */
void cmd_out_plain(struct cmd_out *out, struct esdb_text text);

enum cmd_color { CMD_PLAIN, CMD_KEY, CMD_DIM, CMD_GOOD, CMD_WARN, CMD_BAD };
/* Starts a colour, or ends it (CMD_PLAIN). Does nothing if the output has no colours. */
void cmd_out_color(struct cmd_out *out, enum cmd_color color);

/* Writes everything that is buffered. Returns 0, or exit status 1 after a message. Ends with SIGPIPE if the reader is
 * gone. */
int cmd_out_flush(struct cmd_out *out);

/* From now on, a separate thread ends the process with SIGPIPE as soon as the reader of stdout is gone, even while the
 * tool waits for something else. For tools that can be idle. */
void cmd_watch_stdout(void);

/* From now on, SIGINT and SIGTERM only set cmd_stopped, which interrupts waiting and writing; then the tool
 * finishes. */
void cmd_catch_signals(void);
extern volatile sig_atomic_t cmd_stopped; /* the signal's number */

/* Ends the process as if it had not caught the signal, so that its parent learns which one it was. */
void cmd_end_by_signal(int number) __attribute__((noreturn));

/* Writes the decimal digits of n to `at` (room for 20). Returns their number. */
size_t cmd_put_number(char *at, uint64_t n);

/* "2025-11-23T15:04:05.123456+01:00", local time; `at` has room for CMD_TIME_ROOM. Returns the length. */
#define CMD_TIME_ROOM 40
size_t cmd_put_time(char *at, uint64_t epoch_us);

/* Flushes and closes stdout. Returns `status`, or 1 if it was 0 and the output could not be written. */
int cmd_finish(int status);

/* ---- printing events (output group; cmd/output/events.c) ---- */

/* Prints one event according to --output, --fields, -0 and --color. */
void cmd_print_event(struct cmd_out *out, const struct esdb_event *e);

/* At a terminal, unless a format was requested: prints one line per event, with what people read first. Call before
 * cmd_print_begin(). */
void cmd_print_for_people(void);
bool cmd_output_is_for_people(void);

/* Returns whether --output, --fields, --jq or -0 was given. For actions that print no events. */
bool cmd_output_given(void);

/* Call after the options: starts the program of --jq. Exits if that fails. */
void cmd_print_begin(void);

/* Moves everything that was passed to cmd_print_event() to the output's buffer. Call before waiting, and before
 * messages. cmd_finish() does this, too. */
void cmd_print_flush(struct cmd_out *out);

/* Writes out everything that was printed, also through --jq. Returns 0, or exit status 1 if not all of it has left the
 * process: then no checkpoint, cursor file or acknowledgement may say that it was delivered. Call this before recording
 * progress. */
int cmd_print_written(void);

/* From now on, calls fn for each event for which --jq has printed nothing. */
void cmd_print_on_nothing(void (*fn)(void *context, uint64_t position), void *context);

/* Returns whether events are printed as JSON, without --fields or --jq. Otherwise, there must be no marker lines
 * (heartbeats). */
bool cmd_output_is_json(void);

/* ---- selecting events (selection, filter and time groups; cmd/select/query_options.c) ---- */

/* Completes `q` with the options of these groups and the streams named as operands. Exits 2 if neither STREAM nor --all
 * nor --id was given, or if options contradict each other. The texts are valid until cmd_finish(). */
void cmd_select(struct esdb_query *q, char *const *streams, int count);

/* Returns whether any events were selected, for tools that do not require it; `count` streams were named. */
bool cmd_selection_given(int count);
bool cmd_range_given(void);                   /* --since, --until, --as-of or --partition */
uint64_t cmd_since(void);                     /* --since; 0: not given */
void cmd_partition(uint32_t *k, uint32_t *n); /* --partition K/N; 0: not given */

/* Call when the store is open: completes `q` with --as-of TIME. Returns 0, or an exit status after a message. */
int cmd_select_as_of(esdb *db, struct esdb_query *q);

/* Call after the last event, with --as-of: returns 0, or 9 after a message if retention has removed events of that
 * time. */
int cmd_check_past(esdb *db, const struct esdb_query *q);
int cmd_check_past_archived(esdb *db, struct esdb_archive *a,
                            const struct esdb_query *q); /* archived events do not count as removed; a may be NULL */

/* Returns 4 after the messages if nothing is archived of a stream that the query names. */
int cmd_check_archived(struct esdb_archive *place, const struct esdb_query *q);

/* Call after the last event: reports whether the expression of --select failed on events. Returns 0, or 8 after a
 * message. */
int cmd_report_select(const esdb_cursor *cursor);
int cmd_report_failed_select(const struct esdb_explain *x); /* likewise, for known results */

/* Parses the current option's argument as versions, "3..7", "3..", "..7" or "3". Exits 2 if it is invalid. */
void cmd_versions(const struct cmd_args *args, struct esdb_query *q);

/* Returns the current option's argument as a point in time (esdb_time_parse). Exits 2 if it is invalid. */
uint64_t cmd_time(const struct cmd_args *args);
/* Likewise where 0 means that no time was given: returns at least 1, which no event is older than. */
uint64_t cmd_first_time(const struct cmd_args *args);

/* Parses the current option's argument as a position or a time. True: *out is a position, otherwise epoch_us. Exits 2
 * if it is invalid, or a number that could also be a year or a date. */
bool cmd_position_or_time(const struct cmd_args *args, uint64_t *out);

/* Checks that the streams named without a wildcard exist or, with --as-of, existed then. Returns 0, or 4 after a
 * message for each one that does not: "NAME: text" or, if `text` is NULL, the known reason. */
int cmd_check_streams(esdb *db, const struct esdb_query *q, const char *text);

/* ---- progress: a line on stderr at a terminal, after a second of work ---- */

struct cmd_progress {
    const char *what; /* "appended", "verified" */
    uint64_t begin_ms, shown_ms;
    bool off, visible;
};
void cmd_progress_begin(struct cmd_progress *p, const char *what);
/* total 0: unknown. `bytes`: shown as sizes, otherwise as counts. Cheap; call often. */
void cmd_progress_update(struct cmd_progress *p, uint64_t done, uint64_t total, bool bytes);
void cmd_progress_end(struct cmd_progress *p); /* clears the line; call before any message */

#endif
