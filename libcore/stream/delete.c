/* delete.c: deletes, undeletes and truncates streams. Each change is an event in "$meta:STREAM", based on the visible
 * state and written only if that is still current under the append lock. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/utf8.h"
#include "libcore/append/append.h"
#include "libcore/append/roll.h"
#include "libcore/append/second_look.h"
#include "libcore/base/json_writer.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unique_versions.h"
#include "libcore/os/calls.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/query/truncation_end.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/delete_reason.h"
#include "libcore/stream/keeper.h"
#include "libcore/stream/late_events.h"
#include "libcore/stream/origin.h"

#define REASON_MAX 1024u /* of a deletion: a frame must hold ES_DECISIONS_MAX of them */

/* The requested change. */
struct change {
    esdb *db;
    struct esdb_text stream;
    enum fmt_tombstone_kind kind;
    int64_t expected;        /* as for esdb_batch_expect() */
    uint64_t before;         /* of a truncation; of an erasure, the version */
    struct esdb_text reason; /* of an erasure or a deletion; len 0: none */
    uint64_t epoch_us;       /* of the erased event, in case the log has no trace of it */
    bool by_retention;       /* a truncation that leaves archives as they are */
    bool archived;           /* likewise: the events were archived */
    bool in_store;           /* likewise: to the store's own folder */
    uint64_t from;           /* likewise: what is older must not go */
};

/* The current state of the stream. */
struct state {
    int64_t last; /* -1: it never existed */
    struct es_stream_tombstones tombstones;
    struct es_erased_event event; /* that is to be erased */
};

/* Identifies the event to be erased; see erased_event.h. */
static int identify(const struct change *c, struct es_erased_event *out, struct esdb_error *err) {
    struct es_event_trace t;
    int rc = es_event_identity(c->db, c->stream, c->before, &t, err);
    *out = (struct es_erased_event){c->before, c->epoch_us, 0};
    if (rc == 0)
        *out = (struct es_erased_event){c->before, t.epoch_us, t.checksum};
    return rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT ? 0 : rc;
}

/* A permanent deletion takes all events whatever their versions, and retention has checked before it wrote archives. */
static int check_versions(const struct change *c, uint64_t last, struct esdb_error *err) {
    if (c->kind == FMT_TOMBSTONE_ERASED)
        return es_versions_check_unique(c->db, c->stream, c->before, c->before + 1, err);
    if (c->kind == FMT_TOMBSTONE_DELETED) /* no version may be higher than the last */
        return es_versions_check_unique(c->db, c->stream, last, UINT64_MAX, err);
    if (c->kind == FMT_TOMBSTONE_TRUNCATED && !c->by_retention &&
        c->before > 0) /* nor may a later one fall below the cut */
        return es_versions_check_unique(c->db, c->stream, c->before - 1, c->before, err);
    return 0;
}

static int look(const struct change *c, struct state *out, struct esdb_error *err) {
    struct es_horizon vis;
    struct es_view active;
    uint64_t version = 0;
    int rc = es_horizon(c->db, &vis, err);
    if (rc == 0)
        rc = es_view_open(c->db, vis.segment, vis.end_position, &active, err);
    if (rc == 0)
        rc = es_stream_version(&active, c->stream, &version, NULL, err);
    out->last = rc == 0 ? (int64_t)version : -1;
    out->event = (struct es_erased_event){0};
    if (rc == 0)
        rc = check_versions(c, version, err);
    if (rc == 0 && c->kind == FMT_TOMBSTONE_ERASED)
        rc = identify(c, &out->event, err);
    if (rc != 0 && rc != ESDB_ENOTFOUND)
        return rc;
    return es_tombstones_in_view(&active, c->stream, vis.end_position, &out->tombstones, err);
}

static int refuse(const struct change *c, int code, const char *why, struct esdb_error *err) {
    return es_fail(err, code, "%.*s: %s", (int)c->stream.len, c->stream.at, why);
}

