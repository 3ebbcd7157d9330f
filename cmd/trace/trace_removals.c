/* trace_removals.c: see trace_removals.h. */
#include "cmd/trace/trace_removals.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"

#define ADVICE "a trace omits archives, but a read with --with-archive and --where KEY=ID searches them"

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db) {
    *r = (struct cmd_trace_removals){0};
    esdb_query_init(&r->range);
    r->range.flags = ESDB_ALL;
    r->is_wanted =
        es_wants_caution(ES_WARN_REMOVED_EVENTS) && esdb_range_lacks(db, &r->range, ESDB_LACK_REMOVED, NULL) != 0;
}

static int by_text(const void *a, const void *b) {
    return fmt_text_compare(*(const struct esdb_text *)a, *(const struct esdb_text *)b);
}

void cmd_trace_removals_add(struct cmd_trace_removals *r, struct esdb_text stream) {
    if (!r->is_wanted || tfind(&stream, &r->names, by_text))
        return;

    struct esdb_text *copy = cmd_alloc(sizeof *copy + stream.len);

    *copy = (struct esdb_text){memcpy(copy + 1, stream.at, stream.len), stream.len};
    es_buffer_add(&r->streams, copy, sizeof *copy);
    r->streams.failed |= !tsearch(copy, &r->names, by_text);
}

void cmd_trace_removals_end(struct cmd_trace_removals *r, esdb *db) {
    const struct esdb_text streams = cmd_buffer_text(&r->streams);
    struct esdb_query own = r->range;
    struct esdb_error why = {0};

    own.flags = ESDB_LITERAL;
    own.streams = (const void *)r->streams.at;
    own.stream_count = streams.len / sizeof *own.streams;

    const int rc = own.stream_count > 0 ? esdb_range_lacks(db, &own, ESDB_LACK_REMOVED, &why) : 0;

    if (r->is_wanted) { /* the message follows the trace */
        cmd_print_flush(cmd_stdout());
        cmd_out_flush(cmd_stdout());
    }
    if (rc < 0)
        es_caution(ES_WARN_REMOVED_EVENTS, "cannot tell whether events were removed: %s", why.text);
    else if (rc == 1)
        es_caution(ES_WARN_REMOVED_EVENTS, "%s (%s)", why.text, ES_ADVICE(ADVICE));
    else if (r->is_wanted && es_is_watched() && esdb_range_lacks(db, &r->range, ESDB_LACK_REMOVED, NULL) == 1)
        es_hint("events were removed from the store; %s", ES_ADVICE(ADVICE));
    tdestroy(r->names, free);
    es_buffer_release(&r->streams);
}
