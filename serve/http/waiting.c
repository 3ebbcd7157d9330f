/* waiting.c: requests that wait for a time or for events. See server.h.
 *
 * One thread for each store follows the whole log and notes, for each bucket of stream names, the position after its newest
 * event. The event loop then wakes only the requests that wait in those buckets, so an append costs nothing for the
 * followers of other streams.
 *
 * Requests that follow types, patterns or several streams wait in the last bucket, which every event marks. For them the thread
 * notes the same of each channel, and the event loop leaves them asleep unless one of their channels has news. */
#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>

#include "format/system_streams.h"
#include "serve/http/server.h"

#define BUCKETS (HTTP_ANY_STREAM + 1)
#define SLICE_MS 1000
#define STEP_EVENTS 4096

struct http_watch {
    struct http_served *store;
    pthread_t thread;
    atomic_bool is_closing, has_news, has_failed;
    atomic_uint_fast64_t newest[BUCKETS];
    atomic_uint_fast64_t newest_on[FMT_CHANNELS];
    atomic_uint_fast64_t newest_for_all; /* before this position, any event may concern any channel */
    /* The lengths of the prefixes that requests have waited for, and of those whose channels the thread notes by now. */
    _Atomic uint32_t wanted_lengths, noted_lengths;
    /* for the event loop */
    uint64_t seen[BUCKETS];
    struct http_exchanges waiters[BUCKETS];
};

/* ---- timers: a binary heap, from index 1 ---- */

static struct http_exchange **heap;
static size_t heap_count, heap_room;

static void place(struct http_exchange *x, size_t at) {
    heap[x->timer = at] = x;
}

static void sift(struct http_exchange *x, size_t at) {
    for (; at > 1 && heap[at / 2]->due_ms > x->due_ms; at /= 2)
        place(heap[at / 2], at);
    for (size_t child; (child = 2 * at) <= heap_count; at = child) {
        child += child < heap_count && heap[child + 1]->due_ms < heap[child]->due_ms;
        if (heap[child]->due_ms >= x->due_ms)
            break;
        place(heap[child], at);
    }
    place(x, at);
}

void sv_set_timer(struct http_exchange *x, uint64_t due_ms) {
    assert(!sv_this_worker() && x->timer == 0);
    if (++heap_count >= heap_room)
        heap = sv_grow(heap, (heap_room = 2 * heap_room + 64) * sizeof(struct http_exchange *));
    x->due_ms = due_ms;
    sift(x, heap_count);
}

/* ---- the thread ---- */

uint32_t sv_bucket(struct esdb_text stream) {
    const char *colon = fmt_is_system(stream) ? memchr(stream.at, ':', stream.len) : NULL;
    size_t skip = colon ? (size_t)(colon + 1 - stream.at) : 0;
    uint64_t hash = sv_hash(HTTP_HASH_START, stream.at + skip, stream.len - skip);

    return (uint32_t)((hash ^ hash >> 32) % HTTP_ANY_STREAM);
}

static void announce(struct http_watch *w, uint64_t end) {
    w->newest[HTTP_ANY_STREAM] = end;
    if (!atomic_exchange(&w->has_news, true))
        sv_wake_loop();
}

static void note_event(struct http_watch *w, const struct esdb_event *e) {
    uint16_t channels[FMT_EVENT_CHANNELS_MAX];
    const size_t count = fmt_channels_of_event(e->stream_id, e->event_type, w->noted_lengths, channels);

    atomic_store_explicit(&w->newest[sv_bucket(e->stream_id)], e->position + 1, memory_order_relaxed);
    for (size_t i = 0; i < count; i++)
        atomic_store_explicit(&w->newest_on[channels[i]], e->position + 1, memory_order_relaxed);
    if (fmt_event_wakes_all(e->stream_id, e->event_type))
        w->newest_for_all = e->position + 1;
}

/* The events before `position` were noted without the new lengths. */
static void take_new_lengths(struct http_watch *w, uint64_t position) {
    const uint32_t wanted = w->wanted_lengths;

    if (wanted == w->noted_lengths)
        return;
    w->newest_for_all = position;
    w->noted_lengths = wanted;
}

