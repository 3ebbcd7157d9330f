/* fold_named.c: a projection: one state of many streams, stored under a name together with its position.
 *
 * The subscription NAME selects the events, and its lock admits one process at a time. State and position are one event in
 * "$fold:NAME" (FORMAT.md, "Projections"), so that they are saved atomically; the subscription's checkpoint follows, for lag and
 * retention. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/buffer_printf.h"
#include "libcore/base/json_put.h"
#include "libcore/base/number.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/batch.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/copies.h"
#include "libcore/stream/fold.h"
#include "libcore/stream/subscription.h"

struct named {
    esdb_fold *fold;
    esdb *db;
    esdb_subscription *sub; /* owned */
    struct esdb_subscription_info info;
    struct esdb_text name;
    char stream[FMT_STREAM_NAME_MAX + 1]; /* "$fold:NAME" */
    size_t stream_len;
    int64_t version;   /* of its newest event; -1: none */
    bool is_ours;      /* the subscription is that of the projection */
    uint64_t position; /* everything before it is in the state */
    bool is_erased;    /* the state had to be discarded because of an erasure */
    bool upcasts;
    bool is_kept; /* a saved state was loaded */
};

/* ---- the subscription ---- */

/* Compares the requested query, if any, with the recorded one. */
static int compare(struct named *n, const struct esdb_query *q, bool anew, struct esdb_error *err) {
    char *json;
    int rc = q ? esdb_selector_write(q, &json, err) : ESDB_END;
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    bool same = strlen(json) == n->info.selector.len && memcmp(json, n->info.selector.at, n->info.selector.len) == 0;
    free(json);
    if (!same && !anew)
        return es_fail_stream(err, ESDB_EUSAGE, n->name, "exists with a different selector: %.*s",
                              (int)n->info.selector.len, n->info.selector.at);
    if (!same)
        rc = esdb_subscription_change(n->sub, q, 0, err);
    return rc == 0 ? esdb_subscription_info(n->sub, &n->info, err) : rc;
}

static int hold(struct named *n, const struct esdb_query *q, bool anew, int timeout_ms, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = esdb_subscription_open(n->db, n->name, 0, &n->sub, &why);
    if (rc == ESDB_ENOTFOUND && q)
        rc = es_sub_create_projection(n->db, n->name, q, &n->sub, err);
    else if (rc < 0 && err)
        *err = why;
    if (rc < 0)
        return rc;
    n->sub->is_of_fold = true;
    rc = esdb_subscription_hold(n->sub, timeout_ms, err);
    if (rc == 0)
        rc = esdb_subscription_info(n->sub, &n->info, err);
    return rc == 0 ? compare(n, q, anew, err) : rc;
}

/* ---- the state ---- */

/* Finds out whether schemas have changed from a position on: earlier events may then be upcast differently. */
static int schemas_changed(esdb *db, uint64_t since, bool *changed, struct esdb_error *err) {
    static const struct esdb_text stream = {FMT_SCHEMAS_STREAM, sizeof FMT_SCHEMAS_STREAM - 1};
    int64_t then = 0, now = 0;
    int rc = es_stream_version_before(db, stream, since, &then, err);
    if (rc == 0)
        rc = es_stream_version_before(db, stream, UINT64_MAX, &now, err);
    *changed = rc == 0 && then != now;
    return rc;
}

