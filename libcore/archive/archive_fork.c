#include "libcore/archive/archive_fork.h"

#include "libcore/index/bookmark.h"

/* Finds the frame that precedes one. False: there is none, or it cannot be read. */
static bool find_previous(esdb *db, const struct es_frame_at *at, struct es_frame_at *out) {
    return at->frame.first_position > 0 && es_frame_at(db, at->frame.first_position - 1, out, NULL) == 0;
}

/* Returns whether a restore has continued the log at this position. It gives its incarnation also to the frame that it cuts. */
static bool follows_restore(esdb *db, uint64_t position) {
    struct es_frame_at at, last, earlier;
    if (es_frame_at(db, position, &at, NULL) < 0 || !find_previous(db, &at, &last))
        return false;
    return last.frame.incarnation != at.frame.incarnation ||
           (find_previous(db, &last, &earlier) && earlier.frame.incarnation != at.frame.incarnation);
}

/* The settings know only the earliest restored position. A later restore shows in the log, whose time jumps there from before
 * the archive's last event to after it. Returns that position, or 0. */
static uint64_t find_later_restore(esdb *db, const struct es_archive_manifest *m) {
    struct es_frame_at at;
    uint64_t low = m->first_position, high;
    if (esdb_end_position(db, &high, NULL) < 0)
        return 0;
    const uint64_t end = high;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (es_frame_at(db, middle, &at, NULL) < 0)
            return 0;
        if (at.frame.last_epoch_us < m->last_epoch_us)
            low = middle + 1;
        else
            high = middle;
    }
    return low < end && follows_restore(db, low) ? low : 0;
}

struct es_archive_fork es_archive_fork_find(esdb *db, const struct es_archive_manifest *m) {
    struct es_archive_fork fork = {.certain_end = es_archive_common_end(db, m)};
    /* If the log has the archive's own history, it shows where that ends. */
    if (fork.certain_end > 0 && (m->history == 0 || es_archive_history_at(db, m->first_position) != m->history))
        fork.possible_end = find_later_restore(db, m);
    return fork;
}

bool es_archive_fork_shares(esdb *db, const struct es_archive_fork *fork, const struct esdb_event *e) {
    struct es_frame_at at, previous;
    if (e->position < fork->certain_end)
        return true;
    return e->position < fork->possible_end && es_frame_at(db, e->position, &at, NULL) == 0 &&
           e->epoch_us <= at.frame.last_epoch_us && find_previous(db, &at, &previous) &&
           e->epoch_us >= previous.frame.last_epoch_us;
}