/* Determines the contents of the event. Returns ESDB_END: nothing to do. */
static int decide(const struct change *c, const struct state *s, struct fmt_tombstone *out, struct esdb_error *err) {
    bool exists = es_tombstones_exists(&s->tombstones, s->last);
    *out = (struct fmt_tombstone){c->kind, s->tombstones.deleted_before, s->tombstones.truncated_before,
                                  s->tombstones.erased, s->tombstones.archived_from};
    if (s->last < 0)
        return refuse(c, ESDB_ENOTFOUND, "no such stream", err);
    if (s->tombstones.closed && c->kind == FMT_TOMBSTONE_UNDELETED)
        return refuse(c, ESDB_ECONFLICT, "was permanently deleted and cannot be restored", err);
    if (s->tombstones.closed)
        return refuse(c, ESDB_ENOTFOUND, "no such stream: it was permanently deleted", err);
    if (c->kind == FMT_TOMBSTONE_UNDELETED) {
        out->deleted_before = 0;
        return s->tombstones.deleted_before ? 0 : refuse(c, ESDB_ENOTFOUND, "has no deleted events", err);
    }
    if (c->kind == FMT_TOMBSTONE_ERASED)
        return es_tombstones_in_ranges(s->tombstones.erased, c->before);
    if (!exists && c->kind != FMT_TOMBSTONE_CLOSED)
        return refuse(c, ESDB_ENOTFOUND, "no such stream: it was deleted", err);
    if (c->kind != FMT_TOMBSTONE_TRUNCATED) {
        /* The append checks an expected version, which this node may not have reached yet. */
        out->deleted_before = (uint64_t)(c->expected >= 0 ? c->expected : s->last) + 1;
        return 0;
    }
    if (s->tombstones.first_version < c->from)
        return refuse(c, ESDB_ENOTFOUND, "was undeleted", err);
    if (!c->by_retention && c->before > out->archived_from)
        out->archived_from = c->before;
    if (c->before <= s->tombstones.truncated_before) /* what retention truncated may still be visible in archives */
        return out->archived_from == s->tombstones.archived_from;
    out->truncated_before = c->before;
    if (c->before > (uint64_t)s->last + 1)
        return es_fail(err, ESDB_ECONFLICT, "%.*s: cannot be truncated before version %llu: its last is %lld",
                       (int)c->stream.len, c->stream.at, (unsigned long long)c->before, (long long)s->last);
    /* Events deleted now must not return with an undeletion, but retention leaves deleted events alone. */
    return c->before <= (c->by_retention ? s->tombstones.first_version : s->tombstones.truncated_before);
}

/* Like decide(), but on a node that is behind, it replaces *s. Retention and erasures catch up once for all their changes. */
static int decide_up_to_date(const struct change *c, struct state *s, struct fmt_tombstone *out,
                             struct esdb_error *err) {
    struct es_change_look first = {.db = c->db, .is_confirmed = c->by_retention || c->kind == FMT_TOMBSTONE_ERASED};
    int rc = decide(c, s, out, &first.why);
    if (!es_needs_second_look(&first, &rc))
        return es_pass_on(err, rc, &first.why);
    rc = look(c, s, err);
    return rc == 0 ? decide(c, s, out, err) : rc;
}

/* Returns whether the change depends on the stream's newest event, which is the case if exactly the events up to it are
 * to be hidden. */
static bool is_exact(const struct change *c) {
    return c->kind == FMT_TOMBSTONE_DELETED && (c->expected == ESDB_ANY || c->expected == ESDB_EXISTS);
}

static void put_range(struct es_buffer *b, uint64_t from, uint64_t to) {
    es_put_array(b, NULL);
    es_put_number(b, NULL, from);
    es_put_number(b, NULL, to);
    es_put_array_end(b);
}

