/* lost_records.c: see lost_records.h. */
#include "libcore/backup/lost_records.h"

#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/stream_names.h"
#include "libcore/link/link.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/ds_record.h"
#include "libcore/subscription/lost_selector.h"
#include "libcore/subscription/subscription.h"

#define UNKNOWN UINT64_MAX

struct check {
    esdb *from, *to;
    const struct es_log_end *end;
    bool salvaged;
    const struct esdb_verify_options *o;
    uint64_t removed_end; /* no event of `to` from this position on was removed; UNKNOWN: not looked for yet */
    struct esdb_error *err;
};

/* A stream that has lost its newest event. */
struct loss {
    struct esdb_text stream;
    const struct fmt_system_stream *row;
    int64_t kept;            /* the newest version in the new store; -1: none */
    struct esdb_event later; /* the newest event in the backup; zeros: unreadable */
    const char *outcome;     /* for the report */
};

/* ---- finding losses ---- */

/* Sets *out to the position after the segment's last frame that lacks events, if it has one. */
static int find_removed_in(esdb *db, uint64_t name, uint64_t *out, struct esdb_error *err) {
    struct es_segment *seg;
    struct fmt_walk w;
    struct fmt_frame f;
    int rc = es_segment_get(db, name, &seg, err);
    if (rc < 0)
        return rc;
    es_segment_walk(seg, &w);
    while (fmt_walk_peek(&w, &f) == FMT_OK && fmt_walk_check(&w, &f) == FMT_OK) {
        fmt_walk_pass(&w, &f);
        if (w.position > f.first_position + f.count)
            *out = w.position;
    }
    return 0;
}

int es_removed_end(esdb *db, uint64_t *out, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    *out = 0;
    while (rc == 0 && count > 0 && *out == 0)
        rc = find_removed_in(db, names[--count], out, err);
    free(names);
    return rc;
}

/* Returns whether an earlier restore has written this version, in place of records that were lost. */
static bool marks_loss(esdb *db, struct esdb_text stream, int64_t version) {
    struct esdb_event e;
    esdb_cursor *cursor;
    if (es_one_event(db, stream, version, &cursor, &e, NULL) != 0)
        return false;
    const bool marks = fmt_text_is(e.event_type, FMT_RECORD_LOST);
    esdb_cursor_close(cursor);
    return marks;
}

/* The record after the newest one that the new store has is missing from the backup, and may have had an earlier position. */
static int is_lost_by_restore(struct check *m, const struct loss *l, bool *out) {
    struct es_event_trace trace;
    struct esdb_error why = {0};
    uint64_t after_kept = 0;
    int64_t last;
    int rc = es_stream_version_before(m->from, l->stream, UINT64_MAX, &last, m->err);
    if (rc < 0 || last <= l->kept)
        return rc;
    rc = es_stream_trace(m->from, l->stream, (uint64_t)(l->kept + 1), &trace, &why);
    if (rc != ESDB_ENOTFOUND && !(rc == 0 && marks_loss(m->from, l->stream, l->kept + 1)))
        return es_pass_on(m->err, rc, &why);
    if (l->kept >= 0) {
        rc = es_stream_trace(m->to, l->stream, (uint64_t)l->kept, &trace, m->err);
        if (rc < 0)
            return rc;
        after_kept = trace.position + 1;
    }
    rc = m->removed_end == UNKNOWN ? es_removed_end(m->to, &m->removed_end, m->err) : 0;
    *out = m->removed_end > after_kept;
    return rc;
}

/* An older record fits a salvaged log, since later frames with bookkeeping were left out whole. So does none, if the
 * damaged one was the first. Asks only the indexes, as far as they work. */
static bool is_lost_by_damage(const struct check *m, const struct loss *l) {
    struct es_horizon visible;
    struct es_view active;
    uint64_t last = 0;
    if (l->kept >= 0)
        return false;
    if (es_horizon(m->from, &visible, NULL) < 0 ||
        es_view_open(m->from, visible.segment, visible.end_position, &active, NULL) < 0)
        return true;
    return es_stream_version(&active, l->stream, &last, NULL, NULL) != 0 || last > 0;
}

