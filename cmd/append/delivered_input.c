/* delivered_input.c: see delivered_input.h. */
#include "cmd/append/delivered_input.h"

#include <stdlib.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "libcore/base/shell_word.h"
#include "libcore/os/input_mark.h"

void cmd_check_delivered_input(const struct esdb_import_options *o, struct es_dialect *dialect) {
    const char *delivered_type = getenv("ESDB_EVENT_TYPE"); /* batches and loops have none */
    bool reads_events = o->form == ESDB_IMPORT_JSON && o->map_count == 0 && !cmd_has("files") && !cmd_has("commands");

    if (!reads_events || !o->event_type.at || (delivered_type && fmt_text_is(o->event_type, delivered_type)))
        return;
    if (!es_has_input_mark(STDIN_FILENO, getenv(ES_INPUT_VARIABLE))) {
        dialect->delivered_id = delivered_type ? getenv("ESDB_EVENT_ID") : NULL;
        dialect->delivered_type = delivered_type;
        dialect->may_be_delivered = !delivered_type && (getenv(ES_INPUT_VARIABLE) || getenv("ESDB_FIRST_POSITION"));
        return;
    }
    if (delivered_type && o->stream_id.at)
        cmd_usage_error("standard input is the event that esdb-tail delivered, which would be copied with its type %s; "
                        "for a new event, add --no-data or -d KEY=VALUE; for a copy, leave out -t %s",
                        delivered_type, ES_SHELL_TEXT(o->event_type));
    es_warn(ES_WARN_DOUBTFUL_ARGUMENT,
            "-t %s has no effect: standard input has the events that esdb-tail delivered, which are copied "
            "with their own types; for a new event, add --no-data or -d KEY=VALUE",
            ES_SHELL_TEXT(o->event_type));
}