/* Adds a version to the ranges and merges adjacent ones. Truncated versions are kept, since they may be archived. */
static void put_erased(struct es_buffer *b, struct esdb_text erased, uint64_t more) {
    uint64_t from = 0, to = 0, open_from = more, open_to = more;
    bool pending = more != UINT64_MAX;
    while (erased.len > 0 && fmt_tombstone_next_erased(&erased, &from, &to)) {
        if (pending && to + 1 == open_from) {
            open_from = from;
        } else if (pending && from == open_to + 1) {
            open_to = to;
        } else {
            if (pending && from > open_to) {
                put_range(b, open_from, open_to);
                pending = false;
            }
            put_range(b, from, to);
        }
    }
    if (pending)
        put_range(b, open_from, open_to);
}

/* Writes the event's data: the state, the version that an erasure is about, the states that it keeps, and the reason. */
static void put_data(const struct change *c, struct fmt_tombstone l, struct esdb_text kept, struct es_buffer *out) {
    struct es_buffer erased = {0};
    put_erased(&erased, l.erased, c->kind == FMT_TOMBSTONE_ERASED ? c->before : UINT64_MAX);
    l.erased = es_buffer_text(&erased);
    out->failed = erased.failed;
    if (es_buffer_reserve(out, FMT_TOMBSTONE_ROOM + erased.len) == 0)
        out->len = fmt_tombstone_encode(&l, out->chars) - 1; /* without the brace */
    es_buffer_release(&erased);
    if (c->kind == FMT_TOMBSTONE_ERASED)
        es_put_number(out, "version", c->before);
    if (kept.len > 0)
        es_put_json(out, ES_KEPT_KEY, kept);
    if (c->reason.len > 0)
        es_put_text(out, "reason", c->reason);
    es_put_end(out);
}

bool es_may_replace_truncations(const esdb *db) {
    return !db->settings.replicated && !(db->settings.features_required & ES_FEATURE_PROOFS);
}