/* ---- writing records ---- */

static int record_loss(struct check *m, struct esdb_text stream, struct esdb_text later) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    if (later.len > 0)
        es_put_json(&data, "later", later);
    return es_append_record(m->to, stream, FMT_TEXT(FMT_RECORD_LOST), &data, 0, m->err);
}

static bool is_listed(struct esdb_text key, const char *const *list) {
    for (; *list; list++)
        if (fmt_json_string_equal(key, fmt_text(*list)))
            return true;
    return false;
}

/* Adds the members of an object, as they are written there. */
static void put_members(struct es_buffer *b, struct esdb_text object, const char *const *except) {
    struct esdb_text key, value;
    struct fmt_json_walk w;
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value))
        if (!is_listed(key, except))
            es_put_json(b, NULL, (struct esdb_text){key.at, (size_t)(value.at + value.len - key.at)});
}

static bool existed_then(const struct check *m, const struct esdb_event *definition) {
    uint64_t created_us;
    return es_json_number(definition->data, "created_us", &created_us) && created_us <= m->end->last_epoch_us;
}

/* Its answers name versions of "$sub:NAME", which begin again. */
static int void_answers(struct check *m, struct esdb_text name) {
    char room[FMT_NAME_ROOM];
    struct esdb_text answers = fmt_name_join(room, FMT_SUB_ACKS_PREFIX, name);
    int64_t version = -1;
    int rc = answers.at ? es_stream_version_before(m->to, answers, UINT64_MAX, &version, m->err) : 0;
    return rc == 0 && version >= 0 ? record_loss(m, answers, (struct esdb_text){0}) : rc;
}

static int begin_again(struct check *m, struct loss *l, const struct esdb_event *record, uint64_t later_position) {
    static const char *const state[] = {"position", "epoch",    "record",  "holder", "lease",
                                        "counts",   "saved_us", "dropped", NULL};
    struct es_buffer data = {0};
    uint64_t start;
    if (!existed_then(m, record) || !es_json_number(record->data, "start", &start))
        return 0;
    if (later_position < start) /* it was moved back, perhaps before the restored position */
        start = later_position;
    es_put_object(&data, NULL);
    es_put_number(&data, "position", start);
    es_put_number(&data, "epoch", 0);
    es_put_number(&data, "record", 0);
    put_members(&data, record->data, state);
    int rc = es_append_record(m->to, l->stream, fmt_text(es_sub_type(ES_SUB_CREATED)), &data, 0, m->err);
    l->outcome = "the subscription begins again at its start; move it with esdb-sub seek";
    return rc == 0 ? void_answers(m, fmt_system_stream_owner(l->row, l->stream)) : rc;
}

static int define_subscription(struct check *m, struct loss *l) {
    struct es_sub_state state;
    struct esdb_event record;
    esdb_cursor *cursor;
    l->outcome = "if there was such a subscription, create it again";
    if (!es_sub_decode(&l->later, &state) || state.kind == ES_SUB_REMOVED ||
        es_one_event(m->from, l->stream, (int64_t)state.record, &cursor, &record, NULL) != 0)
        return 0;
    int rc = begin_again(m, l, &record, state.position);
    esdb_cursor_close(cursor);
    return rc;
}

static int define_link(struct check *m, struct loss *l) {
    struct es_link_record record;
    struct es_buffer data = {0};
    l->outcome = "if there was such a link, delete it with its stream, and create it again";
    (void)es_link_decode_record(&l->later, &record);
    if (record.kind == ES_LINK_DELETED || !existed_then(m, &l->later))
        return 0;
    l->outcome = "the link is started or stopped as in the backup";
    es_put_object(&data, NULL);
    put_members(&data, l->later.data, (const char *const[]){NULL});
    return es_append_record(m->to, l->stream, l->later.event_type, &data, 0, m->err);
}

