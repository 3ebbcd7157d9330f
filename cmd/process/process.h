/* process.h: the process of a tool: its messages, its memory and its signals.
 *
 * Only code in cmd/ prints or exits. stdout carries data only; messages go to stderr, prefixed with the tool's name.
 * Functions marked "exits" end the process after their message; all others return. */
#ifndef CMD_PROCESS_PROCESS_H
#define CMD_PROCESS_PROCESS_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "format/text/compare.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/status.h"
#include "libcore/base/warning.h"
#include "libcore/esdb.h"
#include "libcore/os/clock.h"

/* Opens descriptors 0 to 2 if they are closed, reports SIGBUS, and ignores SIGXFSZ. Lets SIGINT and SIGTERM end
 * process 1 like any other. The name must remain valid. */
void cmd_process_begin(const char *tool_name);
const char *cmd_tool_name(void);

/* ---- messages ---- */

/* Prints "esdb-append: text\n" to stderr, with control characters made visible. */
void cmd_message(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Writes complete lines of messages as they are. */
void cmd_write_message(const char *text, size_t len);

/* Copies a note on how the command line was read. A later usage error prints all notes on one line. */
void cmd_add_usage_note(struct esdb_text note);

/* Prints a message, and "try 'esdb-append --help'" below it; exits 2. */
void cmd_usage_error(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

/* For a Nagios plugin; call before the options are parsed. Messages go to standard output, because its users see
 * nothing else. '|', which begins performance data, is escaped in texts. Usage errors exit with status 3 (UNKNOWN). */
void cmd_be_plugin(void);

/* Prints the text of `err` (or the text for the code, if `err` is empty) and returns the exit status for `code`. Prints
 * nothing for 0. */
int cmd_report(int code, const struct esdb_error *err);

/* From now on, messages show the address that a client knows instead of this path. For a tool that a server runs. */
void cmd_hide_path(const char *path);

/* Copies `text`, with control characters, direction marks and invalid UTF-8 as \xNN. Returns the length; `out` has room
 * for 4 * len. `keep` lists ASCII control characters that are copied unchanged. */
size_t cmd_make_visible(const char *text, size_t len, const char *keep, char *out);

/* ---- memory and signals ---- */

/* Return memory, or exit 1. */
void *cmd_alloc(size_t size); /* zeroed */
void *cmd_grow(void *at, size_t size);

/* Returns the contents of a buffer, never an absent text. Exits 1 if some are missing for lack of memory. */
struct esdb_text cmd_buffer_text(const struct es_buffer *b);

/* From now on, SIGINT and SIGTERM only set cmd_stopped, which interrupts waiting and writing; then the tool
 * finishes. */
void cmd_catch_signals(void);
extern _Atomic sig_atomic_t cmd_stopped; /* the signal's number; any thread may read it */

/* The same flag, as the library's interfaces take it. */
#define CMD_STOP_FLAG ((const volatile sig_atomic_t *)&cmd_stopped)

/* Ends the process as if it had not caught the signal, so that its parent learns which one it was. Process 1
 * cannot end that way, and exits with 128 plus the number. */
void cmd_end_by_signal(int number) __attribute__((noreturn));

/* The same for a signal handler: it does not send the remaining telemetry. */
void cmd_end_at_once(int number) __attribute__((noreturn));

/* Parses all of `text` as decimal digits. False: other characters, or an overflow. */
static inline bool cmd_parse_number(const char *text, uint64_t *out) {
    return es_digits_parse(fmt_text(text), out);
}

#endif