/* As es_stream_trace(), but returns ESDB_END and leaves zeros if the event is gone or damaged. */
static int find_trace(const struct change *c, uint64_t version, struct es_event_trace *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_stream_trace(c->db, c->stream, version, out, &why);
    if (rc != ESDB_ENOTFOUND && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    *out = (struct es_event_trace){0};
    return ESDB_END;
}

/* Writes where the events are that retention truncates (removals.h); nothing if they are already gone. */
static int put_removal(const struct change *c, const struct state *s, struct es_buffer *out, struct esdb_error *err) {
    struct es_event_trace first, last;
    int rc = find_trace(c, c->before - 1, &last, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = find_trace(c, s->tombstones.truncated_before, &first, err);
    if (rc < 0)
        return rc;
    struct es_removal r = {.stream = c->stream,
                           .first_version = s->tombstones.truncated_before,
                           .first_position = first.position,
                           .first_epoch_us = first.epoch_us,
                           .last_version = c->before - 1,
                           .last_position = last.position,
                           .last_epoch_us = last.epoch_us,
                           .archived = c->archived};
    es_removed_types_find(c->db, c->stream, r.first_version, r.last_version, &r.types);
    if (c->in_store) {
        r.own_from = r.first_version;
        r.own_before = c->before;
    }
    if (s->tombstones.meta_version + 1 >= ES_SUMMARY_RECORDS && es_may_replace_truncations(c->db))
        es_removal_summarize(c->db, &r);
    es_removal_put(&r, out);
    return 0;
}

static int list_kept(const struct change *c, const struct state *s, struct es_buffer *out, struct esdb_error *err) {
    const struct es_keeper *keeper = c->db->keeper;
    if (!keeper || (c->kind != FMT_TOMBSTONE_ERASED && c->kind != FMT_TOMBSTONE_CLOSED))
        return 0;
    const int rc =
        keeper->list(keeper->context, c->stream, c->kind == FMT_TOMBSTONE_ERASED ? &s->event : NULL, out, err);
    return rc == 0 && out->failed ? es_fail(err, -ENOMEM, "the states to keep") : rc;
}

static int add(const struct change *c, const struct state *s, const struct fmt_tombstone *l, esdb_batch *b,
               struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0}, metadata = {0}, kept = {0};
    struct esdb_text meta = fmt_name_join(name, FMT_META_PREFIX, c->stream);
    int rc = esdb_batch_expect(b, meta, s->tombstones.meta_version, err); /* first, so that a conflict names it */
    if (rc == 0 && is_exact(c))
        rc = esdb_batch_expect(b, c->stream, s->last, err);
    else if (rc == 0 && c->expected != ESDB_ANY)
        rc = esdb_batch_expect(b, c->stream, c->expected, err);
    if (rc < 0)
        return rc;
    if (l->kind == FMT_TOMBSTONE_ERASED)
        es_erased_event_put(&s->event, &metadata);
    else if (c->by_retention)
        rc = put_removal(c, s, &metadata, err);
    else if (l->kind == FMT_TOMBSTONE_TRUNCATED)
        es_truncation_end_put(c->db, c->stream, s->tombstones.first_version, l->truncated_before, &metadata);
    if (rc == 0)
        rc = list_kept(c, s, &kept, err);
    if (rc == 0)
        put_data(c, *l, es_buffer_text(&kept), &data);
    es_buffer_release(&kept);
    if (rc < 0) {
        es_buffer_release(&metadata);
        return rc;
    }
    struct esdb_new_event e = {.stream_id = meta, .event_type = fmt_text(fmt_tombstone_type(l->kind)), .system = true};
    rc = es_batch_add_written(b, e, &data, &metadata, err);
    return rc == 0 && l->kind == FMT_TOMBSTONE_ERASED ? es_origins_erase(c->db, c->stream, c->before, b, err) : rc;
}

/* Repeats the change until no other process interferes between reading and writing. Concurrent appends to the stream
 * are tracked through the versions reported by conflicts. These need not be durable, since the new event does not
 * become durable before them. */
static int carry_out(const struct change *c, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)c->db->lock_timeout_ms;
    struct state s;
    struct fmt_tombstone l;
    es_release_replaced(c->db);
    c->db->borrowers++; /* s.tombstones.erased points into the log, and is used again after a conflict */
    int rc = look(c, &s, err);
    for (unsigned flags = ESDB_USE_RESERVE; rc == 0;) {
        struct esdb_error why = {0};
        if ((rc = decide_up_to_date(c, &s, &l, err)) != 0)
            break;
        esdb_batch_clear(b);
        if ((rc = add(c, &s, &l, b, err)) < 0)
            break;
        rc = esdb_append(c->db, b, flags, out, &why);
        bool is_meta = fmt_is_meta(fmt_text(why.stream_id));
        if (rc != ESDB_ECONFLICT || (!is_meta && !is_exact(c))) {
            es_pass_on(err, rc, &why);
            break;
        }
        if (es_monotonic_ms() > deadline)
            rc = refuse(c, ESDB_EUNAVAILABLE, "is being appended to; nothing was changed, try again", err);
        else if (is_meta || why.actual < 0) {
            flags = ESDB_USE_RESERVE; /* wait for the conflicting events, so that the next attempt sees them */
            rc = es_confirm_before_look(c->db, err);
            if (rc == 0)
                rc = look(c, &s, err);
        } else {
            flags = ESDB_USE_RESERVE | ES_TRIES_AGAIN;
            s.last = why.actual;
            rc = 0;
        }
    }
    c->db->borrowers--;
    return rc;
}

/* An expectation counts even if there is nothing to write. Returns 1 if it holds. */
static int check_expected(const struct change *c, esdb_batch *b, struct esdb_error *err) {
    struct esdb_receipt none;
    esdb_batch_clear(b);
    int rc = esdb_batch_expect(b, c->stream, c->expected, err);
    if (rc == 0)
        rc = esdb_append(c->db, b, ESDB_USE_RESERVE, &none, err);
    return rc < 0 ? rc : 1;
}