/* The later settings apply if the new store has a message that belongs to them. */
static int define_durable_stream(struct check *m, struct loss *l) {
    static const char *const state[] = {"first", "closed", "seq", NULL};
    uint64_t first;
    int64_t version;
    l->outcome = "if there was such a stream, it has the default settings";
    if (!fmt_text_is(l->later.event_type, ES_DS_STATE) || !es_json_number(l->later.data, "first", &first))
        return 0;
    int rc = es_stream_version_before(m->to, fmt_system_stream_owner(l->row, l->stream), UINT64_MAX, &version, m->err);
    if (rc < 0 || version < 0 || (uint64_t)version < first)
        return rc;
    l->outcome = "the stream has the settings of the backup, but is open and has no Stream-Seq";
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_number(&data, "first", first);
    put_members(&data, l->later.data, state);
    return es_append_record(m->to, l->stream, l->later.event_type, &data, 0, m->err);
}

static int replace(struct check *m, struct loss *l) {
    if (l->kept < 0 && fmt_name_has_prefix(l->stream, FMT_SUB_PREFIX))
        return define_subscription(m, l);
    if (l->kept < 0 && fmt_name_has_prefix(l->stream, FMT_LINK_DEFINITION_PREFIX))
        return define_link(m, l);
    if (l->kept < 0 && fmt_name_has_prefix(l->stream, FMT_DS_PREFIX))
        return define_durable_stream(m, l);
    if (l->row->owner == FMT_OWNER_SUBSCRIPTION) {
        l->outcome = "events will be processed again";
        return 0;
    }
    if (l->row->owner == FMT_OWNER_STREAM || !(l->row->flags & FMT_PART_OF_FRAME)) {
        l->outcome = "an older record applies";
        return 0;
    }
    if (l->row->owner == FMT_OWNER_LINK)
        l->outcome = "the link cannot continue; delete it with its stream, and create it again";
    else
        l->outcome = "its writer cannot continue, since it would repeat events";
    const struct esdb_text none = {0};
    if (fmt_text_is(l->later.event_type, FMT_RECORD_LOST))
        return record_loss(m, l->stream, fmt_json_get(l->later.data, "later"));
    return record_loss(m, l->stream, l->later.binary ? none : l->later.data);
}

/* ---- all streams ---- */

static int report(const struct check *m, const struct loss *l) {
    struct esdb_finding f = {.kind = ESDB_FINDING_NOTE};
    const char *cause = m->salvaged ? "its newest record is lost" : "its record of that time may have been scavenged";
    snprintf(f.text, sizeof f.text, "%.*s: %s: %s", (int)l->stream.len, l->stream.at, cause, l->outcome);
    return m->o->finding ? m->o->finding(m->o->context, &f) : 0;
}

/* Repeats the state with the record of the backup, unless that is of a later subscription of this name. */
static int take_selector(struct check *m, esdb_subscription *s, struct loss *l) {
    struct es_sub_state next = s->state;
    esdb_subscription *later = NULL;
    int rc = 0;
    l->outcome = "the backup no longer has its selector; 'esdb-sub info' says how to create the subscription again";
    if (esdb_subscription_open(m->from, es_sub_name(s), 0, &later, NULL) == 0 &&
        later->record.created_us <= s->state.saved_us) {
        l->outcome = "it keeps its restored position, and takes the selector of the backup; see esdb-sub info";
        if (later->record.made_since > m->end->position)
            later->record.made_since = 0;
        next.kind = ES_SUB_CHANGED; /* which voids the answers, since the selector may differ */
        rc = es_sub_write_state(s, &next, &later->record, &(struct es_sub_change){.restates = true}, m->err);
    }
    esdb_subscription_close(later);
    return rc;
}

