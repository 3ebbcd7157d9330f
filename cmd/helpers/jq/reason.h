/* reason.h: why the current input has failed, or why the program is refused. */
#ifndef CMD_HELPERS_JQ_REASON_H
#define CMD_HELPERS_JQ_REASON_H

#include <jv.h>
#include <stddef.h>

#include "libcore/filter/libjq/jq_wire.h"

extern struct reason {
    char at[ES_JQ_TEXT_MAX];
    size_t len;
} reason;

/* These store a message as one line, truncated at a character boundary. */
void reason_set_text(const char *at, size_t len);
void reason_set_string(const char *message);

/* Consumes the argument of error(): a string is the message, anything else is shown as JSON. */
void reason_set_value(jv message);

/* For jq_set_error_cb(). Keeps the compiler's first message, without the hints for users of jq's command line:
 * "jq: error: syntax error, unexpected '|' (Unix shell quoting issues?) at <top-level>, line 1:\n.a ||" */
void reason_set_compile_error(void *unused, jv message);

#endif
