#include "libcore/archive/archive_fork.h"

#include <sys/param.h>

#include "libcore/query/one_event.h"
#include "libcore/query/probe.h"
#include "libcore/query/removals.h"
#include "libcore/stream/origin.h"

struct comparison {
    esdb *db;
    struct esdb_text stream;
    struct es_version_range versions;
    uint64_t fork_position, own_from;
    struct es_coverage *have;
};

static int each_removal(struct comparison *c, int (*fn)(void *, const struct es_removal *, struct esdb_error *),
                        struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&c->stream, ESDB_WITH_SYSTEM);
    struct es_stream_filter only;
    q.from_version = c->versions.from;
    q.to_version = c->versions.to;
    int rc = es_stream_filter_init(&only, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(c->db, &only, &q, 0, UINT64_MAX, fn, c, err);
    es_stream_filter_release(&only);
    return rc;
}

/* ---- where the histories part ---- */

/* Finds the frame that precedes one. False: there is none, or it cannot be read. */
static bool find_previous(esdb *db, const struct es_frame_at *at, struct es_frame_at *out, struct esdb_error *failure) {
    return at->frame.first_position > 0 && es_probe_frame(db, at->frame.first_position - 1, out, failure);
}

/* Returns whether a restore has continued the log at this position. It gives its incarnation also to the frame that it cuts. */
static bool follows_restore(esdb *db, uint64_t position, struct esdb_error *failure) {
    struct es_frame_at at, last, earlier;
    if (!es_probe_frame(db, position, &at, failure) || !find_previous(db, &at, &last, failure))
        return false;
    return last.frame.incarnation != at.frame.incarnation ||
           (find_previous(db, &last, &earlier, failure) && earlier.frame.incarnation != at.frame.incarnation);
}

/* The settings know only the earliest restored position. A later restore shows in the log, whose time jumps there from before
 * the archive's last event to after it. Returns that position, or 0. */
static uint64_t find_later_restore(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure) {
    struct es_frame_at at;
    uint64_t low = 0, high;
    if (!es_probe_end(db, &high, failure))
        return 0;
    const uint64_t end = high;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (!es_probe_frame(db, middle, &at, failure))
            return 0;
        if (at.frame.last_epoch_us < m->last_epoch_us)
            low = middle + 1;
        else
            high = middle;
    }
    return low < end && follows_restore(db, low, failure) ? low : 0;
}

static int note_if_begins_after_fork(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct comparison *c = context;
    (void)err;
    if (r->first_position >= c->fork_position)
        c->own_from = MIN(c->own_from, MAX(r->first_version, c->versions.from));
    return 0;
}

/* A restore to a time inside a hole keeps positions whose events it drops, and the store uses their versions again. */
static uint64_t find_reused(esdb *db, const struct es_archive_manifest *m, uint64_t fork_position,
                            struct esdb_error *failure) {
    struct comparison c = {.db = db,
                           .stream = ES_ARCHIVE_STREAM(m),
                           .versions = {m->from, m->to},
                           .fork_position = fork_position,
                           .own_from = UINT64_MAX};
    struct esdb_error why = {0};
    if (m->first_position < fork_position)
        (void)es_probe(each_removal(&c, note_if_begins_after_fork, &why), &why, failure);
    return c.own_from;
}

int es_archive_fork_find(esdb *db, const struct es_archive_manifest *m, struct es_archive_fork *out,
                         struct esdb_error *err) {
    struct esdb_error failure = {0};
    struct es_archive_fork fork = {.certain_end = es_archive_common_end(db, m, &failure)};
    if (fork.certain_end > 0)
        fork.restored_end = find_later_restore(db, m, &failure);
    /* If the log has the archive's own history, it shows where that ends. */
    if (fork.restored_end > 0 &&
        (m->history == 0 || es_archive_probe_history(db, m->first_position, &failure) != m->history))
        fork.possible_end = fork.restored_end;
    fork.reused_from = find_reused(db, m, es_archive_fork_position(&fork), &failure);
    *out = fork;
    return es_pass_on(err, failure.code, &failure);
}

uint64_t es_archive_fork_position(const struct es_archive_fork *fork) {
    return MAX(fork->certain_end, fork->restored_end);
}

int es_archive_fork_shares(esdb *db, const struct es_archive_fork *fork, const struct esdb_event *e,
                           struct esdb_error *err) {
    struct es_frame_at at, previous;
    if (e->version >= fork->reused_from)
        return 0;
    if (e->position < fork->certain_end)
        return 1;
    struct esdb_error failure = {0};
    const bool fits = e->position < fork->possible_end && es_probe_frame(db, e->position, &at, &failure) &&
                      e->epoch_us <= at.frame.last_epoch_us && find_previous(db, &at, &previous, &failure) &&
                      e->epoch_us >= previous.frame.last_epoch_us;
    return fits ? 1 : es_pass_on(err, failure.code, &failure);
}

void es_archive_fork_note_other(struct es_archive_fork *fork, const struct esdb_event *e) {
    if (e->position < fork->restored_end)
        fork->restored_end = 0;
}

/* ---- what the store has archived with the same versions ---- */

static int cover_if_before_fork(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct comparison *c = context;
    (void)err;
    if (r->archived && r->last_position < c->fork_position)
        es_coverage_put(c->have, es_origin_name(c->db->settings.user.store_id, c->stream),
                        MAX(r->first_version, c->versions.from), MIN(r->last_version, c->versions.to));
    return 0;
}

int es_archive_fork_cover(esdb *db, const struct es_archive_fork *fork, struct esdb_text stream,
                          struct es_version_range versions, struct es_coverage *c, struct esdb_error *err) {
    struct comparison x = {
        .db = db, .stream = stream, .versions = versions, .fork_position = es_archive_fork_position(fork), .have = c};
    const int rc = each_removal(&x, cover_if_before_fork, err);
    return rc < 0 ? rc : es_coverage_join(c, err);
}

static int note_if_after_fork(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct comparison *c = context;
    if (r->last_position >= c->fork_position && r->last_version <= c->versions.to)
        c->own_from = MIN(c->own_from, r->last_version);
    return note_if_begins_after_fork(c, r, err);
}

uint64_t es_archive_fork_own_from(esdb *db, const struct es_archive_fork *fork, struct esdb_text stream,
                                  struct es_version_range versions) {
    struct comparison c = {.db = db,
                           .stream = stream,
                           .versions = versions,
                           .fork_position = es_archive_fork_position(fork),
                           .own_from = UINT64_MAX};
    if (fork->certain_end == 0 || versions.from > versions.to)
        return UINT64_MAX;
    return each_removal(&c, note_if_after_fork, NULL) < 0 ? versions.from : c.own_from;
}