static int change(const struct change *c, struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_receipt r = {0};
    esdb_batch *b;
    if (!(c->db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", c->db->path);
    if (!es_is_data_stream(c->stream))
        return refuse(c, ESDB_EUSAGE, "is a system stream", err);
    if (fmt_is_link_stream(c->stream) && !c->by_retention)
        return refuse(c, ESDB_EUSAGE, "is a system stream; use esdb-scavenge, or esdb-link delete --with-stream", err);
    if (c->stream.len == 0 || c->stream.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "stream_id: must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", c->db->path);
    rc = carry_out(c, b, &r, err);
    if (rc == 1 && c->expected != ESDB_ANY)
        rc = check_expected(c, b, err);
    if (rc == 0 && c->db->settings.replicated) /* the next compaction must know of it */
        rc = es_await_visible(c->db, r.frame_index, err);
    esdb_batch_close(b);
    r.streams = NULL;
    r.stream_count = 0;
    if (rc >= 0 && out)
        *out = r;
    return rc < 0 ? rc : 0;
}

int es_stream_delete_because(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_text reason,
                             struct esdb_receipt *out, struct esdb_error *err) {
    if (reason.len > REASON_MAX || !fmt_utf8_valid(reason.at, reason.len, NULL))
        return es_fail(err, ESDB_EINVALID, "the reason must be UTF-8 of at most %u bytes", REASON_MAX);
    const enum fmt_tombstone_kind kind = hard ? FMT_TOMBSTONE_CLOSED : FMT_TOMBSTONE_DELETED;
    const struct change c = {.db = db, .stream = stream_id, .kind = kind, .expected = expected, .reason = reason};
    struct esdb_error why = {0};
    int rc = change(&c, out, &why);
    if (rc == ESDB_ENOTFOUND && hard && expected == ESDB_ANY) {
        const int repeated = es_late_events_delete(db, stream_id, err);
        if (repeated == 0 && out)
            *out = (struct esdb_receipt){0};
        if (repeated != ESDB_END)
            return repeated;
    }
    return es_pass_on(err, rc, &why);
}

int es_stream_undelete(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                       struct esdb_error *err) {
    const struct change c = {.db = db, .stream = stream_id, .kind = FMT_TOMBSTONE_UNDELETED, .expected = expected};
    return change(&c, out, err);
}

int es_stream_truncate_if(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                          struct esdb_receipt *out, struct esdb_error *err) {
    const struct change c = {
        .db = db, .stream = stream_id, .kind = FMT_TOMBSTONE_TRUNCATED, .expected = expected, .before = before};
    return change(&c, out, err);
}

/* ---- many at once ---- */

static struct change truncation(esdb *db, const struct es_truncation *t) {
    return (struct change){.db = db,
                           .stream = t->stream,
                           .kind = FMT_TOMBSTONE_TRUNCATED,
                           .expected = ESDB_ANY,
                           .before = t->before,
                           .by_retention = true,
                           .archived = t->archived,
                           .in_store = t->in_store,
                           .from = t->from};
}

/* Writes the undecided changes of a chunk in one frame. Returns 1: nothing to write. */
static int gather(esdb *db, struct es_truncation *t, size_t count, esdb_batch *b, struct esdb_error *err) {
    int rc = 0;
    esdb_batch_clear(b);
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct change c = truncation(db, &t[i]);
        struct state s;
        struct fmt_tombstone l;
        struct esdb_error gone = {0};
        rc = look(&c, &s, err);
        if (rc == 0)
            rc = decide(&c, &s, &l, &gone);
        t[i].passed = rc == ESDB_ENOTFOUND; /* deleted or undeleted in the meantime */
        if (t[i].passed)
            rc = 1;
        else
            es_pass_on(err, rc, &gone);
        if (rc == 0)
            rc = add(&c, &s, &l, b, err);
    }
    return rc < 0 ? rc : esdb_batch_count(b) == 0;
}

static int one_by_one(esdb *db, struct es_truncation *t, size_t count, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct esdb_error why = {0};
        struct change c = truncation(db, &t[i]);
        rc = change(&c, NULL, &why);
        t[i].passed = rc == ESDB_ENOTFOUND;
        if (t[i].passed)
            rc = 0;
        es_pass_on(err, rc, &why);
    }
    return rc;
}