/* Uses the state of the newest event, unless the subscription was created or changed after it. */
static int take_state(struct named *n, const struct esdb_event *e, bool anew, struct esdb_error *err) {
    uint64_t created;
    struct esdb_text made = fmt_json_get(e->data, "fold"), state = fmt_json_get(e->data, "state");
    char mark[ES_FOLD_MARK_ROOM];
    size_t len = es_fold_mark(n->fold, mark);
    n->is_ours = es_digits_parse(fmt_json_get(e->data, "created_us"), &created) && created == n->info.created_us;
    if (anew || !n->is_ours || !fmt_text_equal(n->info.selector, fmt_json_get(e->data, "selector")))
        return 0;
    if (!state.at || !es_digits_parse(fmt_json_get(e->data, "position"), &n->position))
        return es_fail(err, ESDB_ECORRUPT, "%s: version %llu is not a valid projection state", n->stream,
                       (unsigned long long)e->version);
    if (!fmt_json_string_equal(made, (struct esdb_text){mark, len}))
        return es_fail_stream(err, ESDB_EUSAGE, n->name,
                              "its state was computed with different options or a different program");
    int rc = es_projection_is_stale(n->db, e->data, &n->is_erased, err);
    bool outdated = false;
    if (rc == 0 && n->upcasts)
        rc = schemas_changed(n->db, n->position, &outdated, err);
    if (rc < 0 || n->is_erased || outdated) {
        n->position = 0;
        return rc;
    }
    n->is_kept = true;
    return es_fold_set_init(n->fold, state, err);
}

static int load(struct named *n, bool anew, struct esdb_error *err) {
    esdb_cursor *cursor;
    struct esdb_event e;
    const struct esdb_text stream = {n->stream, n->stream_len};
    int rc = es_stream_version_before(n->db, stream, UINT64_MAX, &n->version, err);
    if (rc == 0)
        rc = n->version < 0 ? ESDB_END : es_one_event(n->db, stream, n->version, &cursor, &e, err);
    if (rc == ESDB_END && n->version >= 0) { /* compaction has blanked the state */
        n->is_ours = true;
        n->is_erased = !anew && n->info.position > n->info.start;
    }
    if (rc == 0) {
        rc = take_state(n, &e, anew, err);
        esdb_cursor_close(cursor);
    }
    if (rc == ESDB_END)
        rc = 0;
    if (rc == 0 && !n->is_ours && n->info.position > n->info.start)
        rc = es_fail_stream(err, ESDB_ECONFLICT, n->name, "is a subscription, not a projection");
    return rc;
}

/* Saves state and position in one event. A concurrent save causes a conflict. */
static int save(struct named *n, uint64_t end, struct esdb_error *err) {
    static const char type[] = "$folded";
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    char mark[ES_FOLD_MARK_ROOM];
    esdb_batch *b = NULL;
    struct esdb_new_event e = {
        .stream_id = {n->stream, n->stream_len}, .event_type = {type, sizeof type - 1}, .system = true};
    int rc = es_buffer_printf(&data, "{\"position\":%llu,\"created_us\":%llu,\"fold\":", (unsigned long long)end,
                              (unsigned long long)n->info.created_us);
    if (rc == 0)
        rc = es_put_string(&data, (struct esdb_text){mark, es_fold_mark(n->fold, mark)});
    if (rc == 0)
        rc = es_put_text(&data, ",\"selector\":");
    if (rc == 0)
        rc = es_buffer_add(&data, n->info.selector.at, n->info.selector.len);
    if (rc == 0)
        rc = es_put_text(&data, ",\"state\":");
    if (rc == 0)
        rc = es_fold_print(n->fold, &n->fold->state[0], true, &data);
    if (rc == 0)
        rc = es_put_text(&data, "}");
    if (rc == 0)
        rc = esdb_batch_open(&b);
    if (rc < 0)
        es_fail(err, rc, "%s", n->stream);
    e.data = (struct esdb_text){(const char *)data.at, data.len};
    if (rc == 0)
        rc = esdb_batch_expect(b, e.stream_id, n->version, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &e, err);
    if (rc == 0)
        rc = esdb_append(n->db, b, 0, &receipt, err);
    esdb_batch_close(b);
    es_buffer_release(&data);
    return rc;
}

/* ---- all of it ---- */

