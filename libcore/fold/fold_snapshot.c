/* fold_snapshot.c: the snapshot with which the state of a stream begins.
 *
 * Of those that the remaining events follow without a gap, a fold takes its own latest one; else, if events are gone, the oldest
 * of the former kind that the user has named; else the latest that a program has saved. */
#include <errno.h>

#include "libcore/fold/fold.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/choose.h"
#include "libcore/snapshot/snapshot.h"

struct search {
    esdb_fold *fold;
    esdb *db;
    struct esdb_text stream;
    struct esdb_snapshot_query wanted;
    bool is_replaced; /* another fold has taken over since this one last saved */
};

int es_fold_check_no_gap(esdb *db, struct esdb_text stream, uint64_t first, uint64_t last, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, 0);
    struct esdb_error why = {0};
    q.from_version = first;
    q.to_version = last;
    const int rc = first > last ? 0 : es_lost_versions_check(db, &q, (struct es_needed_versions){0}, &why);
    return rc == ESDB_EINCOMPLETE ? ESDB_END : es_pass_on(err, rc, &why);
}

/* Replaces *s, which may be empty, by the snapshot of this version that was saved last among those that `accept` approves. */
static int choose(const struct search *search, uint64_t version, es_snapshot_filter_fn *accept, struct esdb_snapshot *s,
                  struct esdb_error *err) {
    const struct esdb_snapshot_query one = {
        .min_version = version, .max_version = version, .as_of = search->wanted.as_of};
    struct esdb_snapshot found;
    const int rc = es_snapshot_find(search->db, search->stream, &one, accept, search->fold, &found, err);
    if (rc == 0) {
        esdb_snapshot_release(s);
        *s = found;
    }
    return rc;
}

/* ---- the fold's own ---- */

static bool is_concerned(void *context, const struct es_snapshot_identity *id) {
    struct search *search = context;
    search->is_replaced |= es_fold_is_replaced_by(search->fold, id);
    return es_fold_fits(search->fold, id);
}

static bool is_own(void *context, const struct es_snapshot_identity *id) {
    const struct search *search = context;
    return es_fold_is_own(search->fold, id);
}

static int has_events(void *context, uint64_t first, uint64_t last, struct esdb_error *err) {
    const struct search *search = context;
    const int rc = es_fold_check_no_gap(search->db, search->stream, first, last, err);
    return rc < 0 ? rc : rc != ESDB_END;
}

/* Leaves *s empty if no snapshot fits. */
static int find_fitting(struct search *search, struct esdb_snapshot *s, struct esdb_error *err) {
    const struct es_snapshot_reader reader = {
        .context = search, .is_concerned = is_concerned, .is_own = is_own, .has_events = has_events};
    return es_snapshot_choose(search->db, search->stream, &search->wanted, &reader, s, err);
}

/* ---- that of a former fold ---- */

static bool is_former_or_replacement(void *fold, const struct es_snapshot_identity *id) {
    const esdb_fold *f = fold;
    return id->saver == ES_SAVER_FOLD ? fmt_json_string_equal(id->fold, f->former_kind) : id->saver == ES_SAVER_UNNAMED;
}

/* Finds the oldest, so that a mended program folds again as many events as it can. ESDB_ENOTFOUND: there is none. */
static int find_former(const struct search *search, struct esdb_snapshot *s, struct esdb_error *err) {
    struct esdb_snapshot_query wanted = search->wanted;
    struct es_buffer kinds = {0};
    int rc = ESDB_END;
    while (rc == ESDB_END) {
        es_buffer_clear(&kinds);
        rc = es_former_kinds_list(search->db, search->stream, &wanted, &kinds, err);
        const struct es_former_kind *kind = es_former_kind_find(&kinds, search->fold->former_kind);
        if (rc == 0 && !kind)
            rc = ESDB_ENOTFOUND;
        if (rc != 0)
            break;
        rc = es_fold_check_no_gap(search->db, search->stream, kind->first_version + 1, kind->last_version, err);
        if (rc == 0)
            rc = choose(search, kind->first_version, is_former_or_replacement, s, err);
        wanted.min_version = kind->first_version + 1;
    }
    es_buffer_release(&kinds);
    return rc;
}

/* ---- beginning ---- */

static int refuse(struct esdb_text stream, uint64_t version, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EINVALID, "%.*s: cannot continue from the snapshot of version %llu: %s", (int)stream.len,
                   stream.at, (unsigned long long)version, why);
}

static int take_over(esdb_fold *f, struct es_fold_state *state, struct esdb_text json, struct es_tagged_why *why) {
    struct es_buffer converted = {0};
    int rc = es_fold_convert(f, f->former_kind, json, &converted, why);
    if (rc == 0)
        rc = es_fold_begin_with(f, state, es_buffer_text(&converted), why);
    es_buffer_release(&converted);
    state->is_taken_over = true;
    return rc;
}

static int begin_with(const struct search *search, const struct esdb_snapshot *s, bool is_former,
                      struct esdb_error *err) {
    esdb_fold *f = search->fold;
    const struct esdb_text stream = search->stream;
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    struct es_tagged_why why;
    if (!s->json)
        return refuse(stream, s->version, "it is not JSON", err);
    const uint32_t n = es_fold_state_of(f, stream);
    if (n == UINT32_MAX)
        return es_fail(err, -ENOMEM, "fold");
    struct es_fold_state *state = &f->state[n];
    int rc = is_former ? take_over(f, state, s->state, &why) : es_fold_begin_with(f, state, s->state, &why);
    if (rc == 0)
        rc = es_fold_note_snapshot(f, state, &id);
    if (rc < 0)
        return rc == ESDB_EINVALID ? refuse(stream, s->version, why.text, err) : es_fail(err, rc, "fold");
    state->version = state->snapshot_version = (int64_t)s->version;
    state->begin = s->version + 1;
    state->was_replaced = search->is_replaced;
    return 0;
}

int es_fold_begin_with_snapshot(esdb_fold *f, esdb *db, struct esdb_text stream, const struct esdb_query *q,
                                struct esdb_error *err) {
    struct search search = {f, db, stream, .wanted = {.max_version = q->to_version, .as_of = q->as_of}};
    struct es_stream_tombstones tombstones;
    struct esdb_snapshot s = {0};
    bool is_former = false;
    int rc = es_tombstones_of(db, stream, q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    const bool lacks_events = tombstones.truncated_before > es_stream_begin(stream, &tombstones);
    if (tombstones.truncated_before > 0) /* an older one would leave a gap */
        search.wanted.min_version = tombstones.truncated_before - 1;
    rc = find_fitting(&search, &s, err);
    const struct es_snapshot_identity id = es_snapshot_identify(s.metadata);
    const bool is_doubtful = !s.memory || es_fold_is_from_program(&id);
    if (rc == 0 && is_doubtful && lacks_events && f->former_kind.at) {
        rc = find_former(&search, &s, err);
        is_former = rc == 0;
        rc = rc == ESDB_ENOTFOUND ? 0 : rc;
    }
    if (rc == 0 && s.memory && !is_former)
        rc = es_fold_check_takeover(f, db, stream, q, err);
    if (rc == 0 && s.memory)
        rc = begin_with(&search, &s, is_former, err);
    if (rc == 0 && s.memory)
        rc = es_fold_check_origin(f, db, stream, &s, lacks_events && !is_former ? tombstones.truncated_before : 0, q,
                                  err);
    esdb_snapshot_release(&s);
    return rc;
}