int es_streams_truncate(esdb *db, struct es_truncation *t, size_t count, struct esdb_error *err) {
    esdb_batch *b;
    struct esdb_receipt r;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    for (size_t at = 0, n; rc == 0 && at < count; at += n) {
        struct esdb_error why = {0};
        n = count - at < ES_DECISIONS_MAX ? count - at : ES_DECISIONS_MAX;
        rc = gather(db, t + at, n, b, err);
        if (rc == 0)
            rc = esdb_append(db, b, ESDB_USE_RESERVE, &r, &why);
        if (rc == ESDB_ECONFLICT) /* another process is changing one of them */
            rc = one_by_one(db, t + at, n, err);
        else
            es_pass_on(err, rc, &why);
        rc = rc == 1 ? 0 : rc;
    }
    esdb_batch_close(b);
    return rc;
}

/* ---- single events ---- */

int es_version_erase(esdb *db, struct esdb_text stream, uint64_t version, uint64_t epoch_us, struct esdb_text reason,
                     struct esdb_error *err) {
    const struct change c = {.db = db,
                             .stream = stream,
                             .kind = FMT_TOMBSTONE_ERASED,
                             .expected = ESDB_ANY,
                             .before = version,
                             .reason = reason,
                             .epoch_us = epoch_us};
    return change(&c, NULL, err);
}

int es_source_erase(esdb *db, const struct es_copy_source *o, uint64_t epoch_us, struct esdb_text reason,
                    uint64_t *count, struct esdb_error *err) {
    struct es_stream_tombstones now;
    int rc = es_tombstones_of(db, es_copy_source_stream(o), UINT64_MAX, &now, err);
    if (rc < 0 || es_tombstones_in_ranges(now.erased, o->version))
        return rc;
    rc = es_version_erase(db, es_copy_source_stream(o), o->version, epoch_us, reason, err);
    *count += rc == 0;
    return rc;
}

/* ---- for those who restore streams ---- */

int es_tombstone_add(esdb_batch *b, struct esdb_text stream, enum fmt_tombstone_kind kind,
                     const struct es_stream_tombstones *state, uint64_t epoch_us, struct esdb_error *err) {
    const struct fmt_tombstone t = {kind, state->deleted_before, state->truncated_before, state->erased,
                                    state->archived_from};
    char name[FMT_NAME_ROOM], *data = malloc(FMT_TOMBSTONE_ROOM + t.erased.len);
    if (!data)
        return es_fail(err, -ENOMEM, "%.*s", (int)stream.len, stream.at);
    const struct esdb_new_event e = {.stream_id = fmt_name_join(name, FMT_META_PREFIX, stream),
                                     .event_type = fmt_text(fmt_tombstone_type(kind)),
                                     .data = {data, fmt_tombstone_encode(&t, data)},
                                     .system = true,
                                     .epoch_us = epoch_us};
    int rc = esdb_batch_add(b, &e, err);
    free(data);
    return rc;
}

int es_removal_add(esdb_batch *b, const struct es_removal *r, const struct es_stream_tombstones *state,
                   struct esdb_error *err) {
    const struct fmt_tombstone t = {FMT_TOMBSTONE_TRUNCATED, state->deleted_before, state->truncated_before,
                                    state->erased, state->archived_from};
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0}, metadata = {0};
    const struct esdb_new_event e = {.stream_id = fmt_name_join(name, FMT_META_PREFIX, r->stream),
                                     .event_type = fmt_text(fmt_tombstone_type(t.kind)),
                                     .system = true};
    if (es_buffer_reserve(&data, FMT_TOMBSTONE_ROOM + t.erased.len) < 0)
        return es_fail(err, -ENOMEM, "a truncation");
    data.len = fmt_tombstone_encode(&t, data.chars);
    es_removal_put(r, &metadata);
    return es_batch_add_written(b, e, &data, &metadata, err);
}
