/* channels.h: wakes only the followers that a commit may concern (format/channels.h has the layout).
 *
 * A channel decides when a follower reads, never what it reads, and every follower reads at least once a second. So words that are
 * damaged, and a writer that dies before it notifies, can delay an event but cannot lose it.
 *
 *   follower: reads its futex,  sets its bits in `wanted`,  checks for new commits,  sleeps unless the futex has changed
 *   writer:   makes frames visible,  clears their bits in `wanted`,  and for those that were set, changes the futex and wakes
 *
 * Each has a full barrier after its first write. So the follower sees the frames, or the writer sees the bits. */
#ifndef ES_LOG_CHANNELS_H
#define ES_LOG_CHANNELS_H

#include "format/channels.h"
#include "libcore/files/handle.h"

/* Every event that a follower wants is on one of these channels. All zero: it wakes for every commit. */
#define ES_INTEREST_MAX 32u /* a futex tells so many apart */
struct es_interest {
    uint32_t count;
    uint32_t prefix_lengths; /* as in struct fmt_channels */
    uint16_t channels[ES_INTEREST_MAX];
};

/* The arguments of es_futex_wait(), and what they are based on. */
struct es_wakeup {
    const _Atomic uint32_t *futex; /* in the head page; NULL: there is none */
    uint32_t value, bits;
    uint64_t committed;
};

/* Returns a wake-up by the next commit. Call it before looking at the log. */
struct es_wakeup es_wakeup_by_any_commit(const esdb *db);

/* Call just before sleeping, with the same head page: limits such a wake-up to the commits of an interest. Leaves it alone if
 * channels cannot be used, or if it is due already. */
void es_channels_listen(esdb *db, const struct es_interest *interest, struct es_wakeup *wakeup);

/* Call when the frames between these offsets of the active segment have become visible. Needs no lock. */
void es_channels_notify(esdb *db, uint64_t from, uint64_t to);
void es_channels_notify_all(esdb *db);

#endif
