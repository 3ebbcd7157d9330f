/* trace_removals.c: see trace_removals.h. */
#include "cmd/trace/trace_removals.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/common/cmd.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"
#include "libcore/ops/reader_checks.h"

#define ADVICE "a trace omits archives, but a read with --with-archive and --where KEY=ID searches them"
#define PAUSE_US (3600 * UINT64_C(1000000)) /* even a short request may have waited so long for a queue or a retry */

struct stream {
    struct esdb_text name; /* first, for by_text() */
    uint64_t first_version;
};

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db) {
    *r = (struct cmd_trace_removals){.db = db, .first_us = UINT64_MAX};
    esdb_query_init(&r->range);
    r->range.flags = ESDB_ALL;
    r->is_wanted = es_wants_mention_of_removals() && esdb_range_lacks(db, &r->range, ESDB_LACK_REMOVED, NULL) != 0;
}

static int by_text(const void *a, const void *b) {
    return fmt_text_compare(*(const struct esdb_text *)a, *(const struct esdb_text *)b);
}

/* Returns the oldest version that the stream still has, or UINT64_MAX if that is unknown. */
static uint64_t add_stream(struct cmd_trace_removals *r, struct esdb_text name) {
    struct stream *const *known = tfind(&name, &r->names, by_text);

    if (known)
        return (*known)->first_version;

    struct stream *s = cmd_alloc(sizeof *s + name.len);
    struct esdb_stream_info info;

    s->name = (struct esdb_text){memcpy(s + 1, name.at, name.len), name.len};
    s->first_version = esdb_stream_info(r->db, name, &info, NULL) == 0 ? (uint64_t)info.first_version : UINT64_MAX;
    es_buffer_add(&r->streams, &s->name, sizeof s->name);
    r->streams.failed |= !tsearch(s, &r->names, by_text);
    return s->first_version;
}

void cmd_trace_removals_add(struct cmd_trace_removals *r, struct esdb_text stream, uint64_t version,
                            uint64_t epoch_us) {
    if (!r->is_wanted)
        return;

    const uint64_t first_version = add_stream(r, stream);

    r->is_at_border |= version > 0 && version <= first_version;
    r->first_us = MIN(r->first_us, epoch_us);
    r->last_us = MAX(r->last_us, epoch_us);
}

void cmd_trace_removals_end(struct cmd_trace_removals *r) {
    esdb *db = r->db;
    const struct esdb_text streams = cmd_buffer_text(&r->streams);
    struct esdb_query own = r->range;
    struct esdb_error why = {0};
    char text[ES_WARNING_ROOM];

    own.flags = ESDB_LITERAL;
    own.streams = (const void *)r->streams.at;
    own.stream_count = streams.len / sizeof *own.streams;
    if (own.stream_count > 0 && r->is_correlation && !r->is_at_border)
        own.since_us = r->first_us - MIN(r->first_us, r->last_us - r->first_us + PAUSE_US);

    const int rc = own.stream_count > 0 ? esdb_range_lacks(db, &own, ESDB_LACK_REMOVED, &why) : 0;

    if (r->is_wanted) { /* the message follows the trace */
        cmd_print_flush(cmd_stdout());
        cmd_out_flush(cmd_stdout());
    }
    if (rc < 0)
        snprintf(text, sizeof text, "cannot tell whether events were removed: %s", why.text);
    else
        snprintf(text, sizeof text, "%s (%s)", why.text, ES_ADVICE(ADVICE));
    if (rc != 0)
        es_mention_removal(text);
    else if (r->is_wanted && es_is_watched() && esdb_range_lacks(db, &r->range, ESDB_LACK_REMOVED, NULL) == 1)
        es_hint("events were removed from the store; %s", ES_ADVICE(ADVICE));
    tdestroy(r->names, free);
    es_buffer_release(&r->streams);
}
