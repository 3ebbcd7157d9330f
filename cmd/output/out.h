/* out.h: standard output: its buffer, and functions that print values. */
#ifndef CMD_OUTPUT_OUT_H
#define CMD_OUTPUT_OUT_H

#include "cmd/options/arguments.h"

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
void cmd_out_stored_lines(struct cmd_out *out, struct esdb_text lines); /* only those that end with a newline */
/* A line of JSON: cmd_record() opens an object, whose members the caller adds with es_put_...(); cmd_print_record()
 * closes it and prints it to stdout, or as a row of CSV (records.h). There is one such buffer, which the next call
 * reuses. Exits 1 without memory. */
struct es_buffer *cmd_record(void);
void cmd_print_record(struct es_buffer *record);
/* Adds a string that keeps bytes which are not UTF-8, so that it still names the file. */
void cmd_put_path(struct es_buffer *record, const char *key, const char *path);
/* Prints text for people: at a terminal, control characters, including C1, and direction marks appear as \xNN. */
void cmd_out_plain(struct cmd_out *out, struct esdb_text text);

enum cmd_color { CMD_PLAIN, CMD_KEY, CMD_DIM, CMD_GOOD, CMD_WARN, CMD_BAD };
/* Takes the argument of --color. Exits 2 if it is invalid. */
void cmd_color_option(const struct cmd_given *g);
/* Starts a colour, or ends it (CMD_PLAIN). Does nothing if the output has no colours. */
void cmd_out_color(struct cmd_out *out, enum cmd_color color);

/* Writes everything that is buffered. Returns 0, or exit status 1 after a message. Ends with SIGPIPE if the reader is
 * gone. */
int cmd_out_flush(struct cmd_out *out);

/* From now on, a separate thread ends the process with SIGPIPE as soon as the reader of stdout is gone, even while the
 * tool waits for something else. For tools that can be idle. */
void cmd_watch_stdout(void);

/* For a tool that a server runs: from now on, writing to standard output returns when the client has written it. */
void cmd_served_confirm_output(void);

/* Returns whether the environment names a locale with that encoding. */
bool cmd_locale_is_utf8(void);

/* Prints bytes in base64. */
void cmd_out_base64(struct cmd_out *out, struct esdb_text bytes);

/* Writes the decimal digits of n to `at` (room for 20). Returns their number. */
static inline size_t cmd_put_number(char *at, uint64_t n) {
    return (size_t)(es_number_print(at, n) - at);
}

/* "2025-11-23T15:04:05.123456+01:00", local time; `at` has room for CMD_TIME_ROOM. Returns the length. */
#define CMD_TIME_ROOM 40
size_t cmd_put_time(char *at, uint64_t epoch_us);

/* Flushes and closes stdout. Returns `status`, or 1 if it was 0 and the output could not be written. */
int cmd_finish(int status);

/* The step of cmd_finish() that prints the warnings which were summed up, and applies --strict to the status. For a tool that
 * must know its final status before it saves something. */
int cmd_finish_warnings(int status);

/* NULL, or called by cmd_finish() before it closes stdout. The result replaces the exit status if that is 0 or, unless
 * the result is 0, 4 (not found). */
extern int (*cmd_before_finish)(void);
int cmd_finish_printing(int status); /* calls it early; returns the new status */

#endif
