/* event_options.h: options that describe events: the metadata of all events, or a complete event instead of standard
 * input. */
#ifndef CMD_APPEND_EVENT_OPTIONS_H
#define CMD_APPEND_EVENT_OPTIONS_H

#include "cmd/common/cmd.h"

/* Zero-initialized. */
struct cmd_event_options {
    const char *given;                     /* the option that requires an event from arguments; NULL: none */
    struct es_buffer data, metadata, tags; /* json_object.h */
    const char *data_json, *event_id, *caused_by;
    bool no_data;
    struct esdb_text *columns; /* --text without a value: columns of rows; owned */
    size_t column_count;
    struct es_buffer event; /* that event, as JSON */
};

void cmd_event_options_release(struct cmd_event_options *e);

/* Handles the current option if it is one of these, or -m. Exits 2 if it is invalid. */
void cmd_event_option(struct cmd_event_options *e, const struct cmd_args *args, int id);

/* Call after the last option. Exits 2 if options contradict each other. Builds the event, and the metadata except for
 * the cause. */
void cmd_event_options_check(struct cmd_event_options *e);

/* --caused-by: completes the metadata, and sets *is_gone if there is no such event. Returns 0, or an exit status after a
 * message. db as for cmd_append(). */
int cmd_event_find_cause(struct cmd_event_options *e, esdb *db, bool *is_gone);

#endif