/* Fails if a selected stream has lost events to retention, so that the state cannot be computed again. */
static int check_complete(struct named *n, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter filter;
    struct es_tombstones *life = NULL;
    int rc = es_stream_filter_init(&filter, q, err);
    if (rc < 0)
        return rc;
    rc = es_tombstones_open(n->db, UINT64_MAX, &life, err);
    for (size_t i = 0; rc == 0 && i < life->slots; i++) {
        const struct es_tombstones_entry *e = &life->slot[i];
        struct esdb_text stream = {(const char *)life->names.at + e->name_at, e->name_len};
        if (e->name_len && e->truncated_before > e->deleted_before && e->first_version != UINT64_MAX &&
            es_stream_filter_wants(&filter, stream))
            rc = es_fail_stream(err, ESDB_EINCOMPLETE, n->name,
                                "must be rebuilt after an erasure, but older events of %.*s were removed",
                                (int)stream.len, stream.at);
    }
    es_tombstones_close(life);
    es_stream_filter_release(&filter);
    return rc;
}

/* Fails if retention has removed events that the saved state does not include yet. */
static int check_not_overtaken(struct named *n, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_query rest = *q;
    /* A run without new events only advances the checkpoint. */
    rest.from_position = n->info.position > n->position ? n->info.position : n->position;
    int rc = esdb_overtaken(n->db, &rest, &why);
    if (rc == 1)
        return es_fail_stream(err, ESDB_EINCOMPLETE, n->name, "%s", why.text);
    return rc < 0 ? es_fail(err, rc, "%s", why.text) : 0;
}

static int go_on(struct named *n, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query rest = *q;
    esdb_fold *f = n->fold;
    int rc = 0;
    rest.from_position = n->position;
    if (!f->archive.source)
        rc = n->is_kept ? check_not_overtaken(n, q, err) : n->is_erased ? check_complete(n, q, err) : 0;
    /* A new projection of a stream that has lost its first events needs a snapshot, like any fold of that stream. */
    if (n->is_kept || f->init.at || check_complete(n, q, NULL) != ESDB_EINCOMPLETE)
        f->flags |= ESDB_FOLD_NO_SNAPSHOTS;
    if (rc == 0)
        rc = esdb_fold_read(f, n->db, &rest, err);
    if (rc < 0 || f->end == UINT64_MAX || f->state[0].missing) /* nothing was ever appended, or there is no state */
        return rc;
    struct esdb_subscription_counts counts = {.delivered = f->state[0].events};
    if (counts.delivered > 0 || !n->is_kept)
        rc = save(n, f->end, err);
    return rc == 0 ? esdb_subscription_save(n->sub, f->end, &counts, ESDB_SAVE_LAZY, err) : rc;
}

int esdb_fold_continue(esdb_fold *f, esdb *db, struct esdb_text name, const struct esdb_query *q, bool anew,
                       int timeout_ms, struct esdb_error *err) {
    struct named n = {.fold = f, .db = db, .name = name};
    esdb_selector *recorded = NULL;
    if (f->flags & ESDB_FOLD_PER_STREAM || f->kind == ESDB_FOLD_STATS)
        return es_fail(err, ESDB_EUSAGE, "a projection has a single state, and cannot compute statistics");
    int rc = es_sub_check_name(name, err);
    if (rc == 0)
        rc = hold(&n, q, anew, timeout_ms, err);
    n.stream_len = (size_t)snprintf(n.stream, sizeof n.stream, FMT_FOLD_PREFIX "%.*s", (int)name.len, name.at);
    if (rc == 0)
        rc = esdb_selector_read(n.info.selector, &recorded, err);
    n.upcasts = rc == 0 && esdb_selector_query(recorded)->flags & ESDB_UPCAST;
    if (rc == 0)
        rc = load(&n, anew, err);
    if (rc == 0)
        rc = go_on(&n, esdb_selector_query(recorded), err);
    esdb_selector_close(recorded);
    esdb_subscription_close(n.sub);
    return rc;
}
