/* trace_removals.c: see trace_removals.h. */
#include "cmd/trace/trace_removals.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/common/cmd.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"

#define PAUSE_US (3600 * UINT64_C(1000000)) /* even a short request may have waited so long for a queue or a retry */

struct stream {
    struct esdb_text name; /* first, for by_text() */
    uint64_t first_version;
};

/* What retention has left is a true trace, so a removal is only a hint. A strict audience wants all events, and gets a note. */
static bool wants_mention(void) {
    return (es_audience()->is_strict || es_is_watched()) && !es_is_accepted(ES_WARN_REMOVED_EVENTS);
}

static void mention(const char *text) {
    if (es_audience()->is_strict)
        es_warn(ES_WARN_REMOVED_EVENTS, "%s", text);
    else
        es_hint("%s", text);
}

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db) {
    *r = (struct cmd_trace_removals){.db = db, .first_us = UINT64_MAX};
    esdb_query_init(&r->range);
    r->range.flags = ESDB_ALL;
    if (wants_mention())
        r->is_wanted = esdb_range_lacks(db, &r->range, ESDB_LACK_REMOVED, NULL) != 0;
    else if (!cmd_has("no-archive"))
        r->is_wanted = esdb_range_lacks(db, &r->range, ESDB_LACK_ARCHIVED, NULL) != 0;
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

/* Returns whether it has said anything. */
static bool mention_destroyed(const struct cmd_trace_removals *r, struct esdb_query own) {
    struct esdb_error why = {0};
    char text[ES_WARNING_ROOM];

    if (r->is_correlation && !r->is_at_border)
        own.since_us = r->first_us - MIN(r->first_us, r->last_us - r->first_us + PAUSE_US);

    const int rc = esdb_range_lacks(r->db, &own, ESDB_LACK_DESTROYED, &why);

    snprintf(text, sizeof text, "%s%s", rc < 0 ? "cannot tell whether events were removed: " : "", why.text);
    if (rc != 0)
        mention(text);
    return rc != 0;
}

static void hint_at_other_streams(const struct cmd_trace_removals *r) {
    if (!cmd_has("no-archive") && esdb_range_lacks(r->db, &r->range, ESDB_LACK_ARCHIVED, NULL) == 1)
        es_hint("events were archived; %s",
                ES_ADVICE("a trace omits archives, but a read with --where KEY=ID searches them"));
    else if (esdb_range_lacks(r->db, &r->range, ESDB_LACK_DESTROYED, NULL) == 1)
        es_hint("events were removed from the store");
}

/* Returns an exit status. */
static int refuse_archived(esdb *db, const struct esdb_query *own) {
    struct esdb_error err = {0};
    const int rc = cmd_has("no-archive") ? 0 : esdb_range_lacks(db, own, ESDB_LACK_ARCHIVED, &err);

    if (rc != 1)
        return cmd_report(rc, &err);
    cmd_message("%s: has archived events, which a trace cannot read; %s", err.stream_id,
                ES_ADVICE("if only the log counts, add --no-archive"));
    return ES_EXIT_INCOMPLETE;
}

static int judge(const struct cmd_trace_removals *r) {
    struct esdb_query own = r->range;

    own.flags = ESDB_LITERAL;
    own.streams = (const void *)r->streams.at;
    own.stream_count = cmd_buffer_text(&r->streams).len / sizeof *own.streams;
    cmd_print_flush(cmd_stdout()); /* the message follows the trace */
    cmd_out_flush(cmd_stdout());

    const int status = own.stream_count > 0 ? refuse_archived(r->db, &own) : 0;

    if (status != 0 || !wants_mention())
        return status;
    if (!(own.stream_count > 0 && mention_destroyed(r, own)) && es_is_watched())
        hint_at_other_streams(r);
    return 0;
}

int cmd_trace_removals_end(struct cmd_trace_removals *r) {
    const int status = r->is_wanted ? judge(r) : 0;

    tdestroy(r->names, free);
    es_buffer_release(&r->streams);
    return status;
}
