/* trace_removals.c: see trace_removals.h. */
#include "cmd/trace/trace_removals.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/common/cmd.h"
#include "cmd/select/archive_option.h"
#include "format/text/json_path.h"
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

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db, unsigned flags) {
    *r = (struct cmd_trace_removals){.db = db, .first_us = UINT64_MAX};
    esdb_query_init(&r->range);
    r->range.flags = ESDB_ALL | (flags & ESDB_WITH_SYSTEM);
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

/* ---- archived events: these functions return an exit status ---- */

static int refuse(struct esdb_text stream) {
    cmd_message("%.*s: has archived events, which a trace cannot read; %s", (int)stream.len, stream.at,
                ES_ADVICE("if only the log counts, add --no-archive"));
    return ES_EXIT_INCOMPLETE;
}

static int refuse_own_streams(esdb *db, const struct esdb_query *own) {
    struct esdb_error err = {0};
    const int rc = own->stream_count > 0 ? esdb_range_lacks(db, own, ESDB_LACK_ARCHIVED, &err) : 0;

    return rc == 1 ? refuse(fmt_text(err.stream_id)) : cmd_report(rc, &err);
}

static bool is_effect(const esdb_trace *graph, const struct esdb_event *e) {
    struct esdb_text cause;
    char room[FMT_EVENT_ID_MAX];

    if (!e->metadata.at || !fmt_json_member(e->metadata, FMT_TEXT("causation_id"), &cause))
        return false;
    if (cause.at[0] == '"')
        cause = (struct esdb_text){room, fmt_json_decode(cause, room, sizeof room)};
    return cause.len <= sizeof room && esdb_trace_find(graph, cause) >= 0;
}

static bool belongs_to_trace(const struct cmd_trace_removals *r, const struct esdb_event *e) {
    if (r->graph)
        return is_effect(r->graph, e);
    return !r->key.key.at || esdb_event_names(e, r->key.key, r->key.value);
}

static int report_unsearched(const struct cmd_trace_removals *r, const struct esdb_error *why) {
    char text[sizeof why->text + 100];

    snprintf(text, sizeof text, "cannot tell whether events of the trace are archived: %s", why->text);
    if (r->streams.len == 0) {
        cmd_message("%s; %s", text, ES_ADVICE("if only the log counts, add --no-archive"));
        return ES_EXIT_INCOMPLETE;
    }
    if (wants_mention())
        mention(text);
    return 0;
}

/* Only a merge hides all that a reader must not see, and notices missing archives. So this merges with an empty cursor. */
static int search_archives(const struct cmd_trace_removals *r) {
    struct esdb_query q = r->range, nothing = r->range;
    struct esdb_error err = {0};
    esdb_cursor *cursor = NULL;
    esdb_archive *archives = NULL;
    esdb_archive_cursor *merged = NULL;
    struct esdb_event e;

    q.flags |= ESDB_ON_DEMAND;
    q.where = &r->key;
    q.where_count = r->key.key.at != NULL;
    nothing.limit = 0;

    int rc = esdb_range_lacks(r->db, &q, ESDB_LACK_ARCHIVED, &err);

    if (rc != 1)
        return rc == 0 ? 0 : report_unsearched(r, &err);
    err = (struct esdb_error){0};
    rc = cmd_archive_open_all(r->db, &archives, &err);
    if (rc == 0)
        rc = esdb_cursor_resume(r->db, &nothing, NULL, 0, &cursor, &err);
    if (rc == 0)
        rc = esdb_archive_cursor_merge(archives, &q, cursor, &merged, &err);
    while (rc == 0 && (rc = esdb_archive_cursor_next(merged, &e, &err)) == 0 && !belongs_to_trace(r, &e))
        continue;

    const int status = rc == ESDB_END ? 0 : rc == 0 ? refuse(e.stream_id) : report_unsearched(r, &err);

    esdb_archive_cursor_close(merged);
    esdb_cursor_close(cursor);
    esdb_archive_close(archives);
    return status;
}

int cmd_trace_refuse_archived_id(esdb *db, unsigned flags, const char *id) {
    const struct esdb_text wanted = fmt_text(id);
    struct cmd_trace_removals r;

    cmd_trace_removals_begin(&r, db, flags);
    r.range.ids = &wanted;
    r.range.id_count = 1;
    return r.is_wanted && !cmd_has("no-archive") ? search_archives(&r) : 0;
}

static int refuse_archived(const struct cmd_trace_removals *r, const struct esdb_query *own) {
    const int status = refuse_own_streams(r->db, own);

    return status != 0 ? status : search_archives(r);
}

/* ---- causes that the log lacks ---- */

static bool is_archived(esdb *db, struct esdb_query q, struct esdb_text id) {
    esdb_cursor *cursor = NULL;
    struct esdb_event e;

    q.flags |= ESDB_WITH_ARCHIVES;
    q.ids = &id;
    q.id_count = 1;

    const bool is_absent =
        esdb_cursor_resume(db, &q, NULL, 0, &cursor, NULL) == 0 && esdb_cursor_next(cursor, &e, NULL) == ESDB_END;

    esdb_cursor_close(cursor);
    return !is_absent;
}

bool cmd_trace_may_lack_cause(esdb *db, struct esdb_text id, uint64_t effect_position) {
    struct esdb_query before;

    esdb_query_init(&before);
    before.flags = ESDB_ALL;
    before.to_position = effect_position;
    if (!es_is_accepted(ES_WARN_REMOVED_EVENTS) && es_may_have_destroyed_before(db, effect_position))
        return true;
    return !cmd_has("no-archive") && is_archived(db, before, id);
}

/* ---- the verdict ---- */

static int judge(const struct cmd_trace_removals *r) {
    struct esdb_query own = r->range;

    own.flags = ESDB_LITERAL;
    own.streams = (const void *)r->streams.at;
    own.stream_count = cmd_buffer_text(&r->streams).len / sizeof *own.streams;
    cmd_print_flush(cmd_stdout()); /* the message follows the trace */
    cmd_out_flush(cmd_stdout());

    const int status = cmd_has("no-archive") ? 0 : refuse_archived(r, &own);

    if (status != 0 || !wants_mention())
        return status;
    if (!(own.stream_count > 0 && mention_destroyed(r, own)) && es_is_watched() &&
        esdb_range_lacks(r->db, &r->range, ESDB_LACK_DESTROYED, NULL) == 1)
        es_hint("events were removed from the store");
    return 0;
}

int cmd_trace_removals_end(struct cmd_trace_removals *r) {
    const int status = r->is_wanted ? judge(r) : 0;

    tdestroy(r->names, free);
    es_buffer_release(&r->streams);
    return status;
}
