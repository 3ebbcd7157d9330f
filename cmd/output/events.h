/* events.h: prints events: --output json, data, table, cloudevents, csv or tsv, --fields, --jq, -0. */
#ifndef CMD_OUTPUT_EVENTS_H
#define CMD_OUTPUT_EVENTS_H

#include "cmd/output/records.h"

/* Takes an option if it is of the output group. */
void cmd_output_option(struct cmd_given *g);

/* Lets --output accept one more format, which the tool prints itself. Call before the options are parsed. */
void cmd_output_allow(const char *name);
bool cmd_output_is_own(void);    /* that format was chosen */
bool cmd_output_is_shaped(void); /* --fields, --jq or -0 was given */

/* Returns the columns of --fields, or NULL. */
struct es_event_columns;
const struct es_event_columns *cmd_chosen_fields(void);

/* Lets --fields accept names like data[] (spread.h). If there is one, the tool must pass all events to
 * cmd_print_survey(), and call cmd_print_prepare_header(), before it prints any. */
void cmd_output_allow_spread(void);
bool cmd_output_is_spread(void);
void cmd_print_survey(const struct esdb_event *e);

/* Prints one event according to --output, --fields, -0 and --color. */
void cmd_print_event(struct cmd_out *out, const struct esdb_event *e);

/* The same for a read with context. If there are colours, context is dimmed, and at a terminal a line marks a gap before the event. */
void cmd_print_in_context(struct cmd_out *out, const struct esdb_event *e, bool is_context, bool follows_gap);

/* Makes `time` the log's own time. The argument is borrowed. */
struct es_log_time;
void cmd_print_log_time(struct es_log_time *t);
bool cmd_output_names_time(void); /* the output shows the time, or gives it to a jq program */

/* Prints lines of JSON according to -R and -0. */
void cmd_print_lines(struct cmd_out *out, struct esdb_text lines);

/* At a terminal, unless a format was requested: prints one line per event, with what people read first. Call before
 * cmd_print_begin(). */
void cmd_print_for_people(void);
bool cmd_output_is_for_people(void);

/* Returns whether --output, --fields, --jq or -0 was given. For actions that print no events. */
bool cmd_output_given(void);
bool cmd_transform_wanted(void); /* --jq was given */
bool cmd_output_is_raw(void);    /* -R */
bool cmd_output_is_data(void);   /* --output data */

/* Returns the program of --jq if it is native, for threads that run it ahead; otherwise NULL. It is never closed. */
esdb_jq *cmd_native_transform(void);

/* cmd_print_event(), given what such a thread has made of the event. */
void cmd_print_transformed(struct cmd_out *out, const struct esdb_event *e, struct esdb_text lines);

/* Returns what lets such threads format CSV, TSV and the JSON of --fields; NULL for other output. */
struct es_preparer;
const struct es_preparer *cmd_fields_preparer(void);

/* cmd_print_event(), given what that preparer or ES_SCAN_JSON has made of the event. */
void cmd_print_prepared(struct cmd_out *out, struct esdb_text prepared);

/* Call after the options: checks them, and starts the program of --jq. Exits if that fails. */
void cmd_print_begin(void);

/* Names the columns of CSV and TSV. cmd_print_begin() does that, unless the store is at an address or a field
 * is spread. */
void cmd_print_prepare_header(void);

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

#endif
