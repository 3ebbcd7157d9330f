/* submit.c: the leader turns requests into frames. */
#include <errno.h>

#include "format/frame.h"
#include "libcore/batch/batch.h"
#include "libcore/batch/parts.h"
#include "libcore/files/active_segment.h"
#include "replicate/requests/request.h"

#define SHARED_MAX (64u << 10) /* bytes of a frame that requests share */
#define HEALING_MS 3000u       /* for which an append waits although an attempt to heal has failed */

/* The answer is decided, but must wait until the frames it depends on are committed. */
static void wait_for(struct request *q, int code, const struct esdb_receipt *receipt, const struct esdb_error *err,
                     uint64_t rests) {
    if (rep_committed(q->all->host->driver) >= rests)
        rd_request_answer(q, code, receipt, err);
    else if (rd_request_keep_answer(q, code, receipt, err, rests)) /* otherwise it stays queued for another attempt */
        rd_request_enter(q, WAITING);
}

/* False: it stays queued, for a successor or for the end of a sync. */
static bool refuse_for_space(struct request *q) {
    if (q->all->host->stopping || !q->all->host->full || rd_hand_over_for_disk(q->all->members))
        return false;
    rd_request_refuse(q, -ENOSPC,
                      "%s: cannot allocate space for the log on the leader, %s; the frame was not written: %s",
                      q->all->host->store, q->all->host->config->node, esdb_strerror(-ENOSPC));
    return true;
}