/* Returns 0 when the server ends or the store must be reopened. */
static int follow(struct http_watch *w, esdb *db, unsigned generation, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    if ((rc = esdb_end_position(db, &q.from_position, err)) != 0 || (rc = esdb_cursor_open(db, &q, &cursor, err)) != 0)
        return rc;
    for (size_t i = 0; i < HTTP_ANY_STREAM; i++)
        w->newest[i] = q.from_position;
    for (size_t i = 0; i < FMT_CHANNELS; i++)
        w->newest_on[i] = 0;
    w->newest_for_all = q.from_position;
    announce(w, q.from_position);
    while (rc >= 0 && !w->is_closing && generation == w->store->generation) {
        take_new_lengths(w, esdb_cursor_position(cursor));
        for (int n = 0; n < STEP_EVENTS && (rc = esdb_cursor_next(cursor, &e, err)) == 0; n++)
            note_event(w, &e);
        if (esdb_cursor_position(cursor) != w->newest[HTTP_ANY_STREAM])
            announce(w, esdb_cursor_position(cursor));
        if (rc == ESDB_END)
            rc = esdb_cursor_wait(cursor, SLICE_MS, err);
    }
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

static void *run(void *context) {
    struct http_watch *w = context;
    bool was_failing = false;
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGUSR1);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    while (!w->is_closing) {
        unsigned generation = w->store->generation;
        struct esdb_error err = {0};
        esdb *db = NULL;
        int rc = esdb_open(w->store->store.path, ESDB_READ, &db, &err);

        if (rc == 0)
            rc = follow(w, db, generation, &err);
        esdb_close(db);
        if (rc != 0 && !was_failing)
            sv_report(rc, &err);
        if (rc != 0) /* the handles of the workers may be as stale as this one */
            w->store->generation++;
        was_failing = rc != 0;
        w->has_failed = true;
        announce(w, w->newest[HTTP_ANY_STREAM]);
        if (rc != 0 && !w->is_closing)
            poll(NULL, 0, SLICE_MS);
    }
    return NULL;
}

static void interrupt(int number) {
    (void)number;
}

static struct http_watch *start_watch(struct http_served *store) {
    struct http_watch *w = sv_alloc(sizeof *w);

    w->store = store;
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = interrupt}, NULL);
    if (pthread_create(&w->thread, NULL, run, w) == 0)
        return w;
    free(w);
    return NULL;
}

void sv_stop_watch(struct http_watch *w) {
    if (!w)
        return;
    w->is_closing = true;
    pthread_kill(w->thread, SIGUSR1);
    pthread_join(w->thread, NULL);
    free(w);
}

/* ---- waiting ---- */

/* newest: that of its bucket. */
static bool has_news_for(const struct http_watch *w, const struct http_exchange *x, uint64_t newest) {
    const struct es_interest *interest = &x->next.interest;

    if (newest <= x->next.position)
        return false;
    if (interest->count == 0 || interest->prefix_lengths & ~w->noted_lengths || w->newest_for_all > x->next.position)
        return true;
    for (uint32_t i = 0; i < interest->count; i++)
        if (w->newest_on[interest->channels[i]] > x->next.position)
            return true;
    return false;
}

bool sv_wait_for_events(struct http_exchange *x) {
    struct http_served *store = sv_served(x);

    if (!store->watch && !(store->watch = start_watch(store)))
        return true; /* the timer remains, and the next request tries again */
    store->watch->wanted_lengths |= x->next.interest.prefix_lengths;
    if (has_news_for(store->watch, x, store->watch->newest[x->next.bucket]))
        return false;
    LIST_INSERT_HEAD(&store->watch->waiters[x->next.bucket], x, waiter);
    x->is_listed = true;
    return true;
}

void sv_end_waiting(struct http_exchange *x) {
    if (x->is_listed)
        LIST_REMOVE(x, waiter);
    x->is_listed = false;
    if (x->timer != 0 && x->timer <= --heap_count)
        sift(heap[heap_count + 1], x->timer);
    x->timer = 0;
}

/* After a failure, all are woken, to find out for themselves what has happened. */
static void wake_waiters(struct http_watch *w) {
    bool all = atomic_exchange(&w->has_failed, false);

    for (size_t i = 0; i < BUCKETS; i++) {
        uint64_t newest = LIST_EMPTY(&w->waiters[i]) ? w->seen[i] : w->newest[i];

        if (newest == w->seen[i] && !all)
            continue;
        w->seen[i] = newest;
        for (struct http_exchange *x = LIST_FIRST(&w->waiters[i]), *next; x; x = next) {
            next = LIST_NEXT(x, waiter);
            if (all || has_news_for(w, x, newest))
                sv_wake(x, false);
        }
    }
}

void sv_wake_due(void) {
    uint64_t now = es_monotonic_ms();
    struct http_served *store;

    for (size_t i = 0; (store = sv_store_at(i)) != NULL; i++)
        if (store->watch && atomic_exchange(&store->watch->has_news, false))
            wake_waiters(store->watch);
    while (heap_count > 0 && heap[1]->due_ms <= now)
        sv_wake(heap[1], true);
}

int sv_next_timer(void) {
    uint64_t now = es_monotonic_ms();

    if (heap_count == 0 || heap[1]->due_ms > now + SLICE_MS)
        return SLICE_MS;
    return heap[1]->due_ms > now ? (int)(heap[1]->due_ms - now) : 0;
}
