/* event_options.h: options that describe a complete event instead of standard input, and the cause of all events. */
#ifndef CMD_APPEND_EVENT_OPTIONS_H
#define CMD_APPEND_EVENT_OPTIONS_H

#include "cmd/common/cmd.h"
#include "libcore/options/append_options.h"

/* Zero-initialized. */
struct cmd_event_options {
    const char *given;     /* the option that requires an event from arguments; NULL: none */
    struct es_buffer data; /* json_object.h */
    const char *data_json, *event_id, *caused_by;
    bool no_data;
    struct es_buffer event; /* that event, as JSON */
};

void cmd_event_options_release(struct cmd_event_options *e);

/* Handles an option, and returns true, if it is one of these. Exits 2 if it is invalid. */
bool cmd_event_option(struct cmd_event_options *e, const struct cmd_given *g);

/* Call after the last option. Exits 2 if options contradict each other. Builds the event. */
void cmd_event_options_check(struct cmd_event_options *e);

/* --caused-by: completes the metadata, and sets *is_gone if there is no such event. Returns 0, or an exit status after a
 * message. db as for cmd_append(). */
int cmd_event_find_cause(const struct cmd_event_options *e, struct es_append_arguments *a, esdb *db, bool *is_gone);

#endif