/* flags: FMT_FRAME_ROLLS ends the segment. False: not now. */
static bool put_barrier(struct rd_host *host, uint8_t flags) {
    const struct rep_entry barrier = {.index = rep_next_index(host->driver),
                                      .term = rep_term(host->driver),
                                      .kind = FMT_FRAME_BARRIER,
                                      .flags = flags};
    int rc = rep_submit(host->driver, es_monotonic_ms(), &barrier, 1, NULL);
    rd_act(host, rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
    return rc == 0 && !host->stopping;
}

/* Begins the next segment if a large one has ended. False: an append with these flags must wait for its index.
 *
 * To number events, a leader needs the index of the segment that it has just closed. Building that of a large one takes
 * longer than followers wait for a heartbeat, so it must not happen in the event loop. The leader begins the next segment
 * with a barrier, whose commit starts the sealing thread, and appends wait for that. */
static bool begin_segment(struct rd_host *host, unsigned flags) {
    if (rd_is_syncing(host) && rd_log_ends_segment(host->log)) /* the event loop must not wait for that sync */
        return false;
    if (!rd_log_ends_large_segment(host->log))
        return !rd_log_lacks_large_index(host->log, host->sealing);
    if (!rd_has_space_for_client(host, FMT_FRAME_HEADER_SIZE, flags)) /* the append will be refused */
        return !host->stopping;
    put_barrier(host, 0);
    return false;
}

/* Ends the segment and starts the next one, so that every node can remove what was erased from it. False: not now. */
static bool end_segment(struct request *q) {
    struct rd_host *host = q->all->host;
    struct esdb_receipt receipt = {0};
    if (rd_is_syncing(host)) /* as in begin_segment */
        return false;
    /* On a full disk, the next segment is made from what is reserved in this one. Without that, nothing could be written any more. */
    if (!rd_has_space_for_client(host, ES_ALLOCATE_MIN, q->flags))
        return refuse_for_space(q);
    if (!put_barrier(host, FMT_FRAME_ROLLS))
        return false;
    if (!rd_has_space(host, FMT_FRAME_HEADER_SIZE))
        return refuse_for_space(q);
    if (!put_barrier(host, 0))
        return false;
    receipt.frame_index = rep_next_index(host->driver) - 1;
    wait_for(q, 0, &receipt, NULL, receipt.frame_index);
    return true;
}

bool rd_request_is_late(const struct request *q) {
    return !q->local && (q->term != rep_term(q->all->host->driver) || es_monotonic_ms() >= q->deadline);
}

/* Returns whether the error concerns this node's disk rather than the request, so that another leader may succeed. */
static bool is_own_damage(int code) {
    return code == ESDB_EPOISONED || code == ESDB_ECORRUPT || code == -EIO;
}

/* An append that needs a damaged segment waits for healing, or for another leader, while later ones go ahead. If
 * neither helps, it fails as in a standalone store. */
static void wait_for_healing(struct request *q, const struct esdb_error *why) {
    struct rd_host *host = q->all->host;
    host->healing.blocked_at = es_monotonic_ms();
    if (!host->healing.is_hopeful && host->healing.blocked_at > q->began + HEALING_MS)
        rd_request_refuse(q, ESDB_ECORRUPT, "%s (on the leader, %s); nothing was written", why->text,
                          host->config->node);
}

/* Submits the frame of the requests from `first` up to `end`. */
static bool submit_frame(struct request *first, const struct request *end, const struct rep_entry *entry) {
    for (struct request *q = first; q != end; q = q->next) {
        q->index = entry->index;
        q->token = first->number;
        rd_request_enter(q, SUBMITTED); /* before submitting, since the result may arrive immediately */
    }
    int rc = rep_submit(first->all->host->driver, es_monotonic_ms(), entry, 1, (void *)(uintptr_t)first->token);
    bool is_refused = rc == REP_EBUSY || rc == REP_ENOTLEADER;
    for (struct request *q = first; is_refused && q != end; q = q->next)
        rd_request_enter(q, QUEUED);
    rd_act(first->all->host, is_refused ? 0 : rc);
    return rc == 0;
}

static bool may_share(const struct request *q) {
    return q && q->state == QUEUED && q->flags == 0 && !q->alone && !q->repeated && (q->client || !q->local) &&
           !rd_request_is_late(q) && !rd_dedup_since(&q->all->dedup, q->batch, q->began);
}

/* Lets the requests up to `end` go alone unless they are admitted parts of b. Returns whether there are any. */
static bool single_out(struct request *first, const struct request *end, const esdb_batch *b, bool has_verdicts) {
    bool any = false;
    uint32_t nth = 0;
    for (struct request *q = first; q != end; q = q->next) {
        q->alone = !has_verdicts || es_batch_part_at(b, nth++)->verdict != ES_PART_ADMITTED;
        any |= q->alone;
    }
    return any;
}

/* Prepares one frame for the requests from `first` on that may share it. Returns the request after them. That is `first`
 * if anything is wrong: alone, each learns whether this concerns it, and they keep their order. */
static struct request *prepare_together(struct request *first, struct rep_entry *entry) {
    struct rd_host *host = first->all->host;
    esdb_batch *b = first->all->together;
    struct request *end = first;
    struct esdb_receipt receipt;
    uint64_t rests;
    esdb_batch_clear(b);
    while (may_share(end) && esdb_batch_size(b) + esdb_batch_size(end->batch) <= SHARED_MAX &&
           es_batch_merge(b, end->batch))
        end = end->next;
    if (end == first)
        return first;
    bool is_prepared = rd_log_prepare(host->log, b, 0, rep_term(host->driver), entry, &receipt, &rests, NULL) == 0 &&
                       rd_has_space_to_spare(host, entry->frame_len);
    if (single_out(first, end, b, is_prepared))
        return first;
    rd_note_refusal(host, false);
    uint32_t nth = 0;
    for (struct request *q = first; q != end; q = q->next) {
        const struct es_part *p = es_batch_part_at(b, nth++);
        for (uint32_t i = 0; i < p->streams; i++)
            es_batch_stream_at(q->batch, i)->next = (uint64_t)(p->stream[i].current + 1) + p->stream[i].events;
        q->behind = esdb_batch_count(b) - p->first - p->count;
    }
    return end;
}

static bool submit_alone(struct request *q) {
    struct rd_host *host = q->all->host;
    struct rep_entry entry;
    struct esdb_error err = {0};
    struct esdb_receipt receipt = {0};
    uint64_t rests = 0;
    unsigned flags = q->flags;
    if (!(flags & BY_ID) && (q->repeated || rd_dedup_since(&q->all->dedup, q->batch, q->began)))
        flags |= ESDB_IDEMPOTENT;
    int rc = rd_log_prepare(host->log, q->batch, flags, rep_term(host->driver), &entry, &receipt, &rests, &err);
    if (rc == RD_LOG_ROLL) {
        if (!rd_has_space_for_client(host, FMT_FRAME_HEADER_SIZE, flags))
            return refuse_for_space(q);
        return put_barrier(host, FMT_FRAME_ROLLS) && rd_request_submit(q);
    }
    if (rc == 0 || rd_is_full(rc))
        rd_note_refusal(host, rc != 0);
    if (rd_is_full(rc) && rd_hand_over_for_disk(q->all->members))
        return false;
    if (rc < 0 && rd_log_may_heal(host->log, &err)) {
        wait_for_healing(q, &err);
        return true;
    }
    if (is_own_damage(rc)) {
        rd_stop_with(host, rc, &err);
        return false;
    }
    if (rc != 0) {
        if (rc == ESDB_END && !(q->flags & BY_ID))
            receipt.existed = false; /* it was written by this very request */
        wait_for(q, rc == ESDB_END ? 0 : rc, &receipt, &err, rests);
        return true;
    }
    if (!rd_has_space_for_client(host, entry.frame_len, flags))
        return refuse_for_space(q);
    if (flags & BY_ID)
        rd_dedup_note(&q->all->dedup, q->batch, es_monotonic_ms());
    q->behind = 0;
    return submit_frame(q, q->next, &entry);
}

bool rd_request_submit(struct request *q) {
    assert(q->state == QUEUED && q->all->walking > 0); /* an answer must not free it */
    struct rep_entry entry;
    if (rd_request_is_late(q)) {
        rd_request_refuse(q, RD_ENOTLEADER, "too late");
        return true;
    }
    if (q->ends_segment)
        return end_segment(q);
    if (!begin_segment(q->all->host, q->flags))
        return false;
    struct request *end = q->next ? prepare_together(q, &entry) : q;
    return end != q ? submit_frame(q, end, &entry) : submit_alone(q);
}
