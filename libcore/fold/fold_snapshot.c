/* fold_snapshot.c: the snapshot with which the state of a stream begins.
 *
 * Of those that the remaining events follow without a gap, a fold takes its own latest one, unless a program has replaced that. It
 * takes one of another kind only if the user has named that kind (keep_state.h). */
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
    bool is_replaced;      /* another fold has taken over since this one last saved */
    bool is_in_other_zone; /* the same program has since saved a snapshot in another time zone */
    bool is_former;        /* the snapshot that was found is of the former kind */
};

int es_fold_check_no_gap(esdb *db, struct esdb_text stream, uint64_t first, uint64_t last, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, 0);
    struct esdb_error why = {0};
    q.from_version = first;
    q.to_version = last;
    const int rc = first > last ? 0 : es_lost_versions_check(db, &q, (struct es_needed_versions){0}, &why);
    return rc == ESDB_EINCOMPLETE ? ESDB_END : es_pass_on(err, rc, &why);
}

/* ---- the fold's own ---- */

/* Is asked about the last saved snapshot first. */
static bool is_own(void *context, const struct es_snapshot_identity *id) {
    struct search *search = context;
    search->is_replaced |= es_fold_is_replaced_by(search->fold, id);
    search->is_in_other_zone |= es_fold_is_of_other_zone(search->fold, id->fold, true);
    if (search->is_in_other_zone && id->fold.at && es_fold_is_without_zone(search->fold, id->fold))
        return false;
    return es_fold_is_own(search->fold, id);
}

static bool is_own_or_replacement(void *search, const struct es_snapshot_identity *id) {
    return id->saver == ES_SAVER_UNNAMED || is_own(search, id);
}

/* Leaves *s empty if there is none. An earlier one is of no use after a replacement, since it may hold what that has removed. */
static int find_own(struct search *search, struct esdb_snapshot *s, struct esdb_error *err) {
    const struct es_snapshot_reader reader = {
        .context = search, .is_concerned = is_own_or_replacement, .is_own = is_own};
    const int rc = es_snapshot_choose(search->db, search->stream, &search->wanted, &reader, s, err);
    if (es_snapshot_identify(s->metadata).saver != ES_SAVER_FOLD)
        esdb_snapshot_release(s);
    return rc;
}

/* ---- that of a former fold ---- */

static bool is_own_from_program(void *fold, const struct es_snapshot_identity *id) {
    struct es_snapshot_identity unmarked = *id;
    unmarked.is_from_program = false;
    return id->is_from_program && es_fold_is_own(fold, &unmarked);
}

/* A fold of 1.5 has continued a program's state in snapshots of its own, which may be all that is left of it. Replaces *former, which
 * may be empty, by the highest of those if that is later. */
static int follow_program(const struct search *search, struct esdb_snapshot *former, struct esdb_error *err) {
    struct esdb_snapshot own;
    const int rc =
        es_snapshot_find(search->db, search->stream, &search->wanted, is_own_from_program, search->fold, &own, err);
    if (rc < 0)
        return rc;
    const bool is_later = !former->memory || (own.position > former->position && own.version >= former->version);
    esdb_snapshot_release(is_later ? former : &own);
    if (is_later)
        *former = own;
    return 0;
}

/* Replaces *s, which is the fold's own or empty, if the fold needs the former snapshot or would go back past a preferred one. */
static int prefer_former(struct search *search, bool lacks_events, struct esdb_snapshot *s, struct esdb_error *err) {
    const struct esdb_text kind = search->fold->former_kind;
    struct esdb_snapshot former = {0};
    bool is_preferred = fmt_text_is(kind, ES_KIND_OF_PROGRAMS);
    int rc = es_former_snapshot_find(search->db, search->stream, search->wanted, kind, &former, &is_preferred, err);
    if ((rc == 0 || rc == ESDB_ENOTFOUND) && fmt_text_is(kind, ES_KIND_OF_PROGRAMS))
        rc = follow_program(search, &former, err);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        esdb_snapshot_release(&former);
    if (!former.memory)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    if (s->memory)
        search->is_former = is_preferred && former.position > s->position && former.version >= s->version;
    else
        search->is_former = is_preferred || lacks_events;
    esdb_snapshot_release(search->is_former ? s : &former);
    if (search->is_former)
        *s = former;
    return 0;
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

static int begin_with(const struct search *search, const struct esdb_snapshot *s, struct esdb_error *err) {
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
    int rc = search->is_former ? take_over(f, state, s->state, &why) : es_fold_begin_with(f, state, s->state, &why);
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
    int rc = es_tombstones_of(db, stream, q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    const bool lacks_events = tombstones.truncated_before > es_stream_begin(stream, &tombstones);
    if (tombstones.truncated_before > 0) /* an older one would leave a gap */
        search.wanted.min_version = tombstones.truncated_before - 1;
    rc = find_own(&search, &s, err);
    if (rc == 0 && f->former_kind.at)
        rc = prefer_former(&search, lacks_events, &s, err);
    if (rc == 0 && s.memory && !search.is_former && !search.is_replaced)
        rc = es_fold_check_takeover(f, db, stream, q, err);
    if (rc == 0 && s.memory)
        rc = begin_with(&search, &s, err);
    esdb_snapshot_release(&s);
    return rc;
}