/* The newest state of a subscription may be intact, and refer to a record that a later one has replaced. */
static int check_selector(struct check *m, struct esdb_text stream) {
    struct loss l = {.stream = stream};
    struct esdb_error why = {0};
    esdb_subscription *s;
    if (!fmt_name_has_prefix(stream, FMT_SUB_PREFIX))
        return 0;
    int rc = es_sub_open_without_selector(m->to, fmt_name_after(stream, FMT_SUB_PREFIX), &s, &why);
    if (rc != 0) /* an unreadable state is reported when it is used */
        return rc == ESDB_END || rc == ESDB_ECORRUPT ? 0 : es_pass_on(m->err, rc, &why);
    rc = take_selector(m, s, &l);
    esdb_subscription_close(s);
    return rc == 0 ? report(m, &l) : rc;
}

static int check_stream(struct check *m, struct esdb_text stream) {
    struct loss l = {.stream = stream, .row = fmt_system_stream_of(stream)};
    esdb_cursor *cursor = NULL;
    bool is_lost = false;
    if (!l.row || !fmt_is_kept_by_newest(l.row) || !(l.row->flags & (FMT_HOLDS_POSITIONS | FMT_PART_OF_FRAME)))
        return 0;
    if (!m->salvaged && fmt_name_has_prefix(stream, FMT_ERASURE_PREFIX)) /* a restore takes their newest state */
        return 0;
    int rc = es_stream_version_before(m->to, stream, m->end->position, &l.kept, m->err);
    if (rc == 0 && m->salvaged)
        is_lost = is_lost_by_damage(m, &l);
    else if (rc == 0)
        rc = is_lost_by_restore(m, &l, &is_lost);
    if (rc < 0 || !is_lost)
        return rc;
    if (es_one_event(m->from, stream, -1, &cursor, &l.later, NULL) != 0) {
        cursor = NULL;
        l.later = (struct esdb_event){0};
    }
    rc = replace(m, &l);
    esdb_cursor_close(cursor);
    return rc == 0 ? report(m, &l) : rc;
}

int es_lost_records_replace(esdb *from, esdb *to, const struct es_log_end *end, bool salvaged,
                            const struct esdb_verify_options *o, struct esdb_error *err) {
    struct check m = {from, to, end, salvaged, o, .removed_end = UNKNOWN, .err = err};
    struct esdb_text *names;
    size_t count;
    int rc = es_readable_stream_names(from, FMT_TEXT(FMT_SYSTEM_PREFIX), &names, &count, salvaged ? NULL : err);
    if (rc < 0) /* the salvage has reported which positions are lost */
        return salvaged && rc == ESDB_ECORRUPT ? 0 : rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        if ((rc = check_stream(&m, names[i])) == 0)
            rc = check_selector(&m, names[i]);
    free(names);
    return rc;
}

/* ---- snapshots ---- */

static int name_if_snapshot_lost(struct check *m, struct esdb_text snapshots, uint64_t *count) {
    const struct esdb_text stream = fmt_name_after(snapshots, FMT_SNAPSHOT_PREFIX);
    struct loss l = {.stream = snapshots};
    struct es_stream_tombstones now;
    bool is_lost = false;
    int rc = es_tombstones_of(m->to, stream, UINT64_MAX, &now, m->err);
    if (rc < 0 || now.closed || now.truncated_before <= es_stream_begin(stream, &now))
        return rc;
    rc = es_stream_version_before(m->to, snapshots, m->end->position, &l.kept, m->err);
    if (rc == 0)
        rc = is_lost_by_restore(m, &l, &is_lost);
    if (rc < 0 || !is_lost)
        return rc;
    es_notice("%.*s: may lack its snapshot of that time, which was removed later", (int)stream.len, stream.at);
    ++*count;
    return 0;
}

int es_lost_snapshots_report(esdb *from, esdb *to, const struct es_log_end *end, uint64_t *count,
                             struct esdb_error *err) {
    struct check m = {.from = from, .to = to, .end = end, .removed_end = UNKNOWN, .err = err};
    struct esdb_text *names;
    size_t name_count;
    int rc = es_stream_names(from, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &names, &name_count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < name_count; i++)
        rc = name_if_snapshot_lost(&m, names[i], count);
    free(names);
    return rc;
}
